#!/usr/bin/env bash
# A drained replica is killed, and a new process takes its name before the lease expires. The new process and the
# operator are both warned: at the same router, at another one, and behind a gateway.
# shellcheck source=tests/e2e/cluster/site.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/site.sh"

site_leases='default-s: 600, restart-grace-s: 2'
start_site 2
start_site_gateway 1
start_site_gateway 2
cd "$work"

readonly warning='an earlier process or connection with its name was drained'
# reported ROUTER: prints the short name of the first agent in the problem drain_inherited.
reported() {
  get_of "$1" '.problems[] | select(.name == "drain_inherited") | .message' status | cut -d / -f 3
}
is_drained_at() { mentions status:draining ask_of "$1" agent show "$(agent "$2")"; }

site_file same 1
site_file moved 1
site_file client g1 g2
site_file witness 1 2
for name in same moved client witness; do start_replica "$name" work; done
wait_for ask_of r2 agent show "$(agent witness)"
# A router sends one list of all its drained agents, so r2 knows all of them when it has drained the last one's standby.
for name in same moved client witness; do ask_of r1 agent drain "$(agent "$name")" >out; done
wait_for is_drained_at r2 witness
for router in r1 r2; do check "an ordinary drain is no problem at $router" prints '' reported $router; done

kill9 same
start_replica same work
check "a new process at the same router is warned" wait_for logged same "$warning"
becomes "so is the operator" same reported r1
stop r1-cp
start_controlplane r1
becomes "the report survives a restart of the control plane" same reported r1
ask_of r1 agent drain --stop "$(agent same)" >out
becomes "it ends with the drain" '' reported r1

wait_for site_agrees
ask_of r1 agent drain --stop "$(agent witness)" >out
wait_for not mentions status:draining ask_of r2 agent show "$(agent witness)"
ask_of r1 agent drain "$(agent witness)" >out
wait_for is_drained_at r2 witness
kill9 moved
rm moved.agent
site_file moved 2
start_replica moved work
check "a new process at another router is warned" wait_for logged moved "$warning"
check "it is drained there" is_drained_at r2 moved
becomes "that router reports it" moved reported r2
ask_of r2 agent drain "$(agent moved)" >out
becomes "a repeated drain ends the report" '' reported r2

kill9 g1
check "a client that connects to another gateway is warned" wait_for logged client "$warning"
becomes "that gateway's router reports it" client reported r2

is "each process is warned once" "$(cat same.log moved.log client.log | grep -c "$warning")" 3
check "the process that the operator has drained is not warned" not mentions "$warning" cat witness.log
finish
