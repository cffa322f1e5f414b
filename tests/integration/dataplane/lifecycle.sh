#!/usr/bin/env bash
# Tests a dataplane without a control plane: the kernel behind its host interfaces answers pings through a software
# port, a killed dataplane gets its previous addresses again, an orderly stop leaves nothing behind, and an idle
# dataplane hardly uses the CPU.
# shellcheck source=tests/support/netns.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../../support/netns.sh"
needs tun

run_dir=/run/sluice
dataplane=$(program sluice-dataplane)
cat >"$work/router.yaml" <<YAML
router: {name: r1, run-dir: $run_dir}
dataplane:
  workers: [1]
  idle: adaptive
  huge-pages: off
  memory-mb: 192
  mbufs: 16384
  routes: 16384
ports:
  - {name: p0, device: "net_tap0,iface=wire0"}
  - {name: p1, device: "net_tap1,iface=wire1", mtu: 1400, vlan: 7}
YAML

start_router() {
  start router env NOTIFY_SOCKET="$work/notify" WATCHDOG_USEC=600000 "$dataplane" --config "$work/router.yaml"
}
started_times() { [ "$(grep -c 'event=started' "$work/router.log")" -eq "$1" ]; }
# CPU time of all threads, in ticks of 10 ms.
ticks() { awk '{print $14 + $15}' "/proc/${pid_of[router]}/stat"; }
mac_of() { cat "/sys/class/net/$1/address"; }

"$dataplane" --config "$work/router.yaml" --check >"$work/check.out" || bail "--check: $(cat "$work/check.out")"
check "--check lists its checks" grep -q '^PASS  port p1: net_tap1,iface=wire1$' "$work/check.out"
check "--check starts nothing" not test -e /sys/class/net/wire0

start systemd /usr/bin/python3 "$(dirname "$0")/notify_listener.py" "$work/notify"
wait_for test -S "$work/notify"
start_router
wait_for started_times 1
check "the dataplane reports to systemd that it is ready" poll logged systemd '^READY=1$'
check "and that it is alive" poll logged systemd '^WATCHDOG=1$'
ip link set dev wire1 down
check "a link that goes down is logged" poll logged router 'port=p1 link=down'
ip link set dev wire1 up
check "a link that comes up again is logged" \
  poll bash -c "grep -q link=up <(sed '1,/port=p1 link=down/d' '$work/router.log')"
host h0
host h1
give_link wire0 h0 10.0.0.2/24 fd00::2/64
check "the port's host interface exists" test -e /sys/class/net/sl-p0
configure_link - sl-p0 10.0.0.1/24 fd00::1/64
check "the kernel answers IPv4 through the port" in_host h0 ping -c3 -i0.2 -W60 10.0.0.1
check "the kernel answers IPv6 through the port" in_host h0 ping -c3 -i0.2 -W60 fd00::1
check "the kernel can ping a host through the port" ping -c2 -i0.2 -W60 10.0.0.2
check "a frame of full size passes with complete checksums" in_host h0 ping -c2 -i0.2 -s 1472 -M "do" -W60 10.0.0.1

# Port p1 carries VLAN 7; the kernel of the router sees it untagged.
give_link wire1 h1
configure_link - sl-p1 10.7.0.1/24
arp_in() { in_host h1 /usr/bin/python3 "$(dirname "$0")/arp_probe.py" wire1 "$1" 10.7.0.2 10.7.0.1; }
check "the kernel answers in the port's VLAN" arp_in 7
check "the port ignores untagged frames" not arp_in 0
check "the port ignores frames of another VLAN" not arp_in 8
is "the host interface has the configured MTU" "$(cat /sys/class/net/sl-p1/mtu)" 1400

check "a second dataplane is refused" refused 'another dataplane' "$dataplane" --config "$work/router.yaml"
check "--check reports the first one" \
  refused 'FAIL +single' "$dataplane" --config "$work/router.yaml" --check

# Uses at most a tenth of a core in all threads.
idles() {
  local before used
  before=$(ticks)
  sleep 3
  used=$(($(ticks) - before))
  note "idle: $used ticks of 10 ms in 3 s"
  [ "$used" -le 30 ]
}
check "an idle dataplane hardly uses the CPU" idles

# If the interfaces of port p1 are deleted, their descriptors report an error forever.
ip link delete dev sl-p1
check "a deleted host interface is logged" poll logged router 'event=host_interface_gone port=p1'
ip -n h1 link delete dev wire1
check "the dataplane still hardly uses the CPU" idles
check "the other port still works" in_host h0 ping -c2 -i0.2 -W60 10.0.0.1

mac=$(mac_of sl-p0)
check "both ends of the wire have different MAC addresses" not in_host h0 grep -q "$mac" /sys/class/net/wire0/address
ifindex=$(cat /sys/class/net/sl-p0/ifindex)
kill9 router
check "the host interface still exists after the dataplane was killed" test -e /sys/class/net/sl-p0
check "it keeps its address" bash -c "ip -o address show dev sl-p0 | grep -q 10.0.0.1/24"
start_router
wait_for started_times 2
give_link wire0 h0 10.0.0.2/24
is "the next dataplane uses the same interface" "$(cat /sys/class/net/sl-p0/ifindex)" "$ifindex"
check "the kernel answers again" in_host h0 ping -c3 -i0.2 -W60 10.0.0.1
is "it has the same MAC address" \
  "$(in_host h0 ip neighbour show 10.0.0.1 | grep -o 'lladdr [0-9a-f:]*')" "lladdr $mac"

stop router
is "an orderly stop ends with status 0" "$exit_status" 0
check "the stop is logged" logged router 'event=stopped'
check "the stop is reported to systemd" logged systemd '^STOPPING=1$'
stop systemd
check "the host interfaces are removed" bash -c "! ls /sys/class/net | grep -q '^sl-'"
check "the socket is removed" not test -e "$run_dir/dataplane.sock"
check "DPDK's runtime directory is removed" not test -e "/run/dpdk/sluice-run-sluice"
finish
