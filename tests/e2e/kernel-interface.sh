#!/usr/bin/env bash
# An AF_PACKET port shares its interface with the kernel, which gets a copy of every frame. The kernel must leave the
# router's traffic to the router, and still use the interface for the host.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

for n in 1 2; do
  host "h$n"
  veth - "port$n" "h$n" "wire$n"
  configure_link "h$n" "wire$n" "10.77.$n.2/24" "fd77:$n::2/64"
  in_host "h$n" ethtool -K "wire$n" tx off >"$work/out"
done
write_router r <<YAML
ports:
  - {name: p1, device: "net_af_packet1,iface=port1", addresses: [10.77.1.1/24, "fd77:1::1/64"]}
  - {name: p2, device: "net_af_packet2,iface=port2", addresses: [10.77.2.1/24, "fd77:2::1/64"]}
$tenants
YAML
start_dataplane r
start_controlplane r

# The interface and the port have the same MAC address, and so the same link-local address.
has_link_address() { ip -6 address show dev "$1" scope link -tentative | grep -q fe80; }
for one in port1 sl-p1; do check "$one has its link-local address" wait_for has_link_address "$one"; done

# lint: allow limit: one try of a poll
answered_once() { in_host h1 ping -q -c 4 -i 0.05 -W 1 "$1" | tee "$work/out" | grep -q ' 4 received, 0%'; }
filtered() { mentions bytecode tc filter show dev port1 ingress; }
check "the kernel filters the interface" wait_for filtered

errors() { in_host h1 nstat -asz IcmpInDestUnreachs Icmp6InDestUnreachs | awk '/Unreachs/ {n += $2} END {print n}'; }
before=$(errors)
listen_as h2 bob 10.77.2.1 --count 100
listen_as h2 carol '[fd77:2::1]' --count 100
send_as h1 alice 10.77.1.1 bob --count 100 --rate 1000
send_as h1 dave '[fd77:1::1]' carol --count 100 --rate 1000
for one in bob carol; do
  collect "$one"
  is "$one gets every message" "$(report "$one" .received)" 100
done
is "the kernel refuses none" "$(errors)" "$before"

# ---- The host uses the interface, too.
ip address add 10.88.1.1/24 dev port1
ip -n h1 address add 10.88.1.2/24 dev wire1
ip -n h1 route add 10.89.0.0/16 dev wire1
ip address add 10.89.1.1/32 dev port1  # also an address of the port
ip address add 10.89.1.1/32 dev sl-p1
for address in 10.88.1.1 10.89.1.1; do
  check "a ping to the host's address $address is answered once" poll answered_once "$address"
done
cat >"$work/service.py" <<'PYTHON'
import socket
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.bind(("", 5353))
print("up", flush=True)
while True:
    print(s.recvfrom(100)[0].decode(), flush=True)
PYTHON
start service /usr/bin/python3 "$work/service.py"
wait_for logged service up
for address in 10.88.1.1 10.89.1.1; do
  in_host h1 bash -c "echo -n 'for $address' >/dev/udp/$address/5353"
  wait_for logged service "for $address"
  in_host h1 ping -q -c 1 -W 60 "$address" >"$work/out"  # a second copy would be there by now
  is "a program gets a datagram to $address once" "$(grep -c "for $address" "$work/service.log")" 1
done
stop service

# ---- Large TCP transfers to both, with segments that the kernel joins.
in_host h1 ethtool -K wire1 tx on tso on gso on >"$work/out"
ethtool -K port1 gro on >"$work/out"
cat >"$work/sink.py" <<'PYTHON'
import socket
s = socket.create_server(("", 8080))
print("up", flush=True)
while True:
    connection = s.accept()[0]
    size = 0
    while part := connection.recv(1 << 20):
        size += len(part)
    connection.sendall(b"%d" % size)
    connection.close()
PYTHON
start sink /usr/bin/python3 "$work/sink.py"
wait_for logged sink up
arrives() {
  in_host h1 timeout 60 /usr/bin/python3 -c '
import socket, sys
s = socket.create_connection((sys.argv[1], 8080))
s.sendall(bytes(20_000_000))
s.shutdown(socket.SHUT_WR)
sys.exit(s.recv(100) != b"20000000")' "$1"
}
for address in 10.77.1.1 10.88.1.1; do check "20 MB arrive at $address" arrives "$address"; done
stop sink

# ---- Restarts.
kill9 r-dp
check "the host's own address answers while no dataplane runs" in_host h1 ping -q -c 1 -W 60 10.88.1.1
check "the filter remains if the dataplane is killed, like the port's interface" filtered
start_dataplane r
wait_ready r
check "a ping to the host is answered once after a restart" poll answered_once 10.88.1.1
stop r-dp
check "an orderly stop removes the filter" not filtered
finish
