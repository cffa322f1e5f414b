#!/usr/bin/env bash
# Full queues and tables in real processes: an egress port whose other side does not read, the command ring of a stopped
# dataplane, and the route table. Each case must have a defined effect, be counted and reported, and end as soon as
# there is room again.
# shellcheck disable=SC2317  # functions are called by name
unset SLUICE_WORKERS # Each worker has its own egress queue, and all senders must fill the same one.
# shellcheck source=tests/e2e/router.sh
. "$(dirname "$0")/router.sh"

# agents_of FIRST COUNT [CAPABILITY]: lines of an agents file; every second agent has a capability of its own.
agents_of() {
  /usr/bin/python3 -c '
import sys
first, count = map(int, sys.argv[1:3])
for i in range(first, first + count):
    can = f" {sys.argv[3]}{i}" if len(sys.argv) > 3 and i % 2 == 0 else ""
    print(f"e2e/test/many{i}/1 1 10.77.1.2:{1024 + i % 60000}{can}")' "$@"
}
# heard FROM TO WHAT [OPTION...]: prints how many of ten messages from agent manyFROM to WHAT reach agent manyTO.
heard() {
  local from=$1 to=$2 what=$3
  shift 3
  : >"$work/heard.log"
  options "many$to" 10.77.1.1
  run_as h1 heard listen "${given[@]}" --no-register --local "10.77.1.2:$((1024 + to % 60000))" --count 10 --timeout 60
  wait_for logged heard listening
  options "many$from" 10.77.1.1
  wait_applied
  in_host h1 "$sluice" send "$what" "${given[@]}" --no-register --local "10.77.1.2:$((1024 + from % 60000))" \
    --count 10 --rate 1000 "$@" >"$work/out"
  collect heard
  report heard .received
}
in_table() { gets "$1" .dataplane route count; }

# Router r runs in this namespace, router s on its own host. They are connected by a memif, which accepts only as many
# frames as fit into its ring while router s does not read.
host place
place_of[s]=place
memif='net_memif0,socket=/run/trunk.sock,socket-abstract=no'
count=4000

agents=$work/agents
: >"$agents"
write_router r 'memory-mb: 384' 'routes: 131072' 'groups: 65536' <<YAML
ports:
$(port 1)
  - {name: core, device: "$memif,role=server", role: trunk, addresses: [192.0.2.1/30]}
store: {agents: 100000, base: false}
limits: {notices-per-second: 1000000}
$tenants
agents-file: $agents
peers:
  - {name: s, address: 192.0.2.2, agents: [{name: $(agent bob), tenant: 1}]}
# Otherwise messages to the stopped router would be refused, not queued.
cluster: {dead-after-ms: 0}
YAML
write_router s 'memory-mb: 384' <<YAML
ports:
$(port 2)
  - {name: core, device: "$memif,role=client", role: trunk, addresses: [192.0.2.2/30]}
$tenants
agents:
  - {name: $(agent bob), tenant: 1, endpoint: "10.77.2.2:7700"}
peers:
  - {name: r, address: 192.0.2.1}
YAML
start_pair r s
wait_for gets up '.peers[0].reachability' peer list
# Keeps the neighbour known while router s is stopped, and prevents frames of the kernel, which would be sent before
# messages.
ip neighbour replace 192.0.2.2 lladdr "$(in_host place cat /sys/class/net/sl-core/address)" dev sl-core nud permanent
sysctl -q -w net.ipv6.conf.sl-core.disable_ipv6=1

# ---- The egress queue is full.
options bob 10.77.2.1 1 s
run_as h2 bob listen "${given[@]}" --no-register --local 10.77.2.2:7700
wait_for logged bob listening
send_as h1 ann 10.77.1.1 bob --count 100 --rate 1000
wait_handled h1 10.77.1.1
wait_handled - 192.0.2.2
check "while router s reads, nothing is dropped" prints '' all_drops
buffers=$(mbufs_free)
kill -STOP "${pid_of[s-dp]}"
send_as h1 ann 10.77.1.1 bob --count $((count - 10)) --rate 4000 --class 2 --wait-notices 0.01
wait_handled h1 10.77.1.1
# This sender ends when it has a notice for each message.
send_as h1 amy 10.77.1.1 bob --count 10 --class 2 --wait-notices 60
wait_handled h1 10.77.1.1
full=$(dropped egress_full)
note "$full of $count did not fit into the ring and the queue"
check "when router s stops reading, excess messages are dropped" test "$full" -gt 0
check "the ring and the queue are filled first" test $((count - full)) -ge 512
is "they are dropped only as egress_full" "$(all_drops)" "egress_full=$full"
told=$(get '.ports[0].counters.notices' stats --port p1)
# Messages of the burst that filled the queue were already rewritten, so they cause no notice.
check "the sender gets a notice for each, except for one burst ($told)" \
  test "$told" -le "$full" -a "$told" -gt $((full - 64))
is "the notices contain the reason" "$(report amy '.notices | tostring')" '{"congested":10}'
# A message of a higher class replaces the newest message of a lower class.
send_as h1 ann 10.77.1.1 bob --count 50 --rate 1000 --class 6 --wait-notices 0.3
wait_handled h1 10.77.1.1
is "messages of a higher class are accepted" "$(report ann '.notices | length')" 0
is "they replace messages of the lower class" "$(dropped egress_full)" $((full + 50))
kill -CONT "${pid_of[s-dp]}"
sent=$((100 + count - full))
arrived() { [ "$(get_of s '.ports[0].counters.egress_frames' stats --port p2)" -ge "$sent" ]; }
check "all queued messages arrive when router s reads again" wait_for arrived
send_as h1 ann 10.77.1.1 bob --count 100 --rate 1000 --wait-notices 0.3
wait_handled h1 10.77.1.1
is "further messages are accepted" "$(report ann '.notices | length')" 0
is "no more messages were dropped" "$(all_drops)" "egress_full=$((full + 50))"
check "every message is accounted for" wait_for accounted
check "no buffer is lost" wait_for no_leak "$buffers" 2048
wait_handled - 192.0.2.2
stop bob
is "bob received every message that was not dropped" "$(report bob .received)" $((sent + 100))

# ---- The command ring is full: the dataplane is stopped during more changes than the ring holds.
before=$(get .dataplane route count)
agents_of 0 90000 >"$agents"
kill -STOP "${pid_of[r-dp]}"
# A reload that changes no port needs no answer from the dataplane.
wait_for logged r-cp event=dataplane_stalled
ask config reload >"$work/out" 2>&1 &
reloading=$!
waiting() { [ "$(get .link.commands_waiting status)" -gt 10000 ]; }
check "commands wait in the control plane while the ring is full" wait_for waiting
check "the control plane still answers" gets 90001 .registry.agents status
kill -CONT "${pid_of[r-dp]}"
wait "$reloading" || true
check "all commands take effect when the dataplane continues" wait_for in_table $((before + 90000))
is "no command was refused" "$(get .link.commands_refused status)" 0
becomes "no command is waiting any more" 0 get .link.commands_waiting status
is "messages of the first agent reach the last one" "$(heard 0 89999 "$(agent many89999)")" 10

# ---- The route table is full: it cannot hold all agents and their capabilities.
agents_of 0 90000 can/do >"$agents"
began_ms=$(now_ms)
ask config reload >"$work/out"
check "the dataplane logs that the table is full" wait_for logged r-dp 'event=table_full'
check "the control plane logs it with the remedy" wait_for logged r-cp 'event=table_full .*raise dataplane.routes'
has_refused() { [ "$(get .dataplane.tables.commands_refused status)" -gt 0 ]; }
check "refused commands are counted" wait_for has_refused
lines=$(grep -c 'event=table_full' "$work/r-dp.log")
check "the dataplane logs a refusal only once in 10 s" test "$lines" -le $((2 + ($(now_ms) - began_ms) / 10000))
: >"$work/bob.log"
options bob 10.77.2.1 1 s
run_as h2 bob listen "${given[@]}" --no-register --local 10.77.2.2:7700 --count 100 --timeout 60
wait_for logged bob listening
# The sender must be in the table; a new agent would not be.
options many0 10.77.1.1
in_host h1 "$sluice" send "$(agent bob)" "${given[@]}" --no-register --local 10.77.1.2:1024 --count 100 --rate 1000 \
  >"$work/out"
collect bob
is "messages of agents in the table are forwarded" "$(report bob .received)" 100
# Remove two thirds of the agents; the refused routes must follow automatically.
agents_of 60000 30000 can/do >"$agents"
ask config reload >"$work/out"
whole() { gets true '.dataplane == .programmed' route count; }
check "when there is room, refused routes are added automatically" wait_for whole
get . route count | tr -d '\n' | sed 's/^/# /'
echo
is "messages reach the last agent by its name" "$(heard 60000 89998 "$(agent many89998)")" 10
is "messages reach it by its capability, which was refused before" "$(heard 60000 89998 can/do89998 --capability)" 10
check "every message is accounted for" wait_for accounted
finish
