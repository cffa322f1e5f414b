#!/usr/bin/env bash
# Packet captures on a TAP port and a bond, and the ways in which a capture can end.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
for n in 3 4; do veth - "eth$n" - "far$n"; done
write_router r 'mbufs: auto' 'memory-mb: auto' <<YAML
ports:
$(port 1)
$(port 2)
  - {name: both, bond: lacp, members: ["net_af_packet3,iface=eth3", "net_af_packet4,iface=eth4"]}
$tenants
YAML
start_router r 1 2
# capture NAME PORT [ARGUMENT...]: starts a capture into $work/NAME.pcapng.
capture() {
  start "$1" "$sluice" --socket /run/r/api.sock port capture "${@:2}" -w "$work/$1.pcapng"
  wait_for logged r-dp "event=capture_started port=$2 user=0 .* pid=${pid_of[$1]} "
  wait_for test -e "$work/$1.pcapng"
}
# tally NAME OPTION...: counts the frames by the fields that tshark prints.
tally() { tshark -n -r - -T fields "${@:2}" <"$work/$1.pcapng" 2>"$work/out" | sort | uniq -c | xargs; }
frames() { tcpdump -qnr - <"$work/$1.pcapng" 2>"$work/out" | wc -l; }
ends_with() { collect "$1" && cat "$work/$1.log" && [ "$exit_status" = "$2" ] && logged "$1" "$3"; }
pings() { in_host h1 ping -q -A -w 60 -s 1000 -c "$1" 10.77.1.1; }

capture lacp both ether proto 0x8809
listen_as h1 bob 10.77.1.1 --count 50
began=$EPOCHSECONDS
capture messages p1 'udp and greater 900' -s 200 --json
check "a second capture on the port is rejected" refused "process ${pid_of[messages]} is already" \
  ask port capture p1 -w "$work/messages.pcapng"
check "so is an unknown port" refused "no port 'p9'" ask port capture p9 -w "$work/messages.pcapng"
stop r-cp
start_controlplane r
send_as h1 alice 10.77.1.1 bob --count 50 --size 900
collect bob
becomes "frames are written promptly, also after a restart of the control plane" 100 frames messages
stop messages INT
is "Ctrl-C prints a summary" "$exit_status $(query '"\(.captured) \(.dropped)"' "$work/messages.log")" '0 100 0'
is "frames have a direction, a timestamp and the snap length" \
  "$(tally messages -Y "frame.time_epoch >= $began and frame.time_epoch <= $((EPOCHSECONDS + 1))" \
    -e frame.packet_flags_direction -e ip.src -e frame.cap_len)" \
  '50 0x00000001 10.77.1.2 200 50 0x00000002 10.77.1.1 200'
is "the file is private" "$(stat -c %a "$work/messages.pcapng")" 600

mkfifo "$work/pipe.pcapng"
# shellcheck disable=SC2016  # for the inner shell
start reader bash -c 'exec sleep infinity <"$1"' - "$work/pipe.pcapng"
capture pipe p1
check "the port works while a reader hangs" pings 100
kill9 reader
check "the capture ends with its reader" ends_with pipe 0 'captured, [1-9][0-9]* dropped'
capture killed p1
kill9 killed
capture counted p1 icmp -c 3
check "the port works after the command was killed" pings 5
check "a capture stops at its count" ends_with counted 0 '^3 frames captured, 0 dropped'

mkdir /run/small
mount -t tmpfs -o size=16k none /run/small
ln -s /run/small "$work/small"
start full "$sluice" --socket /run/r/api.sock port capture p1 icmp -w /run/small/full.pcapng
wait_for logged full capturing
pings 20 >"$work/out"
check "a full disk ends a capture" ends_with full 1 'No space left'
check "and leaves a valid file" prints 14 frames small/full

members() { tally lacp -e frame.interface_name | grep -o 'both/[a-z_0-9]*' | xargs; }
becomes "a bond shows the LACP frames of each member" 'both/net_af_packet3 both/net_af_packet4' members
ask config delete ports.both >"$work/out"
ask config commit >"$work/out"
check "deleting the port ends its capture" ends_with lacp 1 'the port was deleted'
becomes "the dataplane frees all capture buffers" 0 awk '/memfd:sluice-capture/ {n++} END {print n + 0}' \
  "/proc/${pid_of[r-dp]}/maps"
capture last p2
stop r-dp
is "the dataplane stops cleanly during a capture" "$exit_status" 0
check "which ends the capture" ends_with last 1 'the dataplane has stopped'
finish
