#!/usr/bin/env bash
# An AF_XDP port and an AF_PACKET port, each on a veth to a container. Messages cross both, also the long ones that the
# library hands to the kernel joined, and after a kill. The interface's XDP program goes with the port.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root
mount -t bpf bpf /sys/fs/bpf
for n in 1 2; do
  host "h$n"
  veth - "eth$n" "h$n" eth0
  configure_link "h$n" eth0 "10.77.$n.2/24" "fd77:$n::2/64"
done
write_router r <<YAML
ports:
  - {name: p1, device: "net_af_xdp0,iface=eth1", addresses: [10.77.1.1/24, "fd77:1::1/64"]}
  - {name: p2, device: "net_af_packet0,iface=eth2", addresses: [10.77.2.1/24, "fd77:2::1/64"]}
$tenants
YAML
start systemd "$source_root/tests/e2e/service_manager.py" "$work/notify"
wait_for logged systemd listening
NOTIFY_SOCKET=$work/notify start_dataplane r
start_controlplane r
has_program() { mentions prog/xdp ip link show dev eth1; }
is "the ports have their drivers" "$(get '[.dataplane.ports[].driver] | join(" ")' status)" "net_af_xdp net_af_packet"
check "the interface has an XDP program" has_program
check "the router's kernel answers through the port" wait_for in_host h1 ping -c 1 -W 1 10.77.1.1

number=0
# forward TEXT FROM-HOST FROM-ADDRESS TO-HOST TO-ADDRESS
forward() {
  number=$((number + 1))
  listen_as "$4" "to$number" "$5" --count 100 --timeout 60
  send_as "$2" "from$number" "$3" "to$number" --count 100 --rate 2000 --wait-notices 0.01
  collect "to$number"
  is "$1: delivered, reordered" "$(report "to$number" '"\(.received) \(.reordered)"')" "100 0"
}
forward "out of the AF_XDP port" h2 10.77.2.1 h1 10.77.1.1
forward "into it, IPv6" h1 '[fd77:1::1]' h2 '[fd77:2::1]'

file_for r echo 10.77.1.1
file_for r four 10.77.2.1
file_for r six '[fd77:2::1]'
start_in h1 echo "$build/tests/unit/include/sdk/echo-agent" "$work/echo.agent"
wait_for gets 1 '.members | length' agent resolve echo
head -c 300000 /dev/urandom | base64 -w 0 >"$work/document"
echoed() {
  in_host h2 "$sluice" ask @echo --file "$work/$1.agent" --timeout 60 --data "@$work/document" >"$work/out"
  cmp -n "$(stat -c %s "$work/document")" "$work/document" "$work/out"
}
packets() { cat /sys/class/net/eth2/statistics/rx_packets; }
messages() { get '.ports[] | select(.port == "p2") | .counters.messages' stats; }
check "a long message and its echo arrive" echoed four
check "also over IPv6" echoed six
check "the veth has passed on joined datagrams, which the port has cut" test "$(packets)" -lt "$(messages)"
is "none is taken for damaged" "$(dropped bad_ip_header)" 0
stop echo

check "a replacement is refused" refused "port p1 is an AF_XDP port.*systemctl restart" ask dataplane replace
wait_ready r
forward "after that" h1 10.77.1.1 h2 10.77.2.1
kill9 r-dp
check "a kill leaves the program" has_program
start_dataplane r
wait_ready r
forward "after a kill" h2 10.77.2.1 h1 10.77.1.1

kill9 r-dp
sed -i 's/net_af_xdp0/net_af_packet1/' "$work/r.yaml"
start_dataplane r
check "a killed dataplane's program goes, although no port is of that kind any more" not has_program
stop r-dp
sed -i 's/net_af_packet1/net_af_xdp0/' "$work/r.yaml"
start_dataplane r
stop r-dp
check "an orderly stop leaves none" not has_program

# The interface has no such queue, so the driver fails, and loses buffers each time.
sed -i 's/iface=eth1/&,start_queue=500/; s/mbufs: .*/mbufs: auto/; s/memory-mb: .*/memory-mb: auto/' "$work/r.yaml"
stop r-cp
start_router r
check "the other port works if the driver fails" wait_for in_host h2 ping -c 1 -W 1 10.77.2.1
gave_up() { get '.problems[].message' status | grep 'the AF_XDP driver has failed'; }
check "the attempts are limited" wait_for gave_up
ask config set ports.p1.device net_af_xdp0,iface=eth1 >"$work/out"
check "a commit corrects the port" ask config commit
check "which then opens" wait_for in_host h1 ping -c 1 -W 1 10.77.1.1
finish
