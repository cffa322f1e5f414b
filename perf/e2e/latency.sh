#!/usr/bin/env bash
# Measures the time that messages take from the generator through a router and back, over two vhost ports: at 10, 50 and
# 90 % of the highest rate without loss. The generator has the first core, the router's worker the last one. Latencies
# are also given without the messages that were on the way while either of them had lost its core: these show the
# router's own share on a machine with other work. Prints TAP and, for each round, one JSON object.
#
#   AGENTS=10000   routes   SECONDS_EACH=1   duration of a trial   ROUNDS=3   searches
#   NICE=0         priority of generator and router, as for nice
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../../tests/e2e/router.sh"
# shellcheck source=perf/support/release_build.sh
. "$source_root/perf/support/release_build.sh"
agents=${AGENTS:-10000} seconds=${SECONDS_EACH:-1} rounds=${ROUNDS:-3}
generator=$(program sluice-loadtest)
first_core=$(taskset -cp $$ | sed 's/.*: //; s/[,-].*//')
renice -n "${NICE:-0}" -p $$ >/dev/null

write_router r 'idle: poll' 'routes: 131072' 'memory-mb: 512' 'mbufs: 32768' <<YAML
ports:
  - {name: in, device: "net_vhost0,iface=$work/in.sock", addresses: [10.78.1.1/24]}
  - {name: out, device: "net_vhost1,iface=$work/out.sock", addresses: [10.78.2.1/24]}
$tenants
agents-file: $work/agents
YAML
touch "$work/agents"
start_router r
ask loadtest agents --agents "$agents" --output "$work/agents" >"$work/out"
ask loadtest pcap --agents "$agents" --output "$work/messages.pcap" >"$work/out"
check "the agents are loaded" ask config reload

for ((round = 1; round <= rounds; ++round)); do
  check "round $round" "$generator" "$work/messages.pcap" --in "net_virtio_user0,path=$work/in.sock" \
    --out "net_virtio_user1,path=$work/out.sock" --core "$first_core" --seconds "$seconds" \
    --router "${pid_of[r-dp]}" --json "$work/result.json"
  jq -c '{rates: [.rates[] | {(.name): .rate}] | add, latencies: [.latencies[] | {rate, sent, received, lost_core,
    latency_ns: .classes[0].latency_ns, undisturbed: .classes[0].undisturbed,
    undisturbed_latency_ns: .classes[0].undisturbed_latency_ns}]}' "$work/result.json"
done
finish
