#!/usr/bin/env bash
# Agents and gateway clients must leave a router that is isolated or cannot reach them. A starting router is not ready
# before it knows the cluster's agents, and the last survivor keeps serving.
# shellcheck source=tests/e2e/cluster/site.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/site.sh"

site_leases+=', default-s: 900' # No agent may depend on its next heartbeat.
site_cluster="dead-after-ms: ${DEAD_AFTER_MS:-3000}"
start_site 3
for n in 1 2; do start_site_gateway $n; done
cd "$work"
state_of() { get_of "r$1" .cluster.out_of_service status; }
answers() { prints "$1" "$sluice" ask "@$1" --file "${2:-far}.agent" --data x --timeout 60; }
has_standby() { [[ $(ask_of "r$1" agent list) = *"/$2/1 "*standby* ]]; }
unplug() { began_us=${EPOCHREALTIME/[.,]/} && ip -n switch link set dev "$1" down; }
note_time() { note "$(((${EPOCHREALTIME/[.,]/} - began_us) / 1000)) ms after the fault"; }

site_file far 3
site_file lone 1
site_file near 1
site_file direct 1 2
site_file client g1 g2
site_file late g1 g2
site_file idle 1 2
for name in lone direct client; do start_replica $name $name; done
wait_for has_standby 2 direct

unplug core1
check "without a trunk, agents and clients move" wait_for prints 'client direct' agents_at 2
for name in direct client; do check "'$name' answers again" answers $name; done
note_time
is "the router says why" "$(state_of 1)" isolated
check "its gateway fails the health check" wait_for not is_healthy g1
check "it serves agents that have no other router" answers lone near
start_replica late late
check "a new client avoids it" answers late
ip -n switch link set dev core1 up
check "with its trunk, it returns to service" wait_for is_healthy g1
wait_for site_agrees

start_replica idle idle
wait_for has_standby 2 idle
unplug lan1
check "an idle agent leaves a router that cannot reach it" wait_for answers idle
note_time
ip -n switch link set dev lan1 up

# lint: allow limit: a failback is delayed by up to 45 s on purpose
check "the clients return to their first gateway" wait_for 120 prints 'client late lone' agents_at 1
kill9 r1-dp && kill9 r1-cp
check "they leave it when its router dies" wait_for prints 'client direct idle late' agents_at 2

in_host switch nft 'add table bridge f; add chain bridge f c { type filter hook forward priority 0; }'
in_host switch nft 'add rule bridge f c tcp dport 7601 tcp flags syn drop'
start_dataplane r1
start_in at1 r1-cp "$controlplane" --config r1.yaml
wait_for prints ready get_of r1 .link.state status
is "a router that lacks the others' agents is out of service" "$(state_of 1)" synchronising
in_host switch nft delete table bridge f
check "it becomes ready when it has them" wait_ready r1
check "and reaches them" answers direct near

for n in 1 3; do kill9 r$n-dp && kill9 r$n-cp; done
ip -n switch link set dev core2 down
wait_for prints 2 get_of r2 '.cluster.unreachable | length' status
check "the last survivor stays in service" prints '' state_of 2
check "so does its gateway" wait_for is_healthy g2

kill -STOP "${pid_of[r2-dp]}"
stop late # This gives the dataplane something to read.
check "a gateway notices that its dataplane hangs" wait_for not is_healthy g2
kill -CONT "${pid_of[r2-dp]}"
check "and that it has recovered" wait_for is_healthy g2
finish
