#!/usr/bin/env bash
# An encrypted eager call to a replica that was just killed succeeds at another replica, because the router passes the
# ICMP error on: at one router, across two, over IPv6, on local ports, and through a gateway by WebSocket and HTTP. The
# router also passes on the error for a small plaintext request, which is addressed to the capability.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../cluster.sh"
needs root
# shellcheck source=tests/e2e/gateway/gateway.sh
. "$(dirname "$0")/../gateway/gateway.sh"
# shellcheck source=tests/e2e/services/calls.sh
. "$(dirname "$0")/calls.sh"
# shellcheck source=tests/e2e/services/closed_ports.sh
. "$(dirname "$0")/closed_ports.sh"
program=(/usr/bin/python3 "$source_root/tests/e2e/services/killed_replica.py")
tenants=${tenants/name: one,/name: one, seal: required,}
more_ports=$gateway_ports

side_by_side
start_cluster 'r s' 'role: trunk' 'leases: {default-s: 600, restart-grace-s: 1}'
check "the routers find each other" wait_for agrees r

# survives CAPABILITY CALLER-HOST CALLER-ROUTER CALLER-PORT REPLICA-HOST REPLICA-ROUTER [KIND OF CALL [TENANT]]
# CALLER-PORT is the router and the port at which the caller is attached, as in r/p1.
survives() {
  local replica tenant=${8:-1}
  ask pass create "e2e/$1/caller" --tenant "$tenant" --router "$3" --file "$work/$1-caller.agent" >"$work/out"
  ask pass create "e2e/$1/replica" --tenant "$tenant" --offer "$1" --router "$6" --file "$work/$1.agent" >"$work/out"
  for replica in a b; do start_in "$5" "$1-$replica" "${program[@]}" serve "$work/$1.agent" "$1"; done
  wait_for gets 2 '.members | length' agent resolve "$1"
  watch_for_notice "${4%/*}" "${4#*/}"
  is "$1: no call fails" \
    "$(in_host "$2" "${program[@]}" "${7:-eager}" "$work/$1-caller.agent" "$1" "${pid_of[$1-a]}" "$6")" 0
  notice_arrives "$1: the caller gets a notice"
  collect "$1-a"
}
start_gateway g 8080 plain
survives http "$(gateway_place g)" "${url_of[g]}" r/gateway - /run/r/local/local http
survives plaintext h1 10.77.1.1 r/p1 h2 10.77.2.1 repeatable 2
export SLUICE_REROUTE_EAGER=1
PAUSE=${pid_of[r-cp]} survives far-local h2 10.77.2.1 s/p2 - /run/r/local/local
PAUSE=${pid_of[r-cp]} survives near h1 10.77.1.1 r/p1 h1 10.77.1.1
survives far h1 10.77.1.1 r/p1 h2 '[fd77:2::1]'
survives local - /run/r/local/local r/local - /run/r/local/local
survives client "$(gateway_place g)" "${url_of[g]}" r/gateway - /run/r/local/local
finish
