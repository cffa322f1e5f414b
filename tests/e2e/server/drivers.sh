#!/usr/bin/env bash
# Driver counters, link settings and disabled ports, and a driver that hangs or stops transmitting. AF_PACKET ports act
# as NICs with the help of tests/support/simulated_driver.cpp.
# shellcheck source=tests/e2e/server/ports.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/ports.sh"
for n in 1 2; do
  host "h$n"
  veth - "eth$n" "h$n" eth0
  configure_link "h$n" eth0 "10.77.$n.2/24"
  sysctl -qw "net.ipv4.conf.eth$n.arp_ignore=1"
done
for n in 3 4; do veth - "eth$n" - "far$n"; done
mkdir /run/driver
write_router r 'mbufs: 32768' <<YAML
ports:
  - {name: p1, device: "net_af_packet1,iface=eth1", addresses: [10.77.1.1/24], pause: rx}
  - {name: p2, device: "net_af_packet2,iface=eth2", addresses: [10.77.2.1/24]}
  - {name: both, bond: active-backup, members: ["net_af_packet3,iface=eth3", "net_af_packet4,iface=eth4"]}
metrics: {listen: "127.0.0.1:9464"}
$tenants
YAML
start systemd "$source_root/tests/e2e/service_manager.py" "$work/notify"
wait_for logged systemd listening
NOTIFY_SOCKET=$work/notify LD_PRELOAD="${LD_PRELOAD:-} $build/tests/support/libsimulated_driver.so" start_dataplane r
start_controlplane r
shows() { ask port show "$1" >"$work/out" && grep -E "$2" "$work/out"; }
problem() { get "[.problems[] | select(.name == \"$1\") | .check] | join(\",\")" status; }
losses='"\(.missed) \(.losses.rx_overflows) \(.losses.rx_errors) \(.losses.tx_errors)"'
fec='[.nics[].fec] | join(" ")'

becomes "errors are counted apart from overflows" '120 100 20 3' shown p1 "$losses"
is "a bond sums its members" "$(shown both "$losses")" '240 200 40 6'
check "the driver's counters are shown" shows p1 'rx_phy_crc_errors +20$'
check "so are the optical levels" wait_for shows p1 'lane 1 +receives -3.01 dBm'
becomes "and each member's firmware" '22.36.1010 22.36.1010' shown both '[.nics[].firmware] | join(" ")'
# The third counter of each device is rx_ring_overflows.
is "the counters are metrics" "$(metric_total nic_xstats)" '20 100 0 20 100 0 20 100 0 20 100 0'

is "a setting that the driver lacks at startup is a problem" "$(problem link_setting_refused)" 'port p1'
check "but the port works" wait_handled h1 10.77.1.1
check "the setting can be removed" commit delete ports.p1.pause
becomes "which ends the problem" '' problem link_setting_refused
check "FEC changes at run time" commit set ports.both.fec rs
becomes "on every member" 'rs rs' shown both "$fec"
ask config set ports.p1.fec rs >"$work/out"
check "a commit names what the driver lacks" rejects "p2: .*net_af_packet does not support 'pause: on'" \
  set ports.p2.pause on
becomes "and changes no other port" off shown p1 "$fec"
check "a speed is checked before the restart" rejects "support 'speed-mbps: 25000'" set ports.p2.speed-mbps 25G
check "so are the queues" rejects "the device has only 1" set ports.p2.rx-queues 2
check "a new port is checked too" rejects "support 'fec: auto'" add ports.p5 device=net_null5 fec=auto

for name in p2 both; do check "$name is disabled" ask port disable "$name"; done
becomes "a disabled bond uses no member" 'down down' shown both '[.bond.members[].state] | join(" ")'
# The handover ends the first member's thread, and then waits for the second member's driver.
touch /run/driver/hang-3
wait_for prints true shown both '.nics[1].counters_age_ns > 1500000000'
start replacement "$sluice" --socket /run/r/api.sock dataplane replace
wait_for not grep -qsx nic-2 "/proc/${pid_of[r-dp]}"/task/*/comm
check "other ports answer while a NIC is slow to close" wait_handled h1 10.77.1.1
kill -KILL "$(sed -n 's/.*event=replacement_started pid=//p' "$work/r-dp.log")"
becomes "if the new process fails meanwhile, the control plane returns" "${pid_of[r-dp]}" get .dataplane.pid status
rm /run/driver/hang-3
collect replacement
check "the command reports the failure" logged replacement 'the running dataplane continues'
wait_ready r
check "the dataplane is then replaced" ask dataplane replace
wait_ready r
pid_of[r-dp]=$(get .dataplane.pid status)
is "the port stays disabled" "$(shown p2 '"\(.disabled) \(.link_up)"')" 'true false'
check "its statistics say so" grep -E '^p2 +disabled' <(ask stats)
check "this is not a problem" prints '' problem port_down
check "nor is its NIC unusable" prints '' problem member_unusable
check "it does not answer" not in_host h2 ping -c 1 -W 0.3 10.77.2.1
is "and receives nothing" "$(get '.ports[0].counters.frames' stats --port p2)" 0
for name in p2 both; do check "$name is enabled" ask port enable "$name"; done
check "the port answers again" wait_for wait_handled h2 10.77.2.1
becomes "the bond has its link and its settings" 'true rs rs' shown both "\"\(.link_up) \($fec)\""
becomes "its queues have counted its frames" true \
  get '.ports[0] | .counters.frames > 0 and ([.queues[].frames] | add) == .counters.frames' stats --queues --port p2

touch /run/driver/{hang-0,stuck-1}
start_in h2 pings ping -q -i 0.2 10.77.2.1
becomes "a port that sends nothing is stuck" 'port p2' problem port_stuck
rm /run/driver/stuck-1
stop pings
becomes "a driver that hangs is reported" 'port p1' problem nic_unresponsive
check "the other port answers meanwhile" wait_for wait_handled h2 10.77.2.1
touch /run/driver/down-1
becomes "and the loss of its link is detected" false shown p2 .link_up
check "the hanging port can be disabled" ask port disable p1
ask config delete ports.p1 >"$work/out"
start deletion "$sluice" --socket /run/r/api.sock config commit
wait_for not ip link show sl-p1
rm /run/driver/hang-0
collect deletion
is "it is closed only after its driver has returned" "$exit_status" 0
finish
