#!/usr/bin/env bash
# Two peers on edge ports spread their messages over flow ports, but only while the firewall between them allows it.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root

host place
host wall
place_of[s]=place
veth - core1 wall wall1
veth place core2 wall wall2
in_host wall sysctl -qw net.ipv4.ip_forward=1
firewall() { ip -n wall rule "$1" ipproto udp sport "$2" blackhole; }

# write_peer NAME N OTHER-N: agent aN is on host hN, behind this router.
write_peer() {
  configure_link wall "wall$2" "192.0.$2.2/24"
  write_router "$1" <<YAML
ports:
$(port "$2")
  - {name: core, device: "net_af_packet0,iface=core$2", routers: true, addresses: [192.0.$2.1/24]}
cluster: {dead-after-ms: 5000}
$tenants
peers: [{name: other, address: 192.0.$3.1, agents: [{name: $(agent "a$3"), tenant: 1}]}]
YAML
}
write_peer r 1 2
write_peer s 2 1
firewall add 49152-49407
start systemd "$source_root/tests/e2e/service_manager.py" "$work/notify"
wait_for logged systemd listening
NOTIFY_SOCKET=$work/notify start_pair r s
ip route add 192.0.2.0/24 via 192.0.1.2
ip -n place route add 192.0.1.0/24 via 192.0.2.2
wait_for logged r-dp 'event=router_link .*state=up'

delivers() {
  listen_as h2 a2 10.77.2.1 --count 20
  send_as h1 a1 10.77.1.1 a2 --count 20 --size 700 --wait-notices 0.01
  collect a2
  is "$1" "$(report a2 .received)" 20
}
delivers "messages pass a firewall that admits only the message port"
check "the flow ports are not used" not logged r-dp 'event=flow_ports .*state=open'

firewall del 49152-49407
check "the router notices that the firewall has opened" wait_for logged r-dp 'event=flow_ports .*state=open'
stop r-cp
start_controlplane r
becomes "a new control plane learns the result" open get '.peers[0].flow_ports' peer list
check "the dataplane is replaced" ask dataplane replace
pid_of[r-dp]=$(get .dataplane.pid status)
start_in wall wire /usr/bin/python3 -uc 'import socket
link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW); link.bind(("wall1", 0x800)); print("ready")
while len(frame := link.recv(2000)) < 700: pass
print("range", frame[34] * 256)'
wait_for logged wire ready
delivers "messages pass the open firewall"
collect wire
check "they come from a flow port" logged wire 'range 49152'
is "the new dataplane has inherited the result" "$(grep -c event=flow_ports "$work/r-dp.log")" 1

firewall add 49152-49407
check "the router notices that the firewall has closed" wait_for logged r-dp 'event=flow_ports .*state=unused'
delivers "messages pass again"

ask_of s config set ports.core.routers false >"$work/out"
ask_of s config commit >"$work/out"
firewall del 49152-49407
check "source guard counts as a firewall" wait_for logged r-dp 'event=flow_ports .*state=blocked'
has_note() { ask peer list | grep 'flow ports to other are blocked'; }
check "the list of peers says so" wait_for has_note
delivers "messages pass source guard"
finish
