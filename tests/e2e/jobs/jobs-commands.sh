#!/usr/bin/env bash
# Jobs under `sluice dev`, as an ordinary user: the start on demand, every `sluice job` command, restarts, and backups.
# shellcheck source=tests/e2e/dev/user.sh disable=SC2317,SC2016  # functions are called by name; inner shells
. "$(dirname "$0")/../dev/user.sh"

folder=$home/kept
s() { "${as_user[@]}" "SLUICE_CONFIG=$folder/sluice.yaml" sluice "$@"; }
# exits STATUS PATTERN ARGUMENT...
exits() {
  local status=0
  s "${@:3}" >"$work/said" 2>&1 </dev/null || status=$?
  cat "$work/said"
  [ "$status" = "$1" ] && grep -qE -- "$2" "$work/said"
}
run_dev() {
  start dev "${as_user[@]}" sluice dev --dir "$folder" "$@"
  s dev --dir "$folder" --env --timeout 60 >/dev/null
}
state() { s job show "$@" --json | query '.jobs[].state' | xargs; }
count() { s job list "$@" --json | query '.jobs | length'; }
result() { s job result "$@" --timeout 60; }

# ---- Until the first job, the router has no trace of jobs.
run_dev
check "without the program, a submission fails" exits 1 unreachable job submit @dev/echo --data x --wait 1
check "and sluice dev names the package" wait_for logged dev 'install the package sluice-jobs'
stop dev
install -m 755 "$(program sluice-jobs)" "$prefix/sbin"
echo '# my own comment' >>"$folder/sluice.yaml"
run_dev
check "an unused router is healthy" s status
inventory() { s agent list && cat "$folder/sluice.yaml" && ls "$folder"; }
check "and has no agent, setting or file for jobs" not mentions jobs inventory
check "the operator is told why" exits 1 'first use' job list --tenant dev
s backup plain.backup >/dev/null
is "its backup has the format of earlier releases" "$(tar -xOf plain.backup sluice-backup | sed -n 1p)" 'format 1'

# ---- The commands.
began_ms=$(date +%s%3N)
first=$(s job submit @dev/echo --data hello --key 'order 7&x=y')
note "the first submission took $(($(date +%s%3N) - began_ms)) ms"
is "the first job starts the daemon, and runs" "$(result "$first")" hello
check "the user's edit has stayed" grep -q 'my own comment' "$folder/sluice.yaml"
check "the router is still healthy" s status
is "a key names one job" "$(s job submit @dev/echo --data hello --key 'order 7&x=y' --json | query .id)" "$first"
check "and one payload" exits 2 key job submit @dev/echo --data other --key 'order 7&x=y'
id=$(printf '\xff\0\n' | s job submit @dev/echo --attempts 2 --attempt-timeout 60 --lifetime 1d --priority 5 --type 9 \
  --conversation chat --traceparent 00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01)
is "all options and any bytes are accepted" "$(result "$id" --json | query .reply_hex)" ff000a
check "a job for all replicas is invalid" exits 2 . job submit '*dev/echo' --data x
later=$(s job submit @dev/echo --data later --delay 2d --lifetime 1h)
is "the lifetime follows the delay" \
  "$(s job show "$later" --json | query '.jobs[0] | (.ends_ns - .due_ns) / 6e10 | round')" 60
# lint: allow limit: the timeout is the subject
check "a timeout cancels nothing" exits 1 'still waiting' job result "$later" --timeout 1
id=$(s job submit @absent --data x)
is "a job is cancelled" "$(s job cancel "$id")" "$id cancelled"
check "and has no result" exits 1 cancelled job result "$id"
is "it is retried" "$(s job retry "$id")" "$id waiting"
is "and deleted" "$(s job delete "$id")" "$id deleted"
check "a second deletion names the option for scripts" exits 1 --idempotent job delete "$id"
is "with which it changes nothing" "$(s job delete "$id" --idempotent --json | query .changed)" false
check "an unknown job fails, but does not hide the others" exits 1 '^state +done' job show "$id" "$first"

s pass create dev/dev/other --tenant dev --router "$folder/dev.run/local/local" --file other.agent >/dev/null
is "another service sees no job" "$(s job list --file other.agent) $(count --file other.agent)" 'no jobs 0'
is "the operator sees them all" "$(count --tenant dev) $(result "$first" --tenant dev)" '3 hello'
check "a limit shortens the list" exits 0 'raise --limit' job list --limit 2
for n in {1..40}; do s job submit @bulk --data "$n" --file other.agent >/dev/null; done
is "many jobs are cancelled" "$(s job cancel --to @bulk --tenant dev)" 'cancelled 40 jobs'
is "retried" "$(s job retry --state cancelled --file other.agent --json | query .retried)" 40
is "and deleted" "$(s job delete --state waiting --to @bulk --tenant dev)" 'deleted 40 jobs'
is "which spares the others" "$(state "$first" "$later")" 'done waiting'

# ---- Restarts.
open=$(s job submit @late --data survived)
check "a backup has the jobs" exits 0 'contains the stored jobs' backup jobs.backup
check "and leaves no snapshot" not test -e "$folder/dev.jobs/jobs.snapshot"
began_ms=$(date +%s%3N)
stop dev
note "stopping took $(($(date +%s%3N) - began_ms)) ms"
is "the router stops cleanly" "$exit_status" 0
mv "$folder" moved
check "a moved folder runs its waiting job without a call to the daemon" \
  timeout 60 "${as_user[@]}" sluice dev --dir moved -- sluice answer late --count 1
mv moved "$folder"
run_dev --seal off
check "with --seal off the router works" s status
check "but jobs do not" exits 1 . job list --wait 1
check "and sluice dev says why" wait_for logged dev 'jobs need encryption'
stop dev
run_dev --seal offered
is "with encryption, they are back" "$(result "$first")" hello
s config set tenants.dev.jobs false >/dev/null && s config commit >/dev/null
stop dev
run_dev
check "the user's own setting is respected" exits 1 unreachable job list --wait 1
check "and named" wait_for logged dev "has 'jobs: false'"
stop dev

# ---- Restores.
check "a backup without jobs is restored" s restore plain.backup --replace
check "and leaves the jobs alone" test -e "$folder/dev.jobs/jobs.db"
check "one with jobs explains their state" exits 0 'marked as failed' restore jobs.backup --replace
check "and how to start this router" grep -x "Start the router with: sluice dev --dir $folder" "$work/said"
run_dev
check "a restore says how to stop it" exits 1 "first stop 'sluice dev'" restore jobs.backup --replace
is "finished jobs are back, and open ones have failed" "$(state "$first" "$later" "$open")" 'done failed failed'
start late "${as_user[@]}" sluice answer late --file "$folder/dev.agent"
is "the operator retries one" "$(s job retry --state failed --to @late --tenant dev)" 'retried 1 job'
is "which runs" "$(result "$open")" survived
stop late
stop dev
check "a killed daemon is named" exits 1 'the jobs daemon was killed by signal 9' \
  dev --dir "$folder" -- sh -c 'kill -9 $(pgrep -P $PPID sluice-jobs); exec sleep 60'
is "a temporary router runs jobs too" \
  "$(s dev -- sh -c 'sluice job result "$(sluice job submit @dev/echo --data once)"' 2>&1)" once
finish
