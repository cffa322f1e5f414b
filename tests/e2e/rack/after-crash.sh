#!/usr/bin/env bash
# Nothing that a killed dataplane has left is in the way of the next one, whatever has changed in the configuration
# meanwhile; and the next one removes nothing that others own or use.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root
mkdir /run/sockets
for n in 1 2; do veth - "eth$n" - "far$n"; done
vhost='net_vhost0,iface=/run/sockets/vhost'
memif='net_memif0,role=server,socket-abstract=no,socket=/run/sockets/memif'
write_router r 'mbufs: 32768' <<YAML
ports:
  - {name: stays, device: "net_af_packet0,iface=eth1", addresses: [10.77.1.1/24]}
  - {name: shared, device: "net_af_packet1,iface=eth2", addresses: [10.77.2.1/24]}
  - {name: vm, device: "$vhost", addresses: [10.77.3.1/24]}
  - {name: memif, device: "$memif", addresses: [10.77.4.1/24]}
  - {name: own, device: local, addresses: [10.77.5.1/24]}
  - {name: moves, device: net_null0, addresses: [10.77.6.1/24]}
  - {name: taken, device: net_null1}
  - {name: remade, device: net_null2}
$tenants
YAML
interfaces() { find /sys/class/net -name 'sl-*' -printf '%f\n' | sort | xargs; }
index_of() { cat "/sys/class/net/$1/ifindex"; }
filtered() { mentions bytecode tc filter show dev "$1" ingress; }
crash() { kill9 r-cp && kill9 r-dp; }
start_router r
wait_for filtered eth2
all=$(interfaces) index=$(index_of sl-stays)

crash
chown nobody /run/sockets/vhost # for a virtual machine
check "the same configuration starts at the first attempt" start_dataplane r
is "with the same interfaces" "$(interfaces) $(index_of sl-stays)" "$all $index"
start_controlplane r

crash
ip link delete dev sl-remade
ip tuntap add dev sl-remade mode tap
start holder /usr/bin/python3 -c 'import fcntl, os, signal, struct
fcntl.ioctl(os.open("/dev/net/tun", os.O_RDWR), 0x400454CA, struct.pack("16sH22x", b"sl-taken", 0x1002))
print("attached", flush=True)
signal.pause()'
wait_for logged holder attached
write_router r 'mbufs: 32768' <<YAML
ports:
  - {name: stays, device: "net_af_packet0,iface=eth1", addresses: [10.77.1.1/24]}
  - {name: renamed, device: "$vhost", addresses: [10.77.3.1/24]}
  - {name: moves, device: net_null0, addresses: [10.77.2.1/24]}
$tenants
YAML
start_router r
is "interfaces of ports that are gone go, but not one that is in use or that somebody else has made" \
  "$(interfaces)" "sl-moves sl-remade sl-renamed sl-stays sl-taken"
is "a port that has not changed keeps its interface" "$(index_of sl-stays)" "$index"
addresses_are() { [ "$(ip -j -4 address show dev "$1" | jq -r '[.[].addr_info[].local] | join(" ")')" = "$2" ]; }
check "one that has changed has only its new address" wait_for addresses_are sl-moves 10.77.2.1
check "the filter of a port that is gone goes" not filtered eth2
check "that of a port that stays is there" wait_for filtered eth1
is "and so do their sockets" "$(find /run/sockets /run/r/local -type s)" /run/sockets/vhost
stop holder

# Another router wants the socket of the running one.
write_router s <<<"ports: [{name: second, device: \"$vhost\"}]"
inode=$(stat -c %i /run/sockets/vhost)
check "a socket that is in use is refused" \
  refused "port second: /run/sockets/vhost is in use by another process" "$dataplane" --config "$work/s.yaml"
is "and stays" "$(stat -c %i /run/sockets/vhost)" "$inode"

# A port that is added to a running router finds the socket of a killed program.
/usr/bin/python3 -c 'import socket; socket.socket(socket.AF_UNIX).bind("/run/sockets/later")'
ask config add ports.later device=net_vhost1,iface=/run/sockets/later >"$work/out"
check "a new port takes the place of a dead socket" ask config commit
stop r-dp
check "an orderly stop leaves no record" not test -e /run/r/dataplane.footprint
finish
