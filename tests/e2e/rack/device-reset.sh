#!/usr/bin/env bash
# A device that asks for a reset, as a virtual function does when its host has changed it, is opened again: also if it
# is away for a while, and if it comes back with another MAC address. AF_PACKET ports play the cards.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
for n in 1 2; do
  host "h$n"
  veth - "eth$n" "h$n" eth0
  configure_link "h$n" eth0 "10.77.$n.2/24"
  sysctl -qw "net.ipv4.conf.eth$n.arp_ignore=1"
done
for n in 3 4 5; do veth - "eth$n" - "far$n"; done
# DPDK loads nothing from a folder below one that all can write to, where the tree may be.
cp "$build/tests/support/libreset_card.so" "$work/"
mkfifo "$work/resets"
write_router r 'mbufs: 32768' "eal-args: [-d, $work/libreset_card.so]" <<YAML
ports:
  - {name: p1, device: "net_af_packet1,iface=eth1", addresses: [10.77.1.1/24]}
  - {name: p2, device: "net_af_packet2,iface=eth2", addresses: [10.77.2.1/24]}
  - {name: both, bond: active-backup, members: ["net_af_packet3,iface=eth3", "net_af_packet4,iface=eth4"]}
$tenants
YAML
start systemd "$source_root/tests/e2e/service_manager.py" "$work/notify"
wait_for logged systemd listening
NOTIFY_SOCKET=$work/notify SLUICE_RESET_CARD=$work/resets start_dataplane r
start_controlplane r
reset() { echo "$1" >"$work/resets"; }
p1_is() { gets "$1" '.ports[0] | "\(.link_up) \(.resets) \(.driver)"' port show p1; }
opened() { [ "$(grep -c event=device_opened_again "$work/r-dp.log")" = "$1" ]; }
listen_as h1 one 10.77.1.1
listen_as h2 two 10.77.2.1
answers() { ping_as h2 asker 10.77.2.1 "$1" --count 3 "${@:2}"; }
wait_for answers one

reset net_af_packet1
check "the device is opened again" wait_for opened 1
check "the port is up, and has counted the reset" wait_for p1_is 'true 1 net_af_packet'
check "its agent answers" wait_for answers one

ip link set dev eth1 down
ip link set dev eth1 name away
reset net_af_packet1
check "a device that does not open is in the log" wait_for logged r-dp 'event=device_not_opened port=p1'
check "its port is down" wait_for p1_is 'false 2 net_af_packet'
check "also for the kernel" wait_for grep -x 0 /sys/class/net/sl-p1/carrier
check "the other port forwards on" answers two --timeout 60
ask config add ports.p3 device=net_null3 >"$work/out"
check "ports can be changed meanwhile" ask config commit

mac=02:77:00:00:01:99
ip link set dev away name eth1 address $mac
ip link set dev eth1 up
check "it is opened when it is back" wait_for p1_is 'true 2 net_af_packet'
check "the port has its new MAC address" wait_for gets $mac '.ports[0].mac' port show p1
check "so has the host interface" wait_for grep -x $mac /sys/class/net/sl-p1/address
check "its agent answers again" wait_for answers one

bond_is() {
  gets "$1" '.ports[0] | [.link_up, (.bond.members[].state | test("active|standby"))] | join(" ")' port show both
}
ip link set dev eth3 down
ip link set dev eth3 name away
reset net_af_packet3
check "a bond does without a member that was reset" wait_for bond_is 'true false true'
check "which counts as down" wait_for gets down '.ports[0].bond.members[0].state' port show both
ip link set dev away name eth3
check "the bond takes it back" wait_for bond_is 'true true true'

ip link delete eth2
check "a port whose interface is gone is down" wait_for gets false '.ports[0].link_up' port show p2
veth - eth2 h2 eth0
configure_link h2 eth0 10.77.2.2/24
check "it opens the one that is made anew" wait_for answers one

failed_times() { [ "$(grep -c 'event=device_not_opened port=p5' "$work/r-dp.log")" = "$1" ]; }
for round in 1 2; do
  ask config add ports.p5 device=net_af_packet5,iface=eth5 >"$work/out"
  ask config commit >"$work/out"
  ip link set dev eth5 down
  ip link set dev eth5 name away
  reset net_af_packet5
  check "port $round in the same place inherits no failure" wait_for failed_times "$round"
  ask config delete ports.p5 >"$work/out"
  ask config commit >"$work/out"
  ip link set dev away name eth5
  ip link set dev eth5 up
  # Each turn that opens a device has looked at all places.
  reset net_af_packet1
  wait_for p1_is "true $((2 + round)) net_af_packet"
done
check "every message is accounted for" wait_for accounted
stop r-dp
is "the dataplane ends in order" "$exit_status" 0

NOTIFY_SOCKET=$work/notify SLUICE_RESET_CARD=$work/resets start_dataplane r
wait_ready r
ip link set dev eth1 down
ip link set dev eth1 name away
reset net_af_packet1
wait_for p1_is 'false 1 net_af_packet'
check "the dataplane can be replaced while a device is away" ask dataplane replace
wait_ready r
pid_of[r-dp]=$(get .dataplane.pid status)
is "the port keeps its MAC address" "$(get '.ports[0].mac' port show p1)" $mac
ip link set dev away name eth1
check "and the new dataplane opens the device when it is back" wait_for answers one
finish
