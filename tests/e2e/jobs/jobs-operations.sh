#!/usr/bin/env bash
# An operator pauses and inspects jobs, retries them after a revocation, and backs them up.
export ENGINE=sqlite
# shellcheck source=tests/e2e/jobs/faults.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/faults.sh"

start_engine
start_worker w work
shown() { get ".jobs[0] | $1" job show "$id" --tenant 1; }
as_console() { "$sluice" --socket /run/r/api-read.sock job "$@" --tenant 1; }

# ---- A pause and its job survive a crash.
is "the operator pauses a capability" "$(ask job pause @work --tenant 1)" '@work is paused'
id=$(job submit @work --data 'echo confidential' --key order-7)
kill9 j
start_jobs j
is "the job says why it waits" "$(shown '"\(.key) \(.bytes) \(.obstacle)"')" 'order-7 17 its destination is paused'
like "so does the list" "$(job list)" 'DUE +KEY +BECAUSE.* order-7 +its destination is paused'
is "the list names the pause" "$(get '.paused[0]' job list --tenant 1)" @work
is "the submitter reads the payload" "$(job payload "$id")" 'echo confidential'
check "the worker's service cannot" refused 'has no job' "$sluice" job payload "$id" --file "$work/worker.agent"
like "resuming another destination warns" "$(ask job resume @wrok --tenant 1 2>&1)" 'warning: there is no pause'
like "so does pausing it" "$(ask job pause @wrok --tenant 1 2>&1)" 'warning: no replica and no open or failed job'
ask job resume @wrok --tenant 1 >"$work/out"
is "the operator resumes it" "$(ask job resume @work --tenant 1)" 'nothing is paused'
is "the job runs" "$(result_of "$id")" confidential
is "a replica without jobs is paused without a warning" "$(ask job pause @work --tenant 1 2>&1)" '@work is paused'
ask job resume @work --tenant 1 >"$work/out"
like "its history names the worker" "$(shown '.history[0].worker')" '^e2e/test/worker/'
like "the console's socket shows the same" "$(as_console show "$id" --read-only | xargs)" 'order-7.*e2e/test/worker/'
check "but no result" refused read-only as_console result "$id"
id=$(job submit @work --data 'sleep confidential' --attempts 1)
becomes "a handler fails" failed shown .state
like "its error quotes the payload" "$(shown .error.text)" confidential
quotes() { as_console show "$id" --read-only --json | query 'tostring | contains("confidential")'; }
is "the console's socket hides that" "$(quotes)" false
{ ask config set metrics.error-texts true && ask config commit; } >"$work/out"
is "unless it may show the errors of encrypted calls" "$(quotes)" true
job delete "$id" >"$work/out"

# ---- One job of a leaked pass has ended before the revocation, and one fails because of it.
id=$(job submit @later --data first)
job cancel "$id" >"$work/out"
id=$(job submit @later --data second)
ask revoke --file "$work/web.agent" >"$work/out"
rm "$work/web.agent"
pass_file web
job cancel "$(job submit @later --data honest)" >"$work/out"
becomes "the open job fails" failed shown .state
retried() { job retry "$@" --json | query '"\(.retried) \(.revoked)"'; }
is "a bulk retry can leave both out" "$(retried --to @later --skip-revoked)" '1 2'
like "and otherwise warns first" "$(job retry --state failed 2>&1 | xargs)" '1 job came from a revoked pass.*retried 1'
is "the operator deletes the other" "$(ask job delete --revoked --to @later --tenant 1)" 'deleted 1 job'

# ---- A retry skips the delay, unless it is told not to.
id=$(job submit @work --data 'echo next week' --delay 7d)
like "retrying a waiting job names the way to run it" "$(job retry "$id" 2>&1)" '1 job will still wait.*cancel it'
job cancel "$id" >"$work/out"
is "a retry can keep the delay" "$(job retry --to @work --keep-delay 2>&1) $(shown .obstacle)" \
  'retried 1 job it is not due yet'
job cancel "$id" >"$work/out"
like "otherwise, it warns first" "$(job retry --to @work 2>&1)" '1 job will run early.*retried 1 job'
is "and the job runs" "$(result_of "$id")" 'next week'

# ---- A response to HEAD has no content, in whichever format the result would be streamed.
start_gateway g 8443 plain
pass=$(make_pass web)
after_head() {
  exec 3<>/dev/tcp/127.0.0.1/8443
  printf '%s\r\n' "HEAD /jobs/$id/result?chunks=1 HTTP/1.1" 'Host: 127.0.0.1:8443' "Authorization: Bearer $pass" \
    "Accept: $1" '' 'GET /healthz HTTP/1.1' 'Connection: close' '' >&3
  tr -d '\r' <&3 | sed -n '1p; /^$/{n;p;q}' | xargs
}
for type in text/event-stream application/x-ndjson '*/*'; do
  is "the next response follows the head of $type" "$(after_head "$type")" 'HTTP/1.1 200 OK HTTP/1.1 200 OK'
done
stop g

# ---- Backups.
back_up() { "$sluice" backup "$work/$1" --config "$work/r.yaml" 2>&1; }
like "a backup has the daemon's files" "$(back_up whole | xargs -0)" 'It also contains'
{ ask config set jobs.directory "$work/moved" && ask config commit; } >"$work/out" 2>&1
check "the commit says that jobs do not move" grep "move the files in $work/jobs " "$work/out"
check "and names the daemon to restart" grep 'takes effect after a restart of sluice-jobs' "$work/out"
check "the daemon asks for a restart after a move" wait_for logged j restart_needed
check "a backup fails until then" refused "still uses $work/jobs" back_up stale
kill9 j
check "and warns if the new directory has no jobs" grep 'warning: the backup contains no jobs' <(back_up empty)
start_jobs j
left_behind="warning: the backup lacks the jobs of a database .* with $work/jobs;"
records() { find /run/r/state -name '*.jobs-database' | wc -l; }
wait_for prints 2 records
check "it names the old directory after the daemon's restart" grep "$left_behind" <(back_up restarted)
stop j INT
rm -r "$work/moved"
mv "$work/jobs" "$work/moved"
rm "$(back_up interim | grep -o '/[^ ]*\.jobs-database')"
back_up complete >"$work/out"
check "it has the files after their move" grep 'It also contains' "$work/out"
check "and no longer warns of a database that was given up" not grep 'warning: the backup' "$work/out"

# Without its disk, the daemon creates another database in the empty mount point.
mv "$work/moved" "$work/disk"
start_jobs j
stop r-cp
check "a backup notices that, also without the control plane" grep "$left_behind" <(back_up unmounted)
finish
