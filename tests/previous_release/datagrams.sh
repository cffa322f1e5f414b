#!/usr/bin/env bash
# The real library of 0.6.0 receives the datagrams that its own release never sends: messages that are both compressed
# and encrypted, which it must read, and notices about closed ports, which it must ignore.
# Build the current programs first, as in `scripts/test killed-replica`.
# shellcheck disable=SC2317  # functions are called by name
# shellcheck source=tests/previous_release/programs.sh
. "$(dirname "$0")/programs.sh"
# shellcheck source=tests/e2e/router.sh
. "$(dirname "$0")/../e2e/router.sh"
# shellcheck source=tests/e2e/services/closed_ports.sh
. "$(dirname "$0")/../e2e/services/closed_ports.sh"

mapfile -t new < <(sdk "$source_root" "$build" datagrams_agent.py)
mapfile -t old < <(sdk "$previous" "$previous/build" datagrams_agent.py)
encrypted=1
plaintext=2

write_router r <<YAML
ports:
  - {name: local, device: local, addresses: [169.254.1.1/28]}
${tenants/name: one,/name: one, seal: required,}
YAML
start_router r
for tenant in $encrypted $plaintext; do
  ask pass create "e2e/test/t$tenant" --tenant "$tenant" --offer '**' --router /run/r/local/local \
    --file "$work/$tenant.agent" >"$work/out"
done
{ cat "$work/$encrypted.agent" && printf 'compress: 4096\ncompress-encrypted: true\n'; } >"$work/compressing.agent"

# serve PROCESS FILE CAPABILITY COMMAND...
serve() {
  start "$1" "${@:4}" "$work/$2.agent" serve "$3"
  wait_for logged "$1" '^serving'
}

# ---- Compressed and encrypted messages. Each transfer has 4 MB of text.
received_kb() { get '[.ports[].counters.bytes] | add / 1000 | floor' stats; }
# transfers TEXT COMMAND...: sets $kb to the traffic of the command.
transfers() {
  local before
  before=$(received_kb)
  is "$1" "$("${@:2}")" intact
  kb=$(($(received_kb) - before))
}
serve old $encrypted old "${old[@]}"
transfers "an old library reads compressed requests and chunks" "${new[@]}" "$work/compressing.agent" upload @old
at_most "the requests were compressed" "$kb" 400 kB
transfers "it reads those of a program that overrules its file" "${new[@]}" "$work/compressing.agent" overrule @old
check "these were not compressed" test "$kb" -gt 3500
serve new compressing new "${new[@]}"
transfers "an old library reads compressed replies and chunks" "${old[@]}" "$work/$encrypted.agent" download @new
at_most "the replies were compressed" "$kb" 400 kB

# ---- Closed ports. A library that took the notice as proof would report that nothing was delivered.
for tenant in $encrypted $plaintext; do
  serve "victim-$tenant" "$tenant" "named-$tenant" "${new[@]}"
  watch_for_notice r local
  is "tenant $tenant: an old caller does not know whether a killed agent has its request" \
    "$("${old[@]}" "$work/$tenant.agent" kill_named "@named-$tenant" "${pid_of[victim-$tenant]}")" unknown
  notice_arrives "tenant $tenant: it has received a notice"
  collect "victim-$tenant"
done
serve victim $plaintext replicated "${new[@]}"
serve survivor $plaintext replicated "${new[@]}"
watch_for_notice r local
is "an old caller's repeatable requests leave a killed replica" \
  "$("${old[@]}" "$work/$plaintext.agent" kill_replica @replicated "${pid_of[victim]}")" intact
notice_arrives "it has received a notice about the capability"
collect victim
finish
