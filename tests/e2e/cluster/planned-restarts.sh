#!/usr/bin/env bash
# Restarts the gateways, routers and agents of ledger.sh in turn, under calls, records and jobs with backlogs. No call
# may fail, and nothing may be lost, repeated or reordered, except job attempts that the daemon's restart repeats.
#
#   ROUNDS=5 SEAL=required SLUICE_KEEP=/tmp/planned tests/e2e/cluster/planned-restarts.sh
# shellcheck source=tests/e2e/cluster/ledger.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/ledger.sh"

site_leases+=', default-s: 21'
start_ledger_site 40

# reboot ROUTER [GATEWAY [DAEMON]]: restarts everything on the router's host.
reboot() {
  local process
  [ $# -lt 3 ] || stop_cleanly "$3" || return
  ask_of "$1" node leave >out || return
  for process in "${@:2:1}" "$1-cp" "$1-dp"; do stop_cleanly "$process" || return; done
  boot "$1" || return
  [ $# -lt 2 ] || run_gateway "$2" || return
  [ $# -lt 3 ] || start_jobs "$3" "$1" || return
  wait_for site_agrees
}

is_at() { [[ $(ask_of "$2" agent list) = *"ledger/$1 "* ]]; }
# lint: allow limit: a failback is delayed by up to 45 s on purpose
await_failback() { wait_for 120 is_at "$@"; }

for ((round = 0; round < ${ROUNDS:-1}; round++)); do
  operate restart_gateway g1
  operate restart_gateway g2
  operate reboot r3
  operate restart_agent "${replicas[round % 3]}"
  operate await_failback node r2
  if has_jobs; then operate reboot r1 g1 jobs; else operate reboot r1 g1; fi
  operate reboot r2 g2
  operate restart_agent python
  operate restart_agent node
done
check_ledger
finish
