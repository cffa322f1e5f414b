#!/usr/bin/env bash
# Durable jobs with workers that block, crash, are killed, are replaced, or have a long backlog.
# shellcheck source=tests/e2e/jobs/faults.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/faults.sh"

start_engine
start_worker blocked blocked
blocked=$(job submit @blocked --data 'block 45')
start poison "${submitter[@]}" poison
wait_for logged poison submitted
start fragile bash -c 'while true; do "$@"; done' - \
  /usr/bin/python3 "$source_root/tests/e2e/jobs/worker.py" "$work/worker.agent" fragile 8

for slots in 1 4; do
  start_worker "slots$slots" "slots$slots" $slots
  at_most "live calls pass 1,000 jobs that wait for $slots slots" \
    "$("${submitter[@]}" live_calls "@slots$slots" "$work/slots$slots.log")" $((3 * slots)) jobs
done

start_worker old work
check "the largest payload and result arrive whole" "${submitter[@]}" largest
id=$(job submit @work --data "until $work/deployed" --attempts 1)
wait_for logged old '^ran until'
start_submitter 100 0.2
start_worker new work
kill -TERM "${pid_of[old]}"
wait_for logged submitter enough
touch "$work/deployed"
collect old
is "a job finishes on the worker that is being replaced" "$(result_of "$id")" "$work/deployed"
verify_submitter

id=$(job submit '@work and not beta' --data resume)
wait_for logged new saved
kill9 new
start_worker next work
# lint: allow limit: twice the promised time
check "the attempt of a killed worker ends after 15 s" wait_for 30 logged next '^ran resume'
is "the job of a killed worker resumes from its checkpoint" "$(result_of "$id")" half

is "a blocked event loop does not cause a second run" "$(result_of "$blocked") $(runs_of blocked 'block 45')" '45 1'
collect poison 200 # lint: allow limit: each crash costs the attempt's silence of 15 s
is "a job that crashes its workers fails alone" "$exit_status" 0

id=$(job submit @work --data resume --attempts 1)
wait_for logged next saved
stop j INT
is "the daemon stops in order" "$exit_status" 0
start_jobs j
is "its interrupted attempt does not count" "$(result_of "$id")" half
finish
