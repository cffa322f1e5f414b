#!/usr/bin/env bash
# sluice-loadtest keeps more agents alive than the control plane handles in one step; their leases outlast its crash.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
generator=$(program sluice-loadtest)
agents=9000

write_router r <<YAML
ports:
  - {name: in, device: "net_vhost0,iface=$work/in.sock", vlan: 7, addresses: [10.78.1.1/24, "fd78:1::1/64"]}
limits: {punts-per-second: 100000}
leases: {default-s: 3600}
$tenants
YAML
start_router r
echo 00112233445566778899aabbccddeeff >"$work/one.key"
echo ffeeddccbbaa99887766554433221100 >"$work/two.key"
mac=$(get '.ports[0].mac' port list)

live() {
  "$generator" --in "net_virtio_user0,path=$work/in.sock" --mac "$mac" --vlan 7 --core "$core" \
    --json "$work/result.json" "$@" >"$work/out" 2>&1
}
result() { jq -r "$1" "$work/result.json"; }
says() {
  local text=$1
  shift
  ! live "$@" && grep -- "$text" "$work/out"
}

check "an address without a subnet is refused" says "--address: expected" --living 5 --address 10.78.1.1
check "so are more agents than places" says "at most 64000" --living 1M --hosts 2 --address 10.78.1.1/24
check "a wrong key is named" says "the router rejects agents: .*token" --living 5 --address 10.78.1.1/24 \
  --key-file "$work/two.key"
check "agents register" live --living "$agents" --hosts 1 --address 10.78.1.1/24 --key-file "$work/one.key" \
  --seconds 0.05
is "all of them" "$(result .registered)" "$agents"
check "they do not report calls, like earlier libraries, and that is said" gets "$agents 10" \
  '.coverage | "\(.not_reporting) \(.not_reporting_services | length)"' service list

kill -KILL "${pid_of[r-cp]}"
wait "${pid_of[r-cp]}" 2>/dev/null || true
start_controlplane r
check "the router has them after a crash" gets "$agents" .registry.agents status
check "and no route was removed meanwhile" wait_for logged r-dp 'event=sweep_done epoch=2 removed=0'

mkfifo "$work/orders"
live --living 50 --tenant 2 --hosts 2 --address fd78:1::1/64 --key-file "$work/two.key" --lease 5 --orders \
  <"$work/orders" &
living=$!
exec 7>"$work/orders"
reports() {
  echo report >&7
  [ "$(grep '^{' "$work/out" | tail -n 1 | jq "$1")" = true ]
}
check "others register over IPv6" wait_for reports '.registered == 50'
echo 'send 100' >&7
check "they send short heartbeats and messages" wait_for reports '.renewed > 0 and .messages_received > 0'
exec 7>&-
wait "$living" && status=0 || status=$?
is "the generator ends with its input" "$status" 0
finish
