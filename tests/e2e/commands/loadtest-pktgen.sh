#!/usr/bin/env bash
# The kit for Pktgen, with a script in Pktgen's place: how it is found, what the result says, and all ways to end.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
kit=$source_root/perf/pktgen/pktgen
stand_in=$work/source/Builddir/app/pktgen
install -D "$source_root/tests/e2e/commands/pktgen-stand-in.lua" "$stand_in"
export PKTGEN=$work/source SLUICE_BUILD=$build CORES=$core RESULT=$work/search.json
export DEVICES="net_null0 net_null1" FIRST_PPS=400e6 TRIAL=0.05 CONFIRM=0.05 PRECISION=0.5 TRIES=1

write_router r <<YAML
ports:
  - {name: in, device: "net_vhost0,iface=$work/in.sock", addresses: [10.78.1.1/24]}
  - {name: out, device: "net_vhost1,iface=$work/out.sock", addresses: [10.78.2.1/24]}
$tenants
YAML
start_router r
ask loadtest pcap --size 200 --count 100 --output "$work/messages.pcap" >"$work/out"
search() { "$kit" search "$work/messages.pcap" "$@"; }

is "Pktgen is found where it builds itself" "$("$kit" which) $(PKTGEN=$PKTGEN/Builddir "$kit" which)" \
  "$stand_in $stand_in"
STAND_IN=slow start slow search --title Mine
collect slow
is "a search with a slow Pktgen ends well" "$exit_status" 0
check "it shows its trials to people" logged slow '^200 bytes, 400.00 M/s for 0.05 s: failed: '
check "and does not blame the router" logged slow '^The limit was .*, not the router'
is "what was not sent is not lost" "$(query 'select(.trial == "first") | "\(.sent) \(.received)"' "$RESULT")" \
  "1000 1000"
is "the size is that of the capture" "$(query 'select(.result) | .frame' "$RESULT" | xargs)" "200 200"
check "there is a page, and options come after settings" grep -q '<h1>Mine</h1>.*Pktgen 0.0' "$work/search.html"
DEVICES="0000:03:00.1 03:00.0" check "cards may have any order" search --rate 1k --json "$work/cards.json"
is "and have their speed" "$(query '.about[] | select(.label == "link").text' "$work/cards.json")" "25 Gbit/s"
STAND_IN=lossy search --rate 4k >"$work/lossy.log" 2>&1
is "the inflated counters of release 24.10 hide no loss" "$(query 'select(.trial == "fixed").received' "$RESULT")" 100
STAND_IN=totals check "release 26.02 is accepted" search --rate 3k
is "and its totals do not count ARP as messages" \
  "$(query 'select(.trial == "fixed") | "\(.sent) \(.received)"' "$RESULT")" "150 100"
STAND_IN=vf DEVICES="03:00.0 03:00.1" check "Pktgen works on virtual functions with slow links" search --rate 1k
STAND_IN=announced check "Pktgen survives a router at its default destination" search --rate 1k
check "Pktgen runs overload trials" search --most 10k --overload --json "$work/more.json"
is "which have totals, but no classes" \
  "$(query '[.overload[] | "\(.factor):\(.trial.received > 0):\(.classes | length)"] | join(" ")' "$work/more.json")" \
  "1.5:true:0 3:true:0"

# ---- From the router's command.
run() { ask loadtest run --pktgen "$stand_in" --rate 1k --seconds 0.05 --sizes 200 --page "$work/page.html" "$@"; }
check "the command sends with Pktgen, to each agent" grep -q 'receivers: 5000$' <<<"$(run --agents 5000 2>&1)"
check "or says at the top that it does not" grep -qE 'Warning: as few as [0-9,]+ of the 5,000 agents' \
  <<<"$(run --agents 5000 --pick zipf:1 2>&1)"

# ---- Other ends.
DEVICES='' check "missing devices are named" refused 'DEVICES must name two' search
STAND_IN=plain check "so is a Pktgen without Lua" refused 'not a Pktgen-DPDK with Lua' search
STAND_IN=panics check "and its reason not to start" refused 'did not start; it said: !PANIC!: Cannot set MTU$' search
STAND_IN=ends check "and its end" refused 'Pktgen has exited' search
demo_without_router() (
  sluice-dataplane() { echo "no memory"; }
  export -f sluice-dataplane
  timeout 60 "$kit" demo
)
check "the demo ends with the log of a router that does not start" refused '^no memory' demo_without_router
runs() { grep -qsa "^lua5.4.$stand_in" /proc/[0-9]*/cmdline; }
for signal in TERM KILL; do
  STAND_IN=slow start "$signal" "$kit" search "$work/messages.pcap" --rate 1k --seconds 600
  wait_for logged "$signal" 'waiting for the first messages'
  check "Pktgen runs" runs
  stop "$signal" "$signal" 2>/dev/null
  check "and ends with a search that gets SIG$signal" wait_for not runs
done

# ---- A server whose NIC is on the second NUMA node.
simulate_cores 32 2
simulate_nic 0000:b1:00.0 vfio-pci 1
export DEVICES="0000:b1:00.0 0000:b1:00.1" CORES="16 18-20,23" STAND_IN_CORES=$work/cores FIRST_PPS=
cores_of() { "$@" >"$work/cores.log" 2>&1 && cat "$work/cores"; }
prompt() {
  /usr/bin/python3 -c 'import pty, sys; pty.spawn(sys.argv[1:])' "$kit" start "$work/messages.pcap" </dev/null
}
threads=0@16,1@18,2@19,3@20,4@23
is "each port gets its own cores" "$(cores_of search)" "$threads [1-2].0 [3-4].1"
is "and the search begins at the line rate" "$(query 'select(.trial == "first").mpps' "$RESULT")" 13.951
is "an old Pktgen shares its cores" "$(STAND_IN=old cores_of prompt)" "$threads [1-4:1-4].0 [1-4:1-4].1"
is "the kit chooses cores near the NIC" "$(CORES='' cores_of prompt)" "0@16,1@17,2@18 1.0 2.1"
is "and so does the command" "$(cores_of run --in b1:00.0 --out b1:00.1)" "0@29,1@30,2@31 1.0 2.1"
CORES="1 5-3" check "an invalid list of cores is rejected" refused 'CORES must be' search
finish
