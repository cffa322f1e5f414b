#!/usr/bin/env bash
# Bonds are added to a running router and removed again. One with LACP meets a cable that is not plugged in, a switch
# without LACP, and a cable to another switch. One with active-backup fails over, and tells the switch; it starts
# without a member, and takes that when it comes.
# shellcheck source=tests/e2e/rack/switch.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/switch.sh"
needs root

start_switch
for n in 1 2 3; do cable "$n"; done
attach 2
# with_ports [LINE]: writes the configuration.
with_ports() {
  write_router r <<YAML
ports:
$(port 1)
${1:-}
$tenants
metrics: {listen: "127.0.0.1:9464"}
YAML
}
reload_with() { with_ports "$@" && ask config reload; }
member() { echo "\"net_af_packet$1,iface=m$1\""; }
reaches() { ping_as h2 alice 10.77.2.1 router/r --count 3; }
finds() { ask --json status | jq -r '.problems[] | "\(.message); \(.remedy)"' | tee /dev/stderr | grep -qE "$1"; }
with_ports
start_router r 1
free=$(mbufs_free)

# ---- LACP.
set_cable 1 down
vsctl add-port br0 s2
check "a bond is added" \
  reload_with "  - {name: up, members: [$(member 1), $(member 2), $(member 3)], addresses: [10.77.2.1/24]}"
check "without LACP at the other end, no member is used" wait_for states_are up 'down no-partner no-partner'
becomes "the port has no link" false get '.ports[0].link_up' port show up
check "status names the member without a link" wait_for finds 'iface=m1 has no link; check the cable of m1'
check "and those without a partner" wait_for finds 'iface=m2 has a link, but receives no LACP frames; turn on LACP'

vsctl del-port s2
group br0 lag s1 s2
check "the bond works without its first member" wait_for states_are up 'down active no-partner'
check "and forwards" wait_for reaches
add_switch br1
vsctl add-port br1 s3 lacp=active other_config:lacp-time=fast
set_cable 1 up
check "a member at another switch is left out" wait_for states_are up 'active active other-partner'
check "status says so" wait_for finds 'iface=m3 is connected to .*, and the bond uses another switch'
becomes "so do the metrics" "1 1 0" metric sluice_bond_member_usable
check "and the list of ports" grep -q 'lacp, 2 of 3 members' <(ask port list)

check "the bond is removed" reload_with
becomes "its metrics are gone" "" metric sluice_bond_member_usable
check "its buffers are free again" wait_for no_leak "$free" 600

# ---- Active-backup, with the same devices.
vsctl del-port lag -- add-port br0 s1 -- add-port br0 s2
addresses='addresses: [10.77.2.1/24, "fd77:2::1/64"]'
check "a bond with active-backup is added" \
  reload_with "  - {name: up, members: [$(member 1), $(member 2)], bond: active-backup, $addresses}"
check "its first member is active" wait_for states_are up 'active standby'
check "it forwards" wait_for reaches
mac=$(get '.ports[0].mac' port show up)
in_host h2 ip neighbor flush dev eth0
# Without -w, ping waits only one interval for its last answer.
is "the kernel answers once, although both members get broadcasts" \
  "$(in_host h2 ping -c 3 -i 0.5 -w 60 10.77.2.1 | grep -oP -m 3 'bytes from .*icmp_seq=\K\d+' | xargs)" "1 2 3"
check "with the bond's address" grep -q "$mac" <(ip -n h2 neighbor show 10.77.2.1)

start_in sw arp tcpdump -Z root -c 1 -Q in -eni s2 "ether src $mac and arp and arp[14:4] = arp[24:4]"
start_in sw advert tcpdump -Z root -c 1 -Q in -vni s2 "ether src $mac and src fd77:2::1 and dst ff02::1"
wait_for logged arp listening
wait_for logged advert listening
set_cable 1 down
check "the second member takes over" wait_for states_are up 'down active'
check "and sends a gratuitous ARP request" wait_for logged arp 'who-has 10.77.2.1 tell 10.77.2.1'
check "and a neighbour advertisement" wait_for logged advert 'sum ok.*tgt is fd77:2::1'
collect arp
collect advert
check "messages pass" wait_for reaches
set_cable 1 up
check "the first one returns as the backup" wait_for states_are up 'standby active'
sent=$(cat /sys/class/net/m1/statistics/tx_packets)
ping -c 1 -W 0.1 ff02::1%m1 >"$work/out" 2>&1 || true
is "the kernel sends nothing from it" "$(cat /sys/class/net/m1/statistics/tx_packets)" "$sent"
becomes "the metrics count the failure" "1 0" metric sluice_bond_member_failures_total
becomes "status finds no problem" 0 get '.problems | length' status

ask config set ports.up.mtu 1400 >"$work/out"
check "the MTU changes while the bond runs" ask config commit
is "in both members" "$(cat /sys/class/net/m[12]/mtu | xargs)" "1400 1400"
check "other members have to wait for a restart" grep -qE 'members.*restart|restart.*members' \
  <(reload_with "  - {name: up, members: [$(member 1), $(member 3)], bond: active-backup}" 2>&1)
stop r-dp
is "the dataplane stops cleanly" "$exit_status" 0
filters() { tc filter show dev m1 ingress && tc filter show dev m1 egress; }
check "the kernel has its interfaces back" prints '' filters
check "no error is logged" not logged r-dp 'level=error'

# ---- A member that is late, and one that is made anew.
stop r-cp
ip link set dev m1 down
ip link set dev m1 name late
with_ports "  - {name: up, members: [m1, m2], bond: active-backup, $addresses}"
check "the router starts without a member" start_router r 1
check "and forwards" wait_for reaches
check "status names that member" wait_for finds 'member m1 is missing'
ip link set dev late name m1
check "which joins when it comes" wait_for states_are up 'standby active'
ip link delete m1
check "one that is deleted is down" wait_for states_are up 'down active'
veth - m1 duct a1
ip -n duct link set dev a1 master cable1
check "and joins when it is made anew" wait_for states_are up 'standby active'
is "the other was not disturbed" "$(members up failures)" "1 0"
set_cable 2 down
check "the new one takes over" wait_for states_are up 'active down'
check "and forwards" wait_for reaches
finish
