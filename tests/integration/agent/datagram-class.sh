#!/usr/bin/env bash
# Programs with the class for single datagrams, at two real routers: passes, leases, capabilities, selectors, the MTU, a
# new address of the host, and a router that dies. No part of the product uses the class.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../../e2e/cluster.sh"
datagram_agent=$(program datagram_agent)

host_of=([1]=agents [2]=agents)
side_by_side
start_cluster 'r s' 'role: trunk' 'leases: {default-s: 6, min-s: 1, grace-s: 6, restart-grace-s: 2}'
for name in r s; do wait_for agrees "$name"; done
ask pass create e2e/test/plain --tenant 1 --offer hear --want \* \
  --router 10.77.1.1 --file "$work/plain.agent" >"$work/out"
SLUICE_PASS=$(grep -o 'sluice-[^ ]*$' "$work/plain.agent")
export SLUICE_PASS
server=e2e/test/plain/server

is_refused() { # TEXT OPTION...: a pass with these options does not let it serve
  in_host agents env "SLUICE_PASS=$(ask pass create "${@:2}" --tenant 1)" timeout 60 "$datagram_agent" serve 10.77.1.1 |
    tee "$work/said" || grep -q "$1" "$work/said"
}
check "a wrong offer is refused" is_refused "does not allow 'hear'" e2e/test/plain --offer speak
check "so is a wrong name" is_refused 'the pass is for the names e2e/test/other/' e2e/test/other --offer hear

start_in agents server "$datagram_agent" serve 10.77.1.1 10.77.2.1
check "it registers with a pass, and as standby" wait_for logged server 'first 10.77.1.1:7600 standby 10.77.2.1:7600'
before=$(get .renewed_ns agent show "$server")
has_renewed() { [ "$(get .renewed_ns agent show "$server")" -gt "$before" ]; }
check "it renews its lease" wait_for has_renewed

# calls ROUTER-ADDRESS: succeeds if the record has found the server.
calls() { in_host agents "$datagram_agent" call "$1" | tee "$work/caller" && grep -q 'published to 1' "$work/caller"; }
check "another program calls it" wait_for calls 10.77.1.1
for way in name expression record; do check "a message arrives by $way" wait_for logged server "got by $way"; done
check "a message larger than the MTU is an error" grep -q 'MTU of 1500 bytes, so a payload can have 1408' "$work/caller"
check "the caller has unregistered" refused 'no router has an agent' ask agent show e2e/test/plain/caller

ip -n agents address del 10.77.1.2/24 dev wire1
ip -n agents address add 10.77.1.3/24 dev wire1
check "it registers from a new address" wait_for gets 10.77.1.3 '.endpoint | split(":")[0]' agent show "$server"

kill9 r-dp
kill9 r-cp
check "it moves when its router dies" wait_for logged server 'first 10.77.2.1:7600'
check "with its capability and its selector" wait_for calls 10.77.2.1
kill9 server
finish
