#!/usr/bin/env bash
# Records reach a subscriber whose path silently drops joined packets, from the start or only later. A port splits the
# packets that Linux merges with rx-gro-list, whether their sender has completed the checksums or not.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root

# The publisher is on h1. The subscriber on h3 uses IPv6, so the publisher's MTU leaves room for the longer header.
for n in 1 2 3; do
  host "h$n"
  veth - "eth$n" "h$n" eth0
done
configure_link h1 eth0 10.77.1.2/24
configure_link h2 eth0 10.77.2.2/24
configure_link h3 eth0 fd77:3::2/64
ip -n h1 link set eth0 mtu 1400
write_router r <<YAML
ports:
  - {name: p1, device: "net_af_packet1,iface=eth1", addresses: [10.77.1.1/24]}
  - {name: p2, device: "net_af_packet2,iface=eth2", addresses: [10.77.2.1/24]}
  - {name: p3, device: "net_af_packet3,iface=eth3", addresses: ["fd77:3::1/64"]}
$tenants
YAML
start_router r
python=(env PYTHONPATH="$source_root/include/sdk/python" SLUICE_AGENT_LIBRARY="$(program libsluice-agent.so.0)"
  /usr/bin/python3 -Bu)
file_for r agent1 10.77.1.1
file_for r agent2 10.77.2.1
file_for r agent3 fd77:3::1
for n in 2 3; do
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

# publish HOST [COMMAND...]: sends two series of records to that subscriber, and runs the command between them. If the
# router goes on joining on a path that drops, the second series takes several minutes.
publish() {
  in_host h1 "${python[@]}" -c '
import subprocess, sys, sluice.sync
with sluice.sync.Agent(sys.argv[1]) as agent:
    for count, command in (5000, sys.argv[3:]), (20000, None):
        for _ in range(count):
            agent.enqueue({"topic": sys.argv[2]}, bytes(1000))
        assert agent.flush(60) == 0
        if command:
            subprocess.run(command, check=True)
' "$work/agent1.agent" "$@"
}
drop_long='add table inet f; add chain inet f i { type filter hook prerouting priority 0; }
  add rule inet f i meta length > 1500 counter drop'
has_dropped() { in_host "$1" nft list ruleset | grep 'packets [1-9]'; }

in_host h2 nft "$drop_long"
check "records pass a path that drops joined packets" publish h2
check "and the path has dropped some" has_dropped h2
check "records pass a path that begins to drop them" publish h3 ip netns exec h3 nft "$drop_long"
check "and that path has dropped some too" has_dropped h3

in_host h2 nft delete table inet f
in_host h1 ethtool -K eth0 tso off tx-udp-segmentation off
ethtool -K eth1 gro on rx-gro-list on
for checksums in on off; do
  in_host h1 ethtool -K eth0 tx-checksum-ip-generic "$checksums"
  start "merged-$checksums" tcpdump -Z root --immediate-mode -c 1 -Q in -ni eth1 udp and greater 2000
  wait_for logged "merged-$checksums" listening
  check "records pass rx-gro-list, with checksum offload $checksums" publish h2
  check "and Linux has merged some" wait_for logged "merged-$checksums" '1 packet captured'
  collect "merged-$checksums"
done
checksum_errors() { in_host h2 nstat -asz UdpInCsumErrors | awk '/^Udp/ {print $2}'; }
check "the router has forwarded no wrong checksum" prints 0 checksum_errors
check "and has dropped nothing" drops_are ""
finish
