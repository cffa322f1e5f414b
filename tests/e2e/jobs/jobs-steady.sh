#!/usr/bin/env bash
# CLIENTS run jobs with results of up to LARGEST bytes for DURATION_S, with a retention of KEEP_S. The last third of the
# run is compared with the middle third. The rate depends on the machine's other work, so it is checked only in a run of
# ten minutes or more.
#
#   DURATION_S=1800 KEEP_S=30 scripts/test --quick jobs-steady jobs-steady-postgres
# shellcheck source=tests/e2e/jobs/storage.sh
. "$(dirname "$0")/storage.sh"

duration_s=${DURATION_S:-24}
jobs_settings="keep-done-s: ${KEEP_S:-3}" start_engine
if [ "$engine" = postgres ] && [ "$duration_s" -lt 600 ]; then
  sql 'ALTER SYSTEM SET autovacuum_naptime = 1' && sql 'SELECT pg_reload_conf()' >"$work/out"
fi
start load "${load[@]}" run "${CLIENTS:-16}" "${LARGEST:-50000}"
wait_for test -s "$work/load.log"
# These jobs bring the WAL to its full size.
for warm in 500 1000 1500 2000; do wait_for awk "END {exit NR < $warm}" "$work/load.log"; done

size=(0 0 0) memory=(0 0 0) count=(0 0 0)
for third in 0 1 2; do
  before=$(jobs_done)
  for _ in {1..8}; do
    rest_ms $((duration_s * 1000 / 24))
    size[third]=$((size[third] + $(database_kb) / 8))
    memory[third]=$((memory[third] + $(awk '/^RssAnon/ {print $2}' "/proc/${pid_of[j]}/status") / 8))
  done
  count[third]=$(($(jobs_done) - before))
  note "third $third: ${size[third]} kB stored, ${memory[third]} kB in RAM, $((3 * count[third] / duration_s)) jobs/s"
done
end_load

# Steady growth would add two thirds. A higher rate retains more jobs, and SQLite's page cache grows with its file.
size_limit=$((size[1] * 5 / 4))
[ "${count[2]}" -le "${count[1]}" ] || size_limit=$((size_limit * count[2] / count[1]))
memory_limit=$((memory[1] * 11 / 10 + 2048))
[ "$engine" = postgres ] || [ "${size[2]}" -le "${size[1]}" ] || memory_limit=$((memory_limit + size[2] - size[1]))
check "the database's size levels off" test "${size[2]}" -le $((size_limit + 2048))
check "the daemon's memory levels off" test "${memory[2]}" -le "$memory_limit"
[ "$duration_s" -lt 600 ] || check "the rate levels off" test "${count[2]}" -ge $((count[1] * 4 / 5))
rest_ms $((${KEEP_S:-3} * 1000))
becomes "every job is deleted" 0 on_database 'SELECT count(*) FROM sluice_jobs'
is "with its data" "$(on_database 'SELECT count(*) FROM sluice_data')" 0
finish
