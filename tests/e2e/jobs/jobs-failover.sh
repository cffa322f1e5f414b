#!/usr/bin/env bash
# Three routers share a PostgreSQL database. A standby takes over when the active daemon's host is cut off, when its
# router leaves, and when it stops. DELAY_MS slows down the trunk of the worker's router.
export ENGINE=postgres
# shellcheck source=tests/e2e/cluster/site.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../cluster/site.sh"
# shellcheck source=tests/e2e/jobs/faults.sh
. "$(dirname "$0")/faults.sh"

create_postgres 10.88.0.100
site_port='  - {name: local, device: local, addresses: [169.254.1.1/29]}' site_tenant=' jobs: true,'
site_cluster='dead-after-ms: 3000'
start_site 3 "jobs: {directory: $work/jobs%N, database-file: $work/database}"
[ -z "${DELAY_MS:-}" ] || slow_trunk 3 "$DELAY_MS"
site_file web 1 2 3
site_file worker 3
start_worker w work
start_jobs j1 r1
install -D "$work/jobs1/jobs.key" "$work/jobs2/jobs.key"
launch_jobs j2 r2
wait_for logged j2 event=standby
is "an expression finds a replica at another router" \
  "$(result_of "$(job submit '@work and not beta' --data 'echo far')")" far
ask_of r3 backup "$work/backup" >"$work/out" 2>&1
check "a router without a daemon does not miss the jobs in its backup" not grep 'no jobs' "$work/out"

role_of() { sed -nE 's/.* event=(active|standby|split) .*/\1/p' "$work/$1.log" | tail -n 1; }
cut_off() { for network in lan core web; do ip -n switch link set dev "${network}1" nomaster; done; }
# takes_over DAEMON SECONDS WHEN COMMAND...: the limit begins when the command returns.
takes_over() {
  local began_ms
  "${@:4}" >"$work/out"
  began_ms=$(now_ms)
  check "$1 takes over within $2 s when $3" wait_for "$2" prints active role_of "$1"
  note "that took $(($(now_ms) - began_ms)) ms"
  check "and accepts jobs" wait_for "$sluice" job submit @work --data 'echo again' --file "$work/probe.agent"
}
site_file probe 3
start_submitter 100 0.5
wait_for logged submitter enough
id=$("$sluice" job submit @work --data resume --attempts 1 --file "$work/probe.agent")
wait_for logged w saved

takes_over j2 25 "the host of j1 is cut off" cut_off
for network in lan core web; do ip -n switch link set dev "${network}1" master $network; done
becomes "j1 returns as a standby" standby role_of j1
wait_for site_agrees
is "the running job resumes from its checkpoint" \
  "$("$sluice" job result "$id" --timeout 60 --file "$work/probe.agent")" half

takes_over j1 7 "j2 stops" stop j2 # Waiting for its lease to expire would take longer.
launch_jobs j2 r2
sed -i 's/, database-file: [^}]*//' "$work/r3.yaml"
ask_of r3 config reload >"$work/out"
launch_jobs j3 r3
check "a daemon with its own database does not serve" wait_for has_problem jobs_split r3
check "and never did" not logged j3 event=serving
wait_for logged j2 event=standby
rest_ms 5000 # j1 looks for standbys every 2 s.
takes_over j2 20 "the router of j1 leaves" ask_of r1 node leave
verify_submitter
finish
