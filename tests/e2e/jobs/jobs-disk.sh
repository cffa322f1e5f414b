#!/usr/bin/env bash
# Durable jobs in SQLite, on a disk that hangs, fills up, or loses files.
# shellcheck source=tests/e2e/jobs/faults.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/faults.sh"

mkdir "$work/jobs"
mount -t tmpfs -o size=16m tmpfs "$work/jobs"
printf '#!/bin/sh\nSLUICE_DISK_HANGS=%s LD_PRELOAD=%s exec %s "$@"\n' \
  "$work/hangs" "$build/tests/support/libhanging_disk.so" "$jobs_daemon" >"$work/daemon"
chmod +x "$work/daemon"
jobs_daemon=$work/daemon
start_engine
start_worker w work
rejects() { refused "$1" job submit @work --data 'echo no'; }
does_not_start() { refused "$1" "$jobs_daemon" --socket /run/r/jobs.sock; }
check "a second daemon cannot use the directory" does_not_start 'another jobs daemon'

id=$(job submit @work --data "until $work/full" --attempts 1)
wait_for logged w '^ran until'
touch "$work/hangs"
check "no job is confirmed before its sync" rejects 'database of jobs is unavailable'
check "the router reports the disk" wait_for has_problem jobs_store_failing
rm "$work/hangs"
check "submissions work again" wait_for job submit @work --data 'echo plain-secret'
check "the files contain no plaintext" not grep -r plain-secret "$work/jobs"

# The daemon first frees the space of its WAL, so the disk is filled again before each attempt.
rejects_when_nearly_full() {
  local free_kb
  free_kb=$(df -k --output=avail "$work/jobs" | tail -n 1)
  ((free_kb <= 900)) || head -c "$((free_kb - 900))K" /dev/zero >>"$work/jobs/filler"
  rejects jobs.min-free-mb
}
check "a nearly full disk rejects new jobs" wait_for rejects_when_nearly_full
cat /dev/zero >>"$work/jobs/filler" 2>/dev/null || true
touch "$work/full"
check "a full disk is logged" wait_for logged j 'disk is full'
check "and rejects new jobs" rejects 'database of jobs is unavailable|min-free-mb'
rm "$work/jobs/filler"
is "the outcome was kept meanwhile" "$(result_of "$id") $(runs_of w 'until.*')" "$work/full 1"

stop j
mv "$work/jobs/jobs.key" "$work/key"
check "a missing key is not replaced" does_not_start 'jobs.key is missing'
sed 's/$/\r/' "$work/key" | iconv -t UTF-16 >"$work/jobs/jobs.key"
start_jobs j
is "a key that was saved on Windows works" "$(result_of "$id")" "$work/full"
rm "$work/jobs"/jobs.db*
collect j
check "the daemon does not continue with a deleted database" logged j 'the database has vanished'
finish
