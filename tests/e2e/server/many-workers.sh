#!/usr/bin/env bash
# A router with 16 workers has TAP ports and applies its rate limits as a whole. LLDP crosses its VLAN port untagged.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"

simulate_cores 32 1
write_router r "workers: [$(seq -s, 1 16)]" 'mbufs: 80000' 'memory-mb: 400' <<YAML
ports:
$(port 1)
$(port 2 'vlan: 100')
  - {name: shared, device: "net_memif0,queues=2,role=server"}
$tenants
limits: {notices-per-second: 2000}
agents: [{name: $(agent stranger), tenant: 2, endpoint: "10.77.1.2:9000"}]
YAML
start_router r 1 2
is "memif keeps to the queues of its peer" "$(get '.ports[0] | "\(.rx_queues) \(.tx_queues)"' port show shared)" '2 2'

send_as h1 alice 10.77.1.1 stranger --count 100 --notify --wait-notices 0.01
becomes "one sender gets half of the router's burst of notices" 100 counted notices

lldp='import socket, sys
link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW); link.bind((sys.argv[1], 3))
frame = bytes.fromhex("0180c200000e 020000000099 88cc") + bytes(46)
if sys.argv[2] == "send": sys.exit(link.send(frame) != len(frame))
link.setsockopt(263, 8, 1); print("ready")  # PACKET_AUXDATA reports a VLAN tag
while (got := link.recvmsg(2000, 100))[0] != frame: pass
print("tagged" if got[1][0][2][0] & 16 else "untagged")'
# crosses FROM-HOST INTERFACE TO-HOST INTERFACE
crosses() {
  start_in "$3" "$4" /usr/bin/python3 -uc "$lldp" "$4" receive
  wait_for logged "$4" ready
  in_host "$1" /usr/bin/python3 -c "$lldp" "$2" send
  collect "$4"
  check "LLDP from $2 reaches $4 without a tag" logged "$4" untagged
}
crosses h2 wire2 - sl-p2
crosses - sl-p2 h2 wire2
finish
