#!/usr/bin/env bash
# Kills the daemon, the workers, the router and the database in a random order, while jobs are submitted.
#
#   SEED=7 COUNT=100000 PAUSE=0 scripts/test --quick jobs-crashes jobs-crashes-postgres
# shellcheck source=tests/e2e/jobs/faults.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/faults.sh"

start_engine
for name in w1 w2; do start_worker $name work; done
start_submitter "${COUNT:-1000}" "${PAUSE:-0.2}"

revive() {
  case $1 in
    r-dp) start_dataplane r ;;
    r-cp) start_controlplane r ;;
    postgres) start_postgres ;;
    j) launch_jobs j ;;
    *) wait_ready r && start_worker "$1" work ;;
  esac
}
processes=(r-dp r-cp j w1 w2)
[ "$engine" = sqlite ] || processes+=(postgres)
RANDOM=${SEED:-1}
# Each round kills every process once by itself, and all of them together.
until logged submitter enough || ! alive submitter; do
  left=("${processes[@]}" "${processes[*]}")
  while [ ${#left[@]} -gt 0 ]; do
    rest_ms $((1000 + RANDOM % 3000))
    pick=$((RANDOM % ${#left[@]}))
    note "killing ${left[pick]}"
    for name in ${left[pick]}; do
      alive "$name" || bail "$name has died"
      kill9 "$name"
    done
    rest_ms $((RANDOM % 1000))
    for name in ${left[pick]}; do revive "$name"; done
    left=("${left[@]:0:pick}" "${left[@]:pick+1}")
  done
done
verify_submitter
finish
