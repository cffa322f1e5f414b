#!/usr/bin/env bash
# Jobs of a TypeScript worker that shuts down, loses its gateway, or blocks its event loop.
# shellcheck source=tests/e2e/gateway/clients.sh
. "$(dirname "$0")/../gateway/clients.sh"
# shellcheck source=tests/e2e/jobs/faults.sh
. "$source_root/tests/e2e/jobs/faults.sh"

start_engine
start_gateway g 8443 plain 'limits: {drain-s: 2}'
cp "$source_root/tests/e2e/jobs/worker.mjs" "$work"
start_node() {
  start "$1" env SLUICE_ROUTERS="${url_of[g]}" SLUICE_PASS="$(make_pass node --offer work)" node "$work/worker.mjs" work
}

start_node old
id=$(job submit @work --data deployment --attempts 1)
wait_for logged old 'saved deployment'
stop old
start_node new
is "the worker's shutdown uses no attempt" "$(result_of "$id")" 'attempt 1'

id=$(job submit @work --data maintenance --attempts 1)
wait_for logged new 'saved maintenance'
stop g
run_gateway g
is "the gateway's shutdown uses no attempt" "$(result_of "$id")" 'attempt 1'

id=$(job submit @work --data block)
is "a blocked event loop causes a second attempt, whose result counts" "$(job result "$id" --timeout 120)" 'attempt 2'
finish
