#!/usr/bin/env bash
# A load test from simulated virtual functions: it waits for their links, and names each place that loses 2 %.
# With SLUICE_PKTGEN=PROGRAM, a real Pktgen is the generator.
# shellcheck disable=SC2119,SC2120,SC2317  # functions are called by name
unset SLUICE_WORKERS # The preloaded library replaces that of the simulated server.
# shellcheck source=tests/e2e/router.sh
. "$(dirname "$0")/../router.sh"

mkdir /run/bench
nics=$build/tests/support/libbench_nics.so
[ -f "$nics" ] || bail "$nics is missing"
write_router r <<YAML
ports:
  - {name: in, device: "net_vhost0,iface=/run/bench/0.sock", addresses: [10.78.1.1/24]}
  - {name: out, device: "net_vhost1,iface=/run/bench/1.sock", addresses: [10.78.2.1/24]}
$tenants
YAML
LD_PRELOAD=$nics start_dataplane r
start_controlplane r

# A trial has too few messages to fill a queue, so a busy machine does not change the verdict.
run() {
  LD_PRELOAD=$nics ask --json loadtest run --in 0000:b1:00.0 --out 0000:b1:00.1 --agents 100 --hosts 10 --sizes 128 \
    --rate 500 --seconds 0.5 --page "$work/page.html" ${SLUICE_PKTGEN:+--pktgen "$SLUICE_PKTGEN"} "$@" \
    >"$work/result.json"
}
# Prints the places that have lost messages, if they add up to the trial's loss.
places() {
  report result '.latencies[0] | select(.sent - .received == ([.lost[]] | add))
    | "[\([.lost | to_entries[] | select(.value > 0).key] | join(" "))]"'
}

touch /run/bench/down
[ -n "${SLUICE_PKTGEN:-}" ] || touch /run/bench/fails-once
run 2>"$work/slow.log" &
pid_of[slow]=$!
check "the generator waits for its link" wait_for logged slow 'waiting for the link of 0000:b1:00.0'
rm /run/bench/down
collect slow
is "and then loses nothing" "$exit_status $(places)" "0 []"

# loses FAULT PLACE [OPTION...]
loses() {
  local name="$1${3:+ with $3}"
  touch "/run/bench/$1"
  check "$name: the test runs" run "${@:3}"
  rm "/run/bench/$1"
  note "$(report result '.latencies[0] | {sent, received, lost} | tojson')"
  is "$name: every lost message is located" "$(places)" "[$2]"
  is "$name: the verdict names the place" "$(report result '.verdict | sub("[,.].*"; "")')" \
    "The limit was the ${2/_/ }"
}
loses generator-nic generator
loses router-cable way_in
loses router-nic router
loses generator-cable way_out
loses router-unsent router
if [ -z "${SLUICE_PKTGEN:-}" ]; then
  loses generator-unsent generator # Pktgen would reuse the frames that this fault spoils.
  loses router-cable way_in --replies
fi

# ---- A generator that cannot read the router's counters, as on another machine.
start waiting "$sluice" --socket /run/r/api.sock loadtest run --files "$work/kit" --agents 100 --hosts 20 --sizes 128
wait_for logged waiting 'Then press Ctrl-C'
# Keep 250 messages, so that the warm-up cannot fill a queue either.
truncate -s $((24 + 250 * (16 + 128))) "$work/kit/1.pcap"
touch /run/bench/generator-cable
LD_PRELOAD=$nics "$(program sluice-loadtest)" "$work/kit/1.pcap" --in 0000:b1:00.0 --out 0000:b1:00.1 \
  --huge-pages --rate 500 --seconds 0.5 >"$work/remote.log"
check "a remote generator does not blame the router" logged remote '^The limit was either the router or the network'
(cd "$work/kit" && sed -n 's/.*Ctrl-C: //p' "$work/remote.log" | sh)
stop waiting INT
note "$(grep -A1 'reached the router' "$work/waiting.log")"
check "the router locates the losses with its totals" logged waiting 'messages were lost: [0-9]+ on the way out$'
finish
