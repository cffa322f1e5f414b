#!/usr/bin/env bash
# One of two workers hangs in its driver. The other worker's port keeps working, changes that need both workers are
# rejected or postponed, and everything recovers if the worker resumes.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root tun
simulate_cores 4 1
for n in 1 2 3; do
  host "h$n"
  veth - "eth$n" "h$n" eth0
  configure_link "h$n" eth0 "10.77.$n.2/24"
  sysctl -qw "net.ipv4.conf.eth$n.arp_ignore=1"
done
cp "$build/tests/support/libreset_card.so" "$work/"
mkfifo "$work/resets"
write_router r 'workers: [1, 2]' 'mbufs: 32768' "eal-args: [-d, $work/libreset_card.so]" <<YAML
ports:
  - {name: p1, device: "net_af_packet1,iface=eth1", addresses: [10.77.1.1/24], workers: [1], rx-queues: 1}
  - {name: p2, device: "net_af_packet2,iface=eth2", addresses: [10.77.2.1/24], workers: [2], rx-queues: 1}
  - {name: p3, device: "net_af_packet3,iface=eth3", addresses: [10.77.3.1/24], workers: [1], rx-queues: 1}
  - {name: own, device: local, addresses: [10.77.9.1/24]}
$tenants
YAML
start systemd "$source_root/tests/e2e/service_manager.py" "$work/notify"
wait_for logged systemd listening
NOTIFY_SOCKET=$work/notify SLUICE_RESET_CARD=$work/resets start_dataplane r
start_controlplane r

# hang PLACE: see hang_worker.py.
hang() {
  : >"$work/hang.log"
  start hang "$source_root/tests/support/hang_worker.py" "${pid_of[r-dp]}" 1 "$1"
  wait_for logged hang attached
  start_in h2 traffic ping -q -i 0.2 10.77.2.1
  wait_for logged hang hangs
  stop traffic
}
hung_workers() {
  get '[.problems[] | select(.name == "worker_hangs") | .message | scan("core [0-9]+")] | join(" ")' status
}
# answers HOST-NUMBER AGENT
answers() { ping_as "h$1" "asker$1" "10.77.$1.1" "$2" --count 3; }
resets_of_p3() { get '.ports[0] | "\(.link_up) \(.resets)"' port show p3; }

listen_as h1 one 10.77.1.1
ask agent add "$(agent leaving)" 10.77.1.77:7700 --tenant 1 >"$work/out"
start capture "$sluice" --socket /run/r/api.sock port capture p2 -w "$work/p2.pcapng"
wait_for logged r-dp event=capture_started
wait_for answers 3 one

hang sending
ask config add ports.p4 device=net_tap4,iface=wire4 >"$work/out"
check "a new port is rejected, also at the start of the hang" refused 'the worker on core 2 hangs' ask config commit
becomes "status names the hung worker" "core 2" hung_workers
check "so does the log" wait_for logged r-dp 'event=worker_hangs worker=1 core=2'
stop capture INT
check "a capture ends" wait_for logged r-dp event=capture_ended
ask agent delete "$(agent leaving)" >"$work/out"
check "an agent and its next hop are deleted" wait_applied
listen_as h3 three 10.77.3.1
check "a new agent registers and is reached" wait_for answers 1 three
ip -n h3 link set dev eth0 address 02:77:00:00:03:99
ip -n h3 neighbour flush dev eth0
check "ARP and ping work" wait_handled h3 10.77.3.1
check "a next hop can change its MAC address" wait_for answers 1 three
ask config delete ports.p4 >"$work/out"
ask config add rules.secrets tenant=1 match=secret action=drop >"$work/out"
ask config commit >"$work/out"
becomes "new content rules are loaded" "in use" get .state rule list
stop r-cp
start_controlplane r
check "a restarted control plane programs the dataplane" wait_for answers 1 three

check "the handover of a device is rejected" refused 'the worker on core 2 hangs' ask dataplane replace
echo net_af_packet3 >"$work/resets"
check "a reset of one device does not stop another port" wait_for answers 1 one
check "nor its own" wait_for answers 1 three
is "the device stays open, because the worker may be using it" "$(resets_of_p3)" "true 0"

stop hang
becomes "the problem ends when the worker resumes" "" hung_workers
becomes "the device is then reset" "true 1" resets_of_p3
check "the worker's port works again" wait_for answers 2 three
ask config add ports.p4 device=net_tap4,iface=wire4 >"$work/out"
check "and the new port is accepted" wait_for ask config commit

hang asleep
becomes "status also names a worker that does not wake up" "core 2" hung_workers
stop r-dp
is "the dataplane stops without it, and reports a failure" "$exit_status" 1
check "the log says why" logged r-dp 'event=worker_not_stopped worker=1 core=2'
collect hang
start_dataplane r
check "the next dataplane forwards" wait_for answers 2 one
finish
