#!/usr/bin/env bash
# Measures the gateway beside nginx and nats-server, in turn, with 1 kB and TLS on the loopback interface. Prints one
# JSON object per result, for scripts/bench. Needs root; runs in namespaces of its own.
#
#   --smoke           a quick run, without a peer that is not installed; its figures are meaningless
#   --runs N          default: 9        --seconds S   length of a run; default: 1
#   --connections N   idle ones; default: 10000
#   --only 'PART...'  post, token, spans, node or idle; the last takes minutes, which Node.js needs for its handshakes
#
#   post   client - gateway - router - agent in C; client - nginx with one worker - a second nginx. The processor time
#          is that of the process in the middle, with 32 kept connections; the latency is with one, five times as long
#   token  the same POST with a remembered token, without and with its line in the log, against a pass at that gateway
#   spans  the same POST at a gateway with gateway.traces, against one without: with no trace context, and sampled
#          with a receiver that takes the spans, hangs, refuses, or answers with 1 GB
#   node   requests between two programs in Node.js, each with the library of its system, over WebSockets
#   idle   the server's resident memory with so many clients, each of which has connected and then waits
#
# The router's worker has the last core for itself, as on a real router. Gateway, nginx and their clients share the
# others. NATS and its clients have all cores.
runs=9 seconds=1 connections=10000 only='post token spans node idle' smoke=no
read_options() {
  while [ $# -gt 0 ]; do
    case $1 in
      --smoke) runs=1 seconds=0.2 connections=50 smoke=yes ;;
      --runs) runs=$2 && shift ;;
      --seconds) seconds=$2 && shift ;;
      --connections) connections=$2 && shift ;;
      --only) only=$2 && shift ;;
      --help) sed -n '2,/^runs=/s/^# \{0,1\}//p' "$0" && exit ;;
      *) echo "unknown option $1; see --help" >&2 && exit 2 ;;
    esac
    shift
  done
}
read_options "$@"
here=$(cd "$(dirname "$0")" && pwd)
modules=$("$here/../../scripts/npm-modules" "$here/../../tests/support/npm") || exit
# shellcheck source=tests/e2e/gateway/clients.sh
. "$here/../../tests/e2e/gateway/clients.sh"
exec 3>&1 1>&2
PATH+=:/usr/sbin
ulimit -n $((connections + 1000))

mkdir -p "$work/load/node_modules" "$work/values"
ln -s "$sdk/sluice-agent" "$modules/ws" "$modules/@nats-io" "$work/load/node_modules"
cp "$here/load.mjs" "$work/load"
load=(node "$work/load/load.mjs")

# keep NAME UNIT PARAMETERS VALUE: one run's value of a result.
keep() { jq -nc --arg name "$1" --arg unit "$2" "{name: \$name, unit: \$unit, params: {$3}, value: ($4)}" \
  >>"$work/values/all"; }
resident_kb() { awk '$1 == "VmRSS:" {print $2}' "/proc/${pid_of[$1]}/status"; }
# shellcheck disable=SC2317  # called by name
listens() { [ -n "$(ss -Hltn "sport = $1")" ]; }
# with_peer NAME PROGRAM: prints the systems to measure.
with_peer() {
  if command -v "$2" >/dev/null; then echo "sluice $1" && return; fi
  [ "$smoke" = yes ] || { echo "$2 is not installed; run scripts/install-deps bench" >&2 && return 1; }
  echo sluice
}

# start_nginx NAME PORT <<<CONTENT OF http
start_nginx() {
  cat >"$work/$1.conf" <<TEXT
daemon off; master_process off; pid $work/$1.pid; events {}
http {
  access_log off; keepalive_requests 1000000000;
  $(for kind in client_body proxy fastcgi uwsgi scgi; do echo "${kind}_temp_path $work/$1-$kind;"; done)
  $(cat)
}
TEXT
  start "$1" nginx -e stderr -c "$work/$1.conf"
  wait_for 30 listens "$2"
}

# start_server sluice|nats: in a new process, whose name is that of the system.
start_server() {
  ! alive "$1" || kill9 "$1" 2>/dev/null
  if [ "$1" = sluice ]; then
    start_gateway sluice 8443 tls "limits: {connections: $most, agents: $most, pass-connections: $most,
    pass-memory-mb: 1024}"
  else
    echo "listen: 127.0.0.1:4222
websocket {listen: \"127.0.0.1:8446\", tls {cert_file: \"$work/gateway.crt\", key_file: \"$work/gateway.key\"}}" \
      >"$work/nats.conf"
    start nats taskset -c "${cores[nats]}" nats-server -c "$work/nats.conf"
    wait_for 30 listens 8446
  fi
}

need_echo() {
  [ ! -e "$work/echo" ] || return 0
  compile "$source_root/include/sdk/examples/echo.c" "$work/echo"
  pass_file echo --offer echo
  start echo "$work/echo" "$work/echo.agent"
  wait_for 30 gets 1 '.members | length' agent resolve echo
}

measure_post() {
  local systems system got
  local -A url=([sluice]=${url_of[sluice]}/any/echo [nginx]=https://127.0.0.1:8444/any/echo) cost=()
  systems=$(with_peer nginx nginx)
  need_echo
  if [ "$systems" != sluice ]; then
    start_nginx behind 8445 <<<"server { listen 127.0.0.1:8445; return 200 $(printf 'x%.0s' {1..1000}); }"
    start_nginx nginx 8444 <<<"upstream behind { server 127.0.0.1:8445; keepalive 64; keepalive_requests 1000000000; }
      server {
        listen 127.0.0.1:8444 ssl; ssl_protocols TLSv1.3;
        ssl_certificate $work/gateway.crt; ssl_certificate_key $work/gateway.key;
        location / { proxy_pass http://behind; proxy_http_version 1.1; proxy_set_header Connection ''; }
      }"
  fi
  for _ in $(seq "$runs"); do
    for system in $systems; do
      got=$("${load[@]}" post "$system" "${url[$system]}" 32 "$seconds" "${pid_of[$system]}" "${pid_of[r-dp]}")
      cost[$system]="$got | .cpu_us[0]"
      [ "$system" != sluice ] || keep gateway_router_us_per_request us '' "$got | .cpu_us[1]"
      keep gateway_cpu_us_per_request us "system: \"$system\"" "${cost[$system]}"
      # Node.js compiles the client for a millisecond at a time, on the shared core. In a short run, or on threads
      # of its own, this would delay more than one request in a hundred.
      got=$(node --single-threaded "$work/load/load.mjs" post "$system" "${url[$system]}" 1 "$(jq -n "5 * $seconds")")
      keep gateway_p99_us us "system: \"$system\"" "$got | .p99_us"
    done
    [ "$systems" = sluice ] || keep gateway_cpu_against_nginx ratio '' "(${cost[sluice]}) / (${cost[nginx]})"
  done
}

measure_token() {
  local audit bearer line
  local -A bearers=([pass]=$SLUICE_PASS) cost=()
  need_echo
  start issuer "${load[@]}" issue sluice http://127.0.0.1:9000
  wait_for 30 logged issuer '^eyJ'
  bearers[token]=$(<"$work/issuer.log")
  make_pass people --users --call echo >"$work/people.pass"
  for audit in off users; do
    kill9 sluice 2>/dev/null
    start_gateway sluice 8443 tls "audit: $audit" "sign-in: {issuer: 'http://127.0.0.1:9000', pass-file: people.pass,
    audiences: [bench], grants: [{claim: groups, has: bench, call: [echo]}]}"
    line=$([ $audit = off ] && echo false || echo true)
    for _ in $(seq "$runs"); do
      for bearer in pass token; do
        cost[$bearer]="$(SLUICE_PASS=${bearers[$bearer]} "${load[@]}" post sluice "${url_of[sluice]}/any/echo" 32 \
          "$seconds" "${pid_of[sluice]}") | .cpu_us[0]"
      done
      keep gateway_token_cpu_us_per_request us "line: $line" "${cost[token]}"
      keep gateway_token_against_pass ratio "line: $line" "(${cost[token]}) / (${cost[pass]})"
    done
  done
  check "calls with a token have their lines" logged sluice 'event=call user=.* result=ok'
  kill9 issuer 2>/dev/null
  start_server sluice
}

measure_spans() {
  local receiver name context params
  local -A got=()
  need_echo
  start receiver /usr/bin/python3 -B "$source_root/tests/e2e/gateway/span_receiver.py" 4318
  wait_for 30 listens 4318
  for receiver in unused take hang refuse flood; do
    start_gateway exporter 8447 tls "traces: {url: 'http://127.0.0.1:4318/$receiver'}"
    context=00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01 params="receiver: \"$receiver\""
    [ $receiver != unused ] || context=
    for _ in $(seq "$runs"); do
      for name in sluice exporter; do
        got[$name]=$(TRACEPARENT=$context "${load[@]}" post sluice "${url_of[$name]}/any/echo" 32 "$seconds" \
          "${pid_of[$name]}")
      done
      for name in 'cpu .cpu_us[0]' 'rate .count' 'p99 .p99_us'; do
        keep "gateway_spans_${name% *}_against_none" ratio "$params" \
          "(${got[exporter]} | ${name#* }) / (${got[sluice]} | ${name#* })"
      done
    done
    [ $receiver = unused ] || check "/$receiver gets posts" wait_for 10 logged receiver "^post /$receiver "
    check "the spans that wait are bounded" test "$(gateway_metric exporter sluice_gateway_spans_waiting)" -le 4608
    kill9 exporter 2>/dev/null
  done
  kill9 receiver 2>/dev/null
}

measure_node() {
  local systems system open
  local -A rate=()
  systems=$(with_peer nats nats-server)
  [ "$systems" = sluice ] || start_server nats
  for system in $systems; do
    start "$system-serves" taskset -c "${cores[$system]}" "${load[@]}" serve "$system" "${websocket[$system]}"
    wait_for 60 logged "$system-serves" serving
  done
  for _ in $(seq "$runs"); do
    for open in 1 64; do
      for system in $systems; do
        rate[$system]=$(taskset -c "${cores[$system]}" "${load[@]}" ask "$system" "${websocket[$system]}" "$open" \
          "$seconds")
        keep gateway_node_requests_per_second 1/s "system: \"$system\", open: $open" "${rate[$system]}"
      done
      [ "$systems" = sluice ] || keep gateway_node_against_nats ratio "open: $open" "${rate[sluice]} / ${rate[nats]}"
    done
  done
  for system in $systems; do kill9 "$system-serves" 2>/dev/null; done
}

measure_idle() {
  local systems system
  systems=$(with_peer nats nats-server)
  for system in $systems; do
    start_server "$system"
    start "$system-idle" taskset -c "${cores[nats]}" "${load[@]}" idle "$system" "${websocket[$system]}" "$connections"
    wait_for 600 eval "logged $system-idle connected || not alive $system-idle"
    [ "$smoke" = yes ] || sleep 12  # beyond the first signs of life
    is "$system has all connections" "$(ss -Htn state established "sport = ${websocket[$system]##*:}" | wc -l)" \
      "$connections"
    keep gateway_idle_mib MiB "system: \"$system\", connections: $connections" "$(resident_kb "$system") / 1024"
    kill9 "$system-idle" 2>/dev/null
  done
}

declare -A websocket=([sluice]=wss://127.0.0.1:8443 [nats]=wss://127.0.0.1:8446)
most=$((connections + 1000))
write_router r "routes: $((most + 16384))" <<<"ports:
$gateway_ports
$tenants"
start_router r
declare -A cores=([sluice]=0-$((core > 0 ? core - 1 : 0)) [nats]=0-$core)
taskset -cp "${cores[sluice]}" $$ >/dev/null
start_server sluice
SLUICE_PASS=$(make_pass bench --offer 'echo/*' --instances $((2 * most)))
export SLUICE_PASS
for part in $only; do
  case $part in
    post) measure_post ;;
    token) measure_token ;;
    spans) measure_spans ;;
    node) measure_node ;;
    idle) measure_idle ;;
    *) bail "there is no part $part; see --help" ;;
  esac
done

jq -sc 'group_by([.name, .params])[] | (map(.value) | sort) as $values | .[0] | del(.value) +
  {min: $values[0], median: $values[($values | length) / 2 | floor], max: $values[-1], runs: ($values | length)}' \
  "$work/values/all" >&3
finish
