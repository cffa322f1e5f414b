#!/usr/bin/env bash
# Each limit of the gateway, and bad input: a refusal with one counted reason, while another client goes on.
# shellcheck source=tests/e2e/gateway/gateway.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/gateway.sh"

start_gateway_router
start_gateway g 8443 tls
start_gateway slow 8444 tls
start_echo
serve_at g s
pass=$(make_pass web)
other=$(make_pass other)
asks() { [ "$(curl -sS -m 60 -H "Authorization: Bearer $2" -d hello "${url_of[$1]}/any/echo")" = hello ]; }
# From now on the gateways know both passes.
wait_for asks g "$pass"
wait_for asks g "$other"
wait_for asks slow "$pass"

# Prints the refusals since $work/before was written, as "reason=count". A connection that stayed open could be
# counted as idle.
refused_since() {
  curl -fsS -H 'Connection: close' "${metrics_of[$1]}" |
    awk -F'[" ]' '/^sluice_gateway_refused_total/ { print $2, $4 }' >"$work/now"
  awk 'NR == FNR { old[$1] = $2; next } $2 != old[$1] + 0 { print $1 "=" $2 - old[$1] }' "$work/before" "$work/now" |
    xargs
}
begin_counting() {
  echo none 0 >"$work/before"
  refused_since "$1" >/dev/null
  cp "$work/now" "$work/before"
}
counts() {
  local got
  got=$(refused_since "$1")
  echo "counted: $got"
  [[ $got =~ ^$2$ ]]
}
# The one that is left asks for the metrics.
has_only() { [ "$(gateway_metric "$1" sluice_gateway_connections)" = "$2" ]; }
reloads() { grep -c event=reloaded "$work/$1.log" || true; }
has_reloaded() { [ "$(reloads "$1")" -gt "$2" ]; }
# limit GATEWAY [KEY=VALUE]...: these limits, and the defaults for all others.
limit() {
  local name=$1 before
  before=$(reloads "$name")
  shift
  [ -e "$work/$name.usual" ] || cp "$work/$name.yaml" "$work/$name.usual"
  cp "$work/$name.usual" "$work/$name.yaml"
  [ $# = 0 ] || "$sluice" gateway set --file "$work/$name.yaml" "${@/#/limits.}" >/dev/null
  kill -HUP "${pid_of[$name]}"
  wait_for has_reloaded "$name" "$before"
}
# try GATEWAY REFUSALS CASE [ARGUMENT]
try() {
  begin_counting "$1"
  check "$3 is refused" "${raw_client[@]}" "${url_of[$1]}" "$pass" "${@:3}"
  check "and counted as $2" wait_for counts "$1" "$2"
  check "another client notices nothing" asks g "$other"
}

try g tls=1 no_tls
old_tls() { openssl s_client -connect 127.0.0.1:8443 "$1" -cipher 'DEFAULT:@SECLEVEL=0' </dev/null; }
check "TLS 1.2 is taken" old_tls -tls1_2
check "TLS 1.1 is not" not old_tls -tls1_1
try g long_headers=2 long_headers
try g too_large=4 too_large
try g bad_http=7 bad_http
try g bad_frame=4 bad_frames
try g host=1 wrong_host
limit g unknown-passes-per-address=1000
try g bad_pass=1 bad_pass
limit g
try g '(bad_pass=[0-9]+ )?unknown_passes=1' unknown_passes

# Without TLS, because a connection of Python's cannot be read and written at once.
start_gateway plain 8445 plain
start flood "${raw_client[@]}" "${url_of[plain]}" "$pass" floods
wait_for logged flood flooding
check "a client that sends requests without end keeps no other out" asks plain "$other"
kill9 flood

# The second gateway has no other client.
alone() {
  wait_for has_only slow 1
  limit slow "$@"
}
alone pass-calls=3
try slow pass_calls=1 pass_calls
alone pass-connections=2
try slow pass_connections=1 connections 429
alone connections=2
try slow connections=1 connections 503
alone pass-memory-mb=2
try slow pass_memory=1 memory 429
alone memory-mb=2
try slow memory=1 memory 503
alone strangers=10
try slow 'strangers=[12]' strangers
alone agents=3
try slow agents=1 agents

# These wait for a limit of time, so they go side by side.
alone start-s=3 body-pause-s=1 idle-s=1 reader-s=1
begin_counting slow
for name in says_nothing slow_headers no_hello slow_body idle reads_nothing; do
  start "$name" "${raw_client[@]}" "${url_of[slow]}" "$pass" "$name"
done
for name in says_nothing slow_headers no_hello slow_body idle; do
  collect "$name"
  is "$name is closed" "$exit_status" 0
done
check "each is counted once" before_expiry counts slow 'slow_start=4 slow_body=1 slow_reader=1 idle=1'
kill9 reads_nothing
is_empty() { [ "$(gateway_metric slow sluice_gateway_memory_bytes)" = 0 ]; }
check "and their memory is free" wait_for is_empty
# A sanitizer looks for leaks only at an orderly end.
check "the agent at the WebSocket still runs" alive s
for name in g slow plain; do
  check "gateway $name still runs" alive "$name"
  stop "$name"
  is "and ends in order" "$exit_status" 0
done
collect s
check "no sanitizer has reported anything" not grep -aE 'Sanitizer|runtime error' "$work"/{g,slow,plain}.log
finish
