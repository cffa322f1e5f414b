#!/usr/bin/env bash
# Segmentation offload and jumbo frames on AF_PACKET ports: to agents over IPv4 and IPv6, on a bond, on a trunk with a
# VLAN, on an interface that cannot segment, and after a replacement of the dataplane.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root

# Hosts h1 and h2 are at router r, and h3 is at router s.
host place
place_of[s]=place
veth - trunk place trunk
for n in 1 2 3; do
  host "h$n"
  veth "$([ $n = 3 ] && echo place || echo -)" "eth$n" "h$n" eth0
  configure_link "h$n" eth0 "10.77.$n.2/24" "fd77:$n::2/64"
done
write_router r <<YAML
ports:
  - {name: p1, device: "net_af_packet1,iface=eth1,qpairs=${SLUICE_WORKERS:-1}", mtu: 9000,
     addresses: [10.77.1.1/24, "fd77:1::1/64"]}
  - {name: p2, bond: active-backup, members: ["net_af_packet2,iface=eth2"], mtu: 9000, addresses: [10.77.2.1/24]}
  - {name: core, device: "net_af_packet0,iface=trunk", role: trunk, vlan: 42, addresses: [192.0.2.1/30]}
$tenants
peers: [{name: s, address: 192.0.2.2, agents: [{name: $(agent far), tenant: 1}]}]
YAML
write_router s <<YAML
ports:
  - {name: p3, device: "net_af_packet3,iface=eth3", addresses: [10.77.3.1/24]}
  - {name: core, device: "net_af_packet0,iface=trunk", role: trunk, vlan: 42, addresses: [192.0.2.2/30]}
$tenants
peers: [{name: r, address: 192.0.2.1, agents: [{name: $(agent four), tenant: 1}]}]
YAML
start systemd "$source_root/tests/e2e/service_manager.py" "$work/notify"
wait_for logged systemd listening
NOTIFY_SOCKET=$work/notify start_dataplane r
start_controlplane r
start_router s
file_for r four 10.77.1.1
file_for r six '[fd77:1::1]'
file_for r near 10.77.2.1
file_for s far 10.77.3.1
# start_echo HOST SHORT ROUTER
start_echo() {
  start_in "$1" "$2" "$build/tests/unit/include/sdk/echo-agent" "$work/$2.agent"
  wait_for ask_of "$3" route lookup "$(agent "$2")"
}
wait_for in_host h2 ping -c 1 -W 0.2 10.77.2.1
start_echo h2 near r
start_echo h3 far s

head -c 600000 /dev/urandom | base64 -w 0 >"$work/document"
# echoed FROM TO
echoed() {
  in_host h1 "$sluice" ask "$(agent "$2")" --file "$work/$1.agent" --timeout 60 --data "@$work/document" |
    cmp - "$work/document"
}
sent() { cat "/sys/class/net/$1/statistics/tx_$2"; }
# packets_on INTERFACE FROM TO: prints whether the average packet of a call is longer than an ordinary frame.
packets_on() {
  local bytes packets
  bytes=$(sent "$1" bytes) packets=$(sent "$1" packets)
  echoed "$2" "$3" || return
  (($(sent "$1" bytes) - bytes > 1518 * ($(sent "$1" packets) - packets))) && echo long || echo short
}
has_counted() { gets true "any(.ports[0].nics[0].counters[]; .name == \"$2\" and .value > 0)" port show "$1"; }
set_offload() { ask config set "ports.$1.segmentation-offload" "$2" && ask config commit; } >"$work/out"

is "an agent gets joined datagrams" "$(packets_on eth1 four near)" long
is "also over IPv6" "$(packets_on eth1 six near)" long
is "and from a bond" "$(packets_on eth2 four near)" long
for name in tx_gso_packets tx_good_packets; do check "the port counts $name" wait_for has_counted p1 $name; done
wait_for gets up '.peers[0].reachability' peer list
is "another router gets single datagrams by default" "$(packets_on trunk four far)" short
set_offload core on
is "and joined ones on request" "$(packets_on trunk four far)" long
check "no joined packet was rejected" not has_counted core tx_gso_rejected

check "the dataplane is replaced" ask dataplane replace
wait_ready r
pid_of[r-dp]=$(get .dataplane.pid status)
wait_for in_host h2 ping -c 1 -W 0.2 10.77.2.1
echoed four near
for n in 1 2; do is "the new process joins datagrams on p$n" "$(packets_on eth$n four near)" long; done

ethtool -K eth1 tx-udp-segmentation off
is "an interface that cannot segment gets single datagrams" "$(packets_on eth1 four near)" short
check "the port counts the rejected packets" wait_for has_counted p1 tx_gso_rejected
check "and loses no frame" not has_counted p1 tx_errors
set_offload p2 off
is "the offload can be turned off" "$(packets_on eth2 four near)" short

stop near
wait_gone near
for n in 1 2; do
  ip -n "h$n" link set eth0 mtu 9000
  in_host "h$n" ethtool -K eth0 tx-udp-segmentation off
  check "a jumbo ping crosses p$n" in_host "h$n" ping -c 1 -w 60 -M 'do' -s 8972 "10.77.$n.1"
done
start_echo h2 near r
for n in 1 2; do becomes "p$n carries messages in jumbo frames" long packets_on eth$n four near; done
for name in r s; do
  is "router $name has found no damaged frame" \
    "$(get_of $name '[.ports[].drops[] | select(.reason | test("^bad_|truncated"))] | length' drops)" 0
  check "and accounts for every message" wait_for accounted $name
done
finish
