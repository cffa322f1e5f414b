#!/usr/bin/env bash
# A load test on one machine: files that fit the running router, the generator on vhost ports, and faults on purpose.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"
generator=$(program sluice-loadtest)

write_router r <<YAML
ports:
  - {name: in, device: "net_vhost0,iface=$work/in.sock", addresses: [10.78.1.1/24]}
  - {name: out, device: "net_vhost1,iface=$work/out.sock", addresses: [10.78.2.1/24]}
$tenants
agents-file: $work/agents
YAML
touch "$work/agents"
start_router r

ask loadtest agents --agents 500 --output "$work/agents" >"$work/out"
ask loadtest pcap --agents 500 --output "$work/good.pcap" >"$work/out"
check "the agents are loaded" ask config reload
check "the router has them" gets $((500 + load_senders)) '.registry.agents' status

# generate CAPTURE [options]: one second of messages; the result is in $work/result.json.
generate() {
  "$generator" "$@" --in "net_virtio_user0,path=$work/in.sock" --out "net_virtio_user1,path=$work/out.sock" \
    --core "$core" --router "${pid_of[r-dp]}" --rate 2000 --seconds 1 --classes 2,5 \
    --json "$work/result.json" --page "$work/result.html"
}
result() { jq -r ".latencies[0] | $1" "$work/result.json"; }
check "the generator runs" generate "$work/good.pcap"
is "every message came back" "$(result '"\(.sent) \(.received)"')" "2000 2000"
is "in both classes" "$(result '[.classes[] | "\(.class)=\(.received)"] | join(" ")')" "2=1000 5=1000"
is "disturbed messages are known" "$(result '[.classes[] | .undisturbed <= .received] | all')" true
check "the page has a plot" grep -q 'Latency.*<svg.*</svg>' "$work/result.html"

ask loadtest agents --agents 500 --capabilities 20 --output "$work/agents" >"$work/out"
ask loadtest pcap --agents 500 --capabilities 20 --output "$work/any.pcap" >"$work/out"
check "the agents have capabilities" ask config reload
check "the generator answers as the agents" generate "$work/any.pcap" --replies --agents "$work/agents"
is "every reply came back" "$(result '"\(.sent) \(.received)"')" "2000 2000"
is "requests and replies have latencies of their own" \
  "$(result '[.classes[] | select(.latency_ns.p50 > 0) | "\(.kind)-\(.class)"] | join(" ")')" \
  "capability-2 capability-5 reply-2 reply-5"

ask loadtest pcap --agents 500 --fault hop-limit --fault source --count 3000 --output "$work/bad.pcap" >"$work/out"
check "the command names the reasons" grep -q "1,000 with fault hop-limit; 'sluice drops' shows hop_limit" "$work/out"
generate "$work/bad.pcap" >"$work/out" || true
is "a third of the messages has no fault" "$(result '.received * 3 / .sent | round')" 1
check "the drop reasons are those that the command named" test "$(dropped hop_limit)" -gt 500 -a \
  "$(dropped source_denied)" -gt 500

check "every message is accounted for" wait_for accounted
finish
