#!/usr/bin/env bash
# Programs with the library keep their leases with short heartbeats: over IPv4, IPv6 and the local port, through a crash
# of the control plane and a reload, and while the router drops most of them. On a port without source guard they sign.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"

lease=3
configure() {
  write_router r <<YAML
ports:
$(port 1)
$(port 2 'source-guard: false')
  - {name: local, device: local, addresses: [169.254.1.1/29]}
$tenants
leases: {default-s: $lease, min-s: 1, grace-s: 3}
metrics: {listen: "127.0.0.1:9464"}
${1:-}
YAML
}
names='[.agents[].name | split("/")[2]] | sort | join(" ")'
beat() { wait_for total_reaches heartbeat_accepted $(($(metric_total heartbeat_accepted) + $1)); }
start_agent() { # HOST SHORT ROUTER
  ask agent token "$(agent "$2")" --tenant 1 --router "$3" --file "$work/$2.agent" >"$work/out"
  start_in "$1" "$2" "$sluice" answer echo --file "$work/$2.agent"
}

configure
start_router r 1 2
start_agent h1 four 10.77.1.1
start_agent h1 six fd77:1::1
start_agent - near /run/r/local/local
wait_for gets 3 '.members | length' agent resolve echo
signed=$(metric_total request_accepted)
check "the agents send short heartbeats" beat 9
check "and hardly any other" not total_reaches request_accepted $((signed + 3))

ask agent delete "$(agent six)" >"$work/out"
check "an agent that the router has forgotten registers again" wait_for gets 'four near six' "$names" agent list

answered=$(counted answered)
kill9 r-cp
start_controlplane r
check "short heartbeats go on after a crash of the control plane" beat 9
check "with the tickets from before" not total_reaches request_accepted 3
is "no agent was lost by it" "$(metric_total lease_registrations) $(metric_total lease_expirations)" '0 0'
check "they count as answered" [ "$(counted answered)" -gt "$answered" ]

# ---- New settings.
signed=$(metric_total request_accepted)
configure 'hold: {time-ms: 77}'
ask config reload >"$work/out"
beat 9
check "tickets outlast a reload" not total_reaches request_accepted $((signed + 3))
lease=4
configure
ask config reload >"$work/out"
check "a new lease reaches the agents" wait_for gets 4 .lease_s agent show "$(agent four)"

# ---- Overload.
configure 'limits: {heartbeats-per-second: 1}'
ask config reload >"$work/out"
renewed() { total_reaches lease_renewals $(($(metric_total heartbeat_accepted) + $1)); }
signed=$(($(metric_total lease_renewals) - $(metric_total heartbeat_accepted)))
start_agent h2 open 10.77.2.1
check "without source guard, renewals are signed" wait_for renewed $((signed + 6))
kill9 open
check "a dead agent is noticed during overload" wait_for gets 'four near six' "$names" agent list
check "heartbeats were dropped meanwhile" [ "$(dropped punt_limited)" -gt 0 ]
is "no other lease has ended" "$(metric_total lease_expirations)" 1
check "the status tells of the overload" wait_for gets true 'any(.problems[]; .check == "overload")' status
check "every message is accounted for" wait_for accounted
finish
