#!/usr/bin/env bash
# A bond of kernel interfaces counts the frames that overflow its ring, and a load test assigns them to the router.
unset SLUICE_WORKERS # The test fills a single ring.
# shellcheck source=tests/e2e/router.sh
. "$(dirname "$0")/../router.sh"

host h1
in_host h1 sysctl -qw net.ipv6.conf.default.disable_ipv6=1
veth - eth1 h1 wire1
configure_link h1 wire1 10.77.1.2/24
write_router r <<YAML
ports:
  - {name: p1, bond: active-backup, members: ["net_af_packet1,iface=eth1,framecnt=512"], addresses: [10.77.1.1/24]}
$tenants
YAML
start_router r
ip -n h1 neighbor replace 10.77.1.9 dev wire1 lladdr 02:00:00:00:00:09
start waiting "$sluice" --socket /run/r/api.sock loadtest run --files "$work/kit" --agents 10 --hosts 2 --sizes 128
wait_for logged waiting 'Then press Ctrl-C'

kill -STOP "${pid_of[r-dp]}"
wait_for not grep -E '^State:\s+[^T[:space:]]' "/proc/${pid_of[r-dp]}"/task/*/status
in_host h1 bash -c 'for _ in {1..612}; do echo; done >/dev/udp/10.77.1.9/9'
kill -CONT "${pid_of[r-dp]}"
becomes "the port counts the frames that found no room" 100 get '.ports[0].losses.rx_overflows' port show p1

echo 103 0 0 0 >"$work/kit/generator-totals"
stop waiting INT
check "which are distinguished from losses on the way in" logged waiting 'lost: 3 on the way in, 100 in the router$'
finish
