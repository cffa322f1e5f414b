#!/usr/bin/env bash
# Intel's 82576 (igb) in a virtual machine, twice: one card whole, whose RSS spreads flows over four queues, and of the
# other a virtual function with a VLAN. The guest's kernel has that card, and resets the function as a host would.
# shellcheck source=tests/e2e/router.sh disable=SC2317,SC2016  # functions are called by name; the guest expands
. "$(dirname "$0")/../router.sh"
needs root tun
# shellcheck source=tests/support/guest_router.sh
. "$source_root/tests/support/guest_router.sh"

whole=0000:00:02.0 divided=0000:01:00.0 function=0000:01:10.0
ip tuntap add dev wire1 mode tap
start switch "$source_root/tests/e2e/rack/vlan_switch.py" wire2 100 7001 7002
cat >"$work/r.yaml" <<YAML
router: {name: r, run-dir: /run/r, state-dir: /run/r/state}
dataplane: {workers: [0, 1], idle: adaptive, idle-sleep-us: 5000, huge-pages: on, memory-mb: 384, mbufs: 16384,
  routes: 16384}
ports:
  - {name: p1, device: "$whole", rx-queues: 4, descriptors: 256, addresses: [10.77.1.1/24]}
  - {name: p2, device: "$function", vlan: 100, addresses: [10.77.2.1/24]}
$tenants
YAML
guest_modules+=(igb)
make_guest "$work/r.yaml" "$dataplane" "$controlplane" "$sluice" "$(command -v ip)"
start_guest -netdev tap,id=n1,ifname=wire1,script=no,downscript=no \
  -device igb,addr=2,netdev=n1,mac=02:77:00:00:01:01,romfile= \
  -device pcie-root-port,id=bridge1,addr=3,chassis=1 \
  -netdev socket,id=n2,udp=127.0.0.1:7001,localaddr=127.0.0.1:7002 \
  -device igb,bus=bridge1,netdev=n2,mac=02:77:00:00:01:02,romfile=
# The ip of busybox knows no virtual functions.
card() { guest "/usr/bin/ip link set dev eth0 $*"; }
guest "cd /sys/bus/pci && echo $divided >drivers/vfio-pci/unbind && echo igb >devices/$divided/driver_override &&
  echo $divided >drivers_probe && echo 1 >devices/$divided/sriov_numvfs &&
  echo vfio-pci >devices/$function/driver_override && echo $function >drivers_probe" ||
  bail "no virtual function: $(guest 'dmesg | tail -n 20')"
card up
card vf 0 mac 02:77:00:00:02:01

start_program dp sluice-dataplane event=started
start_program cp sluice-controlplane event=link_ready
plug 1
plug 2
port_is() { gets "$3" ".ports[0] | $2" port show "$1"; }
is "drivers and queues" "$(get '[.dataplane.ports[] | "\(.driver) \(.rx_queues) \(.dispatch)"] | join(", ")' status)" \
  "net_e1000_igb 4 false, net_e1000_igb_vf 1 true"
check "the card's queues wake their workers" guest_logged dp 'port_started port=p1 .*interrupts=yes'
check "the function's cannot" guest_logged dp 'port_started port=p2 .*interrupts=no'
# lint: allow limit: one try of a poll
reached() { in_host "h$1" ping -q -c 1 -W 2 "10.77.$1.1"; }
check "the router's kernel answers on the card" wait_for reached 1
check "and on the function, with the VLAN" wait_for reached 2

# Datagrams from 200 source ports. They are no messages, but the worker that gets one counts it as such.
in_host h1 /usr/bin/python3 -c 'import socket, time
for port in range(20000, 20200):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
        s.bind(("", port)); s.sendto(bytes(64), ("10.77.1.1", 7600)); time.sleep(0.002)'
by_worker() {
  get "[.workers[] | select(.manager | not) | .ports[] | select(.port == \"p1\") | .counters.messages] | $1" stats
}
all_counted() { [ "$(by_worker add)" = 200 ]; }
check "the workers get all flows" wait_for all_counted
note "flows by worker: $(by_worker 'map(tostring) | join(" ")')"
check "RSS gives each at least a third" test "$(by_worker min)" -ge 67

number=0
# forward TEXT FROM TO: the numbers of two hosts.
forward() {
  number=$((number + 1))
  listen_as "h$3" "to$number" "10.77.$3.1" --count 100 --timeout 60
  send_as "h$2" "from$number" "10.77.$2.1" "to$number" --count 100 --rate 500 --wait-notices 0.01
  collect "to$number"
  is "$1: delivered, reordered" "$(report "to$number" '"\(.received) \(.reordered)"')" "100 0"
}
forward "from the card to the function" 1 2

# Linux resets the functions of a card that it restarts. They then have the addresses that it has set meanwhile.
mac=02:77:00:00:02:02
card down
card vf 0 mac $mac
card up
# lint: allow limit: the emulated card is reset twice
check "the function is opened again, and once more to confirm its new address" \
  wait_for 90 port_is p2 '"\(.resets >= 2) \(.link_up) \(.mac)"' "true true $mac"
keep_log() { guest 'cat /run/dp.log; dmesg | tail -n 20' >"$work/r-dp.log"; }
keep_log
check "the router's kernel answers on it again" wait_for reached 2
forward "from the function, after its reset" 2 1
forward "to the function, after its reset" 1 2
check "the card was left alone" port_is p1 '"\(.link_up) \(.resets)"' 'true 0'
keep_log
stop_guest
finish
