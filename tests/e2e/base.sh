#!/usr/bin/env bash
# Routes in a route image: it is built automatically, kept on disk, and given to a restarted dataplane first. Changes
# and deletions override it, a restarted control plane adopts it, and a damaged file is not used.
#
#   AGENTS=20000   number of agents in the agents-file; more than the dataplane's table holds
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"
agents=${AGENTS:-20000}

for ((i = 1; i <= agents; i++)); do
  echo "base/test/agent/$i 1 10.77.2.2:$((7000 + i % 50000))"
done >"$work/agents"
write_router r <<YAML
$two_ports
agents-file: $work/agents
store: {agents: 1000000, base-delta-max: 1000, base-interval-s: 0}
YAML
start_router r 1 2
in_use() { gets "$1" '.base.entries' status; }
check "a base segment is built and used" wait_for in_use "$agents"
few() { [ "$(get .dataplane.tables.routes status)" -lt 100 ]; }
check "the dataplane's table is nearly empty" wait_for few
becomes "no route differs" 0 get '.base.uncovered + .base.deleted' status
route_of() { get .kind route lookup "base/test/agent/$1"; }

# listen_static N: the N-th agent of the file, on host h2.
listen_static() {
  : >"$work/agent$1.log"
  options "agent$1" 10.77.2.1
  given[1]=base/test/agent/$1
  ask agent token "base/test/agent/$1" --tenant 1 >"$work/agent$1.token"
  run_as h2 "agent$1" listen "${given[@]}" --no-register --local "10.77.2.2:$((7000 + $1 % 50000))" \
    --count 100 --timeout 60
  wait_for logged "agent$1" listening
}
# reached N: 100 messages to the N-th agent arrive.
reached() {
  listen_static "$1"
  options alice 10.77.1.1
  in_host h1 "$sluice" send "base/test/agent/$1" "${given[@]}" --count 100 --rate 5000 >"$work/out"
  collect "agent$1"
  echo "received $(report "agent$1" .received)"
  [ "$(report "agent$1" .received)" = 100 ]
}
check "messages reach an agent in the base segment" reached 17

# ---- Differences.
sed -i '1,10d' "$work/agents"
echo "base/test/agent/new 1 10.77.2.2:7777" >>"$work/agents"
ask config reload >"$work/out"
is "ten deleted routes and a new one differ" "$(get '"\(.base.uncovered) \(.base.deleted)"' status)" "1 10"
gone() {
  options alice 10.77.1.1
  in_host h1 "$sluice" --json send "base/test/agent/$1" "${given[@]}" --count 5 --notify --lifetime 0.1 \
    --wait-notices 60 >"$work/sent.json"
  jq -r '.notices | add' "$work/sent.json"
  [ "$(jq -r '.notices | add' "$work/sent.json")" = 5 ]
}
check "messages do not reach a deleted agent" gone 3

# ---- The dataplane restarts.
kill9 r-dp
before=$(date +%s%N)
start_dataplane r
plug 1
plug 2
wait_ready r
note "dataplane killed: programmed again $((($(date +%s%N) - before) / 1000000)) ms after its start, synchronised in \
$(get '.link.last_sync_ns / 1000000 | floor' status) ms"
check "the dataplane got only the differences, not every route" test "$(get .link.sequence status)" -lt 500
becomes "the base segment is in use" "$agents" get .base.entries status
check "messages reach an agent in the base segment after the restart" reached 18
check "messages still do not reach a deleted agent" gone 4

# ---- The control plane restarts with fewer agents.
stop r-cp
sed -i '1,5d' "$work/agents"
start_controlplane r
check "the control plane adopts the base segment" \
  logged r-cp "event=base_adopted entries=$agents known=$((agents - 15)) uncovered=[0-9]+ deleted=15"
check "messages reach an agent in the adopted base segment" reached 19
check "messages do not reach an agent deleted in the meantime" gone 12

# ---- Power cut.
kill9 r-cp
kill9 r-dp
start_dataplane r
plug 1
plug 2
start_controlplane r
check "after a power cut the base segment is adopted" logged r-cp "event=base_adopted"
check "after a power cut messages reach an agent" reached 20
check "but not a deleted one" gone 13

# ---- A damaged file.
stop r-cp
file=$(echo /run/r/state/base/*.segment)
printf 'xxxx' | dd of="$file" bs=1 seek=$((4096 * 5 + 77)) conv=notrunc 2>"$work/out"
start_controlplane r
check "a damaged base segment is not used" logged r-cp 'event=base_unusable error=.*segment.*remedy='
check "another one is built" wait_for in_use "$((agents - 14))"
check "messages reach an agent again" reached 21
two_files() { [ "$(find /run/r/state/base -type f | wc -l)" = 2 ]; }
check "only the files of the new one are left" wait_for two_files
check "every message is accounted for" wait_for accounted
finish
