#!/usr/bin/env bash
# With default settings, a subscriber proves that it accepts joined packets, and then gets them. The proof causes no
# drops with a small MTU, or behind an interface that segments it as a physical NIC does.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root

# The publisher is on h1. The link of h3 has a small MTU, and h4 cannot send joined packets.
for n in 1 2 3 4; do
  host "h$n"
  veth - "eth$n" "h$n" eth0
  configure_link "h$n" eth0 "10.77.$n.2/24"
done
ip link set eth3 mtu 1000
ip -n h3 link set eth0 mtu 1000
in_host h4 ethtool -K eth0 tx-udp-segmentation off
write_router r <<YAML
ports:
  - {name: p1, device: "net_af_packet1,iface=eth1", addresses: [10.77.1.1/24]}
  - {name: p2, device: "net_af_packet2,iface=eth2", addresses: [10.77.2.1/24]}
  - {name: p3, device: "net_af_packet3,iface=eth3", mtu: 1000, addresses: [10.77.3.1/24]}
  - {name: p4, device: "net_af_packet4,iface=eth4", addresses: [10.77.4.1/24]}
$tenants
YAML
start_router r
python=(env PYTHONPATH="$source_root/include/sdk/python" SLUICE_AGENT_LIBRARY="$(program libsluice-agent.so.0)"
  /usr/bin/python3 -Bu)
for n in 1 2 3 4; do file_for r "agent$n" "10.77.$n.1"; done
for n in 2 3 4; do
  start_in "h$n" "subscriber$n" "${python[@]}" -c '
import sys, sluice.sync
with sluice.sync.Agent(sys.argv[1]) as agent:
    agent.serve()(lambda message: None)
    agent.want("topic=" + sys.argv[2])
    print("ready")
    agent.run()
' "$work/agent$n.agent" "h$n"
  wait_for logged "subscriber$n" ready
done

# publish N: sends 1000 records of 1 kB to the subscriber on that host, in datagrams that fit every link.
ip -n h1 link set eth0 mtu 1000
publish() {
  in_host h1 "${python[@]}" -c '
import sys, sluice.sync
with sluice.sync.Agent(sys.argv[1]) as agent:
    for _ in range(1000):
        agent.enqueue({"topic": sys.argv[2]}, bytes(1000))
    sys.exit(agent.flush(60))
' "$work/agent1.agent" "h$1"
}
packets() { cat "/sys/class/net/eth$1/statistics/$2_packets"; }
gets_joined_packets() {
  local before
  before=$(packets "$1" tx)
  publish "$1" && [ $(($(packets "$1" tx) - before)) -le 250 ]
}
# Only the proof's replies are longer than the publisher's datagrams.
start_in h4 replies tcpdump -Z root --immediate-mode -c 9 -Q in -ni eth0 udp and greater 1100
wait_for logged replies listening
proof_is_answered() { publish 4 && logged replies '9 packets captured'; }
# Stalls of a busy machine are not the subject here.
port_problems() { doctor_of r '[.problems[].name | select(test("drop|port|nic|error"))] | sort | join(" ")'; }
problems_before=$(port_problems)

check "a subscriber gets joined packets" wait_for gets_joined_packets 2
check "also with a small MTU" wait_for gets_joined_packets 3
check "a proof that is segmented on its way is answered" wait_for proof_is_answered
collect replies
check "and its sender keeps getting single datagrams" not gets_joined_packets 4
check "the router has dropped nothing" drops_are ""
check "and accounts for every message" wait_for accounted
check "the doctor has no new complaint" prints "$problems_before" port_problems
finish
