#!/usr/bin/env bash
# Each setting of jobs in the schema either changes what the running daemon does, or names the daemon to restart.
export ENGINE=sqlite
# shellcheck source=tests/e2e/jobs/faults.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/faults.sh"

start_engine
start_worker w work
head -c 700000 /dev/urandom >"$work/payload"
commit() { ask config set "$@" >/dev/null && ask config commit; }
is_limited_by() { refused "$1" job submit @later --data "@$work/payload"; }
# The daemon learns of a change within a second, so each try adds a job, and the first deletion counts.
deletes_early() {
  local id
  job submit "$@" >>"$work/ids" || return 1
  for id in $(<"$work/ids"); do
    if refused 'has no job' job show "$id"; then return 0; fi
  done
  return 1
}
applies() {
  : >"$work/ids"
  case $1 in
    jobs.service-jobs | jobs.service-mb | jobs.tenant-mb) commit "$1" 1 && wait_for is_limited_by "$1" ;;
    jobs.min-free-mb) commit "$1" 16T && wait_for is_limited_by "$1" ;;
    jobs.keep-done-s) commit "$1" 1s && wait_for deletes_early @work --data 'echo x' ;;
    jobs.keep-failed-s) commit "$1" 1s && wait_for deletes_early @nobody --data x --lifetime 1 ;;
    *) echo "this scenario does not try $1 yet" && return 1 ;;
  esac
}

for key in $(get '.keys[] | select(.also_restart == "") | .key' config help jobs); do
  check "$key applies at once" applies "$key"
  ask config rollback >/dev/null
done
for key in $(get '.keys[] | select(.also_restart != "") | .key' config help jobs); do
  like "$key names the daemon" "$(commit "$key" "$work/other")" 'after a restart of sluice-jobs'
done
check "which asks for its restart too" wait_for logged j restart_needed
finish
