#!/usr/bin/env bash
# RESULTS_MB results of 1 MB expire at once, and new jobs keep running. SQLite has FREE_MB of a disk in memory left.
# PostgreSQL needs DELETE_MS to delete each result.
#
# With 2000 MB or more, jobs.min-free-mb has its default, and otherwise it is half the size of the results. If less than
# that is free, SQLite rejects new jobs before the results expire, and must accept them afterwards. Times depend on the
# machine's other work, so only a run with 2000 MB or more checks them.
#
#   RESULTS_MB=2000 FREE_MB=100 DELETE_MS=10 scripts/test --quick jobs-expiry jobs-expiry-postgres
# shellcheck source=tests/e2e/jobs/storage.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/storage.sh"

results_mb=${RESULTS_MB:-80}
room_mb=$((2 * results_mb + 1200))
for directory in "$work/jobs" "$postgres_data"; do
  mkdir "$directory"
  mount -t tmpfs -o "size=${room_mb}m" tmpfs "$directory"
done
jobs_settings="service-mb: $room_mb, tenant-mb: $room_mb" start_engine
check "$results_mb MB of results are stored" "${load[@]}" fill "$results_mb"
expired() { on_database 'SELECT count(*) FROM sluice_jobs WHERE data_bytes = 1000000'; }
is "the database has them" "$(expired)" "$results_mb"
stop j
reserve="min-free-mb: $((results_mb / 2)), "
[ "$results_mb" -lt 2000 ] || reserve=
sed -i "s/min-free-mb: 1, /$reserve/" "$work/r.yaml"
ask config reload >"$work/out"

# They expire soon after the restart. With PostgreSQL, the new jobs are already running then.
expiry_ms=$(($(date +%s%3N) + 8000))
on_database "UPDATE sluice_jobs SET delete_ms = $expiry_ms"
if [ "$engine" = postgres ]; then
  sql "CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql
    AS 'BEGIN PERFORM pg_sleep(${DELETE_MS:-100} * 1e-9 * length(OLD.bytes)); RETURN OLD; END'"
  sql 'CREATE TRIGGER slow BEFORE DELETE ON sluice_data FOR EACH ROW EXECUTE FUNCTION slow()'
else
  mount -o "remount,size=$(($(database_kb) + ${FREE_MB:-30} * 1024))k" "$work/jobs"
fi
start_jobs j
began=$SECONDS
check "a new job is accepted" wait_for job submit @bytes --data 100
late_ms=$(($(date +%s%3N) - expiry_ms))
note "that was $late_ms ms after the expiry"
is_below() { [ "$("$1")" -lt "$2" ]; }
# falls_to COMMAND VALUE: has no time limit while the command's output keeps falling.
falls_to() {
  local value
  while value=$("$1") && [ "$value" -gt "$2" ]; do
    rest_ms 1000
    wait_for is_below "$1" "$value" || return
  done
  [ "$value" -le "$2" ]
}
# The new jobs need 16 MB for the WAL, on top of jobs.min-free-mb.
if [ "$engine" = sqlite ] && [ -n "$reserve" ]; then falls_to database_kb $((results_mb * 500)); fi
start load "${load[@]}" run 2 100
check "the results are deleted" falls_to expired 0
note "they were gone $((SECONDS - began)) s after the restart"
wait_for test -s "$work/load.log"
end_load
if [ "$results_mb" -ge 2000 ]; then
  check "the first job was accepted soon" test "$late_ms" -lt 10000
  check "no job has waited for long" test "$(slowest_ms)" -lt 15000
  check "the database has never failed" not logged j event=database_failing
fi
check "the disk was never full" not logged j 'event=database_failing.*(full|space)'
if [ "$engine" = sqlite ]; then
  check "the space returns to the file system" falls_to database_kb $((20000 + $(jobs_done)))
  note "it was back $((SECONDS - began)) s after the restart"
fi
finish
