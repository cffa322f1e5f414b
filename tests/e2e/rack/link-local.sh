#!/usr/bin/env bash
# Neighbours use a port's IPv6 link-local address as a next hop, so every kind of start must yield the same address.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
write_router r <<'YAML'
ports:
  - {name: p1, device: "net_af_packet1,iface=nic", addresses: [10.77.1.1/24]}
  - {name: p2, device: "net_null2,no-rx=1", addresses: [10.77.2.1/24]}
YAML
add_nic() {
  ip link add nic address 02:77:00:00:00:01 type veth peer name wire
  ip link set nic addrgenmode none
  ip link set wire up
  ip link set nic up
}
link_local() { ip -6 -o address show dev sl-p1 scope link | grep -o 'fe80[^/]*'; }
start_slowly() { LD_PRELOAD="${LD_PRELOAD:-} $build/tests/support/libslow_mac_change.so" start_dataplane r; }

add_nic
start_router r
wait_for link_local
first=$(link_local)
note "the address is $first"

stop r-dp
start_slowly
wait_for link_local
is "a restart beside a running control plane keeps the address" "$(link_local)" "$first"

stop r-dp
ip link delete nic
start_slowly
check "a port has no address before it knows its NIC" not link_local
add_nic
wait_for link_local
is "a NIC that appears after the start yields the same address" "$(link_local)" "$first"

stop r-cp
ip link set sl-p1 down
start_controlplane r
becomes "a starting control plane brings the interface up, with the same address" "$first" link_local

# The switch reflects the port's probes for duplicate addresses. Without a nonce, they look like those of the kernel's
# interface, which has the same MAC address.
ip link add switch up type bridge mcast_snooping 0
ip link set wire master switch
ip link set wire type bridge_slave hairpin on
sysctl -qw net.ipv6.conf.{all,sl-p1}.enhanced_dad=0
tested_address() { ip -6 -o address show dev sl-p1 to "$1" | grep -oP 'dadfailed|scope global(?!.*tentative)'; }
ip address add fd77::1/64 dev sl-p1
wait_for tested_address fd77::1
is "a probe from the port's own MAC address is not taken for a duplicate" "$(tested_address fd77::1)" 'scope global'
ip address add fd77::2/64 dev switch nodad
ip address add fd77::2/64 dev sl-p1
becomes "a real duplicate is detected" dadfailed tested_address fd77::2
finish
