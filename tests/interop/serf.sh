#!/usr/bin/env bash
# Routers and stock serf agents in one cluster: join in both directions, tags, pause and refutation, kill, leave,
# partition and recovery. serf serves as the independent reference.
# shellcheck source=tests/interop/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/cluster.sh"

# Nothing repairs the loss of a leave intent: a serf agent that misses it says "failed" for good. With profile local,
# each of four members passes it on twice, and one time in thirty nobody picks the other serf agent.
times+=', retransmit-mult: 12'

place r1 1
place r2 2
place s1 11
place s2 12
write_router r1 1 'encryption: false, zone: z1, join: [10.66.0.11]'
write_router r2 2 'encryption: false, join: [10.66.0.1]'

# r1 tries to join a node that does not exist yet, and keeps trying.
start_router r1
wait_for logged r1 event=cluster_join_failed
start_serf s1 11
check "a router joins a serf agent that was started later" wait_for all_alive r1 s1
# As by default, s2 is bound to all addresses and finds its own by the default route. It then writes it in another form,
# which the routers must pass on.
ip -n s2 route add default via 10.66.0.1
all_addresses=-bind=0.0.0.0:7946
start_serf s2 12 -join=10.66.0.1 "$all_addresses"
check "a serf agent joins at a router" wait_for all_alive r1 s1 s2
start_router r2
check "a router joins at a router, and all members see each other" wait_for all_alive r1 r2 s1 s2

is "serf shows a router's tags" "$(tag_at s2 r1 zone) $(tag_at s2 r1 sluice)" "z1 1"
on_serf s1 tags -set colour=red >/dev/null
has_tag() { [ "$(tag_at "$1" s1 colour)" = red ]; }
check "routers see a changed tag of serf" wait_for has_tag r2

# A stopped process is suspected, and refutes when it continues.
for paused in s2 r2; do
  check "$paused is suspected while it is stopped" doubted r1 "$paused" kill -STOP "${pid_of[$paused]}"
  kill -CONT "${pid_of[$paused]}"
  check "$paused refutes the suspicion" wait_for all_alive r1 r2 s1 s2
done

kill9 s2
check "a killed serf agent is dead for all" wait_for agreed dead s2 r1 r2 s1
start_serf s2 12 -join=10.66.0.2 "$all_addresses"
check "all members see the restarted serf agent" wait_for all_alive r1 r2 s1 s2
kill9 r2
check "a killed router is dead for all" wait_for agreed dead r2 r1 s1 s2
start_router r2
check "all members see the restarted router" wait_for all_alive r1 r2 s1 s2

on_serf s2 leave >/dev/null
check "a serf agent that leaves is seen as left" wait_for agreed left s2 r1 r2 s1
stop s2
stop r2
check "a router that stops is seen as left, by serf too" wait_for agreed left r2 r1 s1
start_router r2
check "the router is seen alive after a restart" wait_for all_alive r1 r2 s1

move s1 west
move r2 west
check "in a partition the east side sees the other one as dead" wait_for agreed dead r2 r1
check "in a partition the other side sees the east side as dead" wait_for agreed dead r1 r2 s1
move s1 east
move r2 east
check "after the partition the cluster is complete again" wait_for all_alive r1 r2 s1

# An operator forces a failed router to leave, at a router and then at a serf agent.
kill9 r2
check "the killed router is dead for the others" wait_for agreed dead r2 r1 s1
on r1 node force-leave r2 >/dev/null
# lint: allow limit: before the routers forget the dead member
check "a forced leave reaches serf" wait_for 10 agreed left r2 r1 s1
start_router r2
check "the router is seen alive again" wait_for all_alive r1 r2 s1
kill9 r2
check "it is dead once more" wait_for agreed dead r2 r1 s1
on_serf s1 force-leave r2 >/dev/null
# lint: allow limit: before the routers forget the dead member
check "a forced leave at a serf agent reaches the routers" wait_for 10 agreed left r2 r1 s1

check "no name conflicts for serf" not grep -qi conflict "$work/s1.log" "$work/s2.log"
check "no errors in serf's logs" no_errors s1 s2
finish
