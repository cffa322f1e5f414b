#!/usr/bin/env bash
# From `sluice setup` to a load test of all workers, without manual sizing. To try another number of workers:
# SLUICE_LOADED=64 bash tests/e2e/server/load-shares.sh
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root tun

workers=${SLUICE_LOADED:-8}
simulate_cores 96 1
for folder in /var/lib /var/log; do mount -t tmpfs tmpfs "$folder"; done
ln -s /var/log/sluice-{dataplane,controlplane}.log "$work/"
ask_of() { "$sluice" --config "$work/sluice.yaml" "${@:2}"; }
run() { ask loadtest run --hosts 8 --sizes 128 --page "$work/page.html" "$@"; }
result() { query "$1" "$work/result.json"; }

check "setup starts $workers workers" ask setup --workers "2-$((workers + 1))" \
  --port "in=net_vhost0,iface=$work/in.sock,10.0.1.1/24" --port "out=net_vhost1,iface=$work/out.sock,10.0.2.1/24"
run --json --rate 2k --seconds $(((workers + 7) / 8)) >"$work/result.json" 2>"$work/run.log"
echo "# range, in % of an even share: $(result "[.workers[].share * $workers * 100 | round] | min, max" | xargs)"
is "every worker has a fair share" "$(result '"\(.workers | length) \(.workers_even)"')" "$workers true"
is "each sender's messages stay in order" "$(result '.latencies[0].classes[0].reordered')" 0
is "the statistics show every worker, although the port has one queue" \
  "$(ask stats --queues --port in | awk 'NF > 8 && $5 + 0 > 0' | wc -l)" "$workers"

run --rate 1k --seconds 0.1 --senders 1 >"$work/one.log" 2>&1
check "a single sender causes a warning" logged one "Warning: .* 0 to ${workers}00 % of an even share.*--senders"
is "adaptive idling causes exactly one" "$(grep -c 'idle: adaptive' "$work/one.log")" 1

ask loadtest agents --output "$work/agents" >"$work/files.log"
check "files for other generators have as many senders" test "$(wc -l <"$work/agents")" = $((1024 + 128 * workers))

ask loadtest agents --senders 1 --output "$work/agents" >>"$work/files.log"
echo "agents-file: $work/agents" >>"$work/sluice.yaml"
{
  ask config reload
  ask loadtest pcap --senders 1 --output "$work/one.pcap"
  ask loadtest pcap --output "$work/default.pcap"
} >>"$work/files.log" 2>&1
check "a capture fits a loaded list with one sender" cmp "$work/one.pcap" "$work/default.pcap"
check "and a warning says how to load every worker" logged files 'too few senders'
check "the router stops" ask setup --undo
finish
