#!/usr/bin/env bash
# An active-backup bond of two emulated e1000e cards, which raise no interrupt for a lost link. It starts with one card
# and takes the other when that comes. Then a cable is pulled and returns. LONG=1 also limits the pause to 1 s.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root tun
# shellcheck source=tests/support/guest_router.sh
. "$source_root/tests/support/guest_router.sh"

first=0000:00:02.0 second=0000:00:03.0
cat >"$work/r.yaml" <<YAML
router: {name: r, run-dir: /run/r, state-dir: /run/r/state}
dataplane: {workers: [1], idle: adaptive, idle-sleep-us: 5000, huge-pages: on, memory-mb: 256, mbufs: 16384,
  routes: 16384}
ports:
  - {name: up, members: ["$first", "$second"], bond: active-backup, descriptors: 256}
$tenants
YAML
ip link add switch up type bridge mcast_snooping 0
ip address add 10.77.1.2/24 dev switch
cards=()
for n in 1 2; do
  ip tuntap add dev "wire$n" mode tap
  ip link set dev "wire$n" up master switch
  cards+=(-netdev "tap,id=n$n,ifname=wire$n,script=no,downscript=no"
    -device "e1000e,addr=$((n + 1)),netdev=n$n,romfile=")
done
guest_drivers+=(net_bond)
make_guest "$work/r.yaml" "$dataplane"
start_guest -monitor "unix:$work/monitor.sock,server=on,wait=off" "${cards[@]}"

# set_cable N on|off
set_cable() {
  /usr/bin/python3 -c 'import socket, sys
monitor = socket.socket(socket.AF_UNIX)
monitor.connect(sys.argv[1])
monitor.sendall(sys.argv[2].encode() + b"\n")
said = b""
while said.count(b"(qemu)") < 2:
    said += monitor.recv(4096)' "$work/monitor.sock" "set_link n$1 $2"
}
member_is() { guest "grep 'bond_member.*$1' /run/dp.log | tail -n 1 | grep state=$2" 20; }
answered() { grep -c 'bytes from' "$work/ping.log"; }
has_answered() { [ "$(answered)" -ge "$1" ]; }
# lost_during COMMAND...: sets $lost to the number of pings without an answer, at 20 a second, until 2 s after its end.
lost_during() {
  : >"$work/ping.log"
  start ping ping -i 0.05 10.77.1.1
  wait_for has_answered 5
  "$@"
  wait_for has_answered $(($(answered) + 40))
  stop ping INT
  lost=$(grep -oP 'bytes from .*icmp_seq=\K\d+' "$work/ping.log" | sort -nu | awk '{n++} END {print $1 - n}')
}
give_second() { guest "echo $second >/sys/bus/pci/drivers_probe" && wait_for member_is "$second" standby; }
pull_first() { set_cable 1 off && wait_for member_is "$second" active; }
return_first() { set_cable 1 on && wait_for member_is "$first" standby; }

guest "echo $second >/sys/bus/pci/devices/$second/driver/unbind"
check "the dataplane starts without the second card" start_program dp sluice-dataplane event=started
guest 'ip address add 10.77.1.1/24 dev sl-up'
check "the bond works" wait_for ping -q -c 1 -W 2 10.77.1.1
lost_during give_second
is "the second card joins without a loss" "$lost" 0
lost_during pull_first
note "pings lost by the failover, of 20 a second: $lost"
[ -z "${LONG:-}" ] || check "they flow again within 1 s" test "$lost" -le 20
lost_during return_first
is "nothing is lost by the return" "$lost" 0
note "$(guest 'grep -v level=info /run/dp.log')"
stop_guest
finish
