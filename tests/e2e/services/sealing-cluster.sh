#!/usr/bin/env bash
# Sealed calls of every kind cross a cluster: from IPv6 to IPv6 and to IPv4, and over a trunk with a VLAN tag, on which
# a capture has no payload. One router's voucher holds at another. Wildcard rules cover an agent's first call.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../cluster.sh"
needs root
# shellcheck source=tests/e2e/services/calls.sh
. "$(dirname "$0")/calls.sh"
sealing=(/usr/bin/python3 "$source_root/tests/e2e/services/sealing.py")
tenants=${tenants/name: one,/name: one, seal: required,}

side_by_side
start_cluster 'r s t' 'role: trunk, vlan: 42' 'leases: {restart-grace-s: 1}'
check "the routers find each other" wait_for agrees r
ask pass create e2e/test/client --tenant 1 --router '[fd77:1::1]' --file "$work/client.agent" >"$work/out"
number=1
for address in '[fd77:2::1]' 10.77.3.1; do
  number=$((number + 1))
  ask pass create e2e/test/member --tenant 1 --offer '**' --router "$address" --file "$work/$number.agent" >"$work/out"
  start_in "h$number" "member$number" "${sealing[@]}" member "$work/$number.agent"
done
for capability in echo split join; do wait_for gets 2 '.members | length' agent resolve $capability; done

start trunk tcpdump -Z root --immediate-mode -U -B 16384 -i core-r -w "$work/trunk.pcap"
wait_for logged trunk 'listening on'
number=1
for router in s t; do
  number=$((number + 1))
  member=$(get_of $router '.agents[] | select(.router == "") | .name' agent list --prefix e2e/test/member/)
  check "every kind of call reaches router $router" \
    in_host h1 "${sealing[@]}" every "$work/client.agent" "$member" "secret-$router"
  check "also a post" wait_for logged "member$number" "got secret-$router-post"
  is "and its member is proven" "$(in_host h1 "$sluice" --json ask "$member" --file "$work/client.agent" --data x |
    query .caller.name)" "$member"
done
stop trunk
frames=$(tcpdump -n -r "$work/trunk.pcap" 'vlan 42 and udp port 7600 and greater 1000' 2>/dev/null | wc -l)
check "the trunk has carried the long messages with its tag ($frames frames)" test "$frames" -ge 40
check "but no payload in clear" not grep -qa secret- "$work/trunk.pcap"

# Only the caller's router has the rule, and both agents are newer than the rule.
echo "rules: [{name: apart, tenant: 1, from: ['e2e/*/client/*'], to: ['e2e/*/vault/*'], action: drop}]" >>"$work/r.yaml"
ask config reload >"$work/out"
wait_for gets 'in use' .state rule list
calls() { in_host h1 "$sluice" ask "$1" --file "$work/client.agent" --data x; }
for number in 1 2; do
  vault=e2e/test/vault/$number
  ask pass create "${vault%/*}" --tenant 1 --offer open --router "10.77.$number.1" --file "$work/v$number" >"$work/out"
  echo "name: $vault" >>"$work/v$number"
  start_in "h$number" "vault$number" "$sluice" answer open --file "$work/v$number"
  wait_for logged "vault$number" answering
  check "a rule refuses the first call to a new agent at router $number" refused 'by a rule' calls "$vault"
done
is "but not a call to another agent" "$(calls @echo)" x
kill9 r-cp
: >"$work/r-cp.log"
start_controlplane r
wait_for logged r-cp event=sweep_done
check "the rule still applies after a restart" refused 'by a rule' calls "$vault"
finish
