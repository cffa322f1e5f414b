#!/usr/bin/env bash
# CLIENTS run jobs with results of up to LARGEST bytes, which must be deleted after KEEP_S while new jobs arrive.
# DURATION_S adds a measurement, whose last third is compared with its middle third. It needs ten minutes or more, and
# a machine with a constant load, because the rate decides how many jobs are retained.
#
#   DURATION_S=1800 KEEP_S=30 scripts/test --quick jobs-steady jobs-steady-postgres
# shellcheck source=tests/e2e/jobs/storage.sh
. "$(dirname "$0")/storage.sh"

keep_s=${KEEP_S:-15}
jobs_settings="keep-done-s: $keep_s" start_engine
start load "${load[@]}" run "${CLIENTS:-$((${DURATION_S:-0} > 0 ? 16 : 2))}" "${LARGEST:-50000}"
wait_for test -s "$work/load.log"
first=$(on_database 'SELECT max(seq) FROM sluice_jobs')
rest_ms $((keep_s * 1000))
becomes "jobs are deleted under load" 0 on_database "SELECT count(*) FROM sluice_jobs WHERE seq <= $first"

if [ -n "${DURATION_S:-}" ]; then
  size=(0 0 0) memory=(0 0 0) count=(0 0 0)
  for third in 0 1 2; do
    before=$(jobs_done)
    for _ in {1..8}; do
      rest_ms $((DURATION_S * 1000 / 24))
      size[third]=$((size[third] + $(database_kb) / 8))
      memory[third]=$((memory[third] + $(awk '/^RssAnon/ {print $2}' "/proc/${pid_of[j]}/status") / 8))
    done
    count[third]=$(($(jobs_done) - before))
    note "third $third: ${size[third]} kB stored, ${memory[third]} kB in RAM, $((3 * count[third] / DURATION_S)) jobs/s"
  done

  # Steady growth would add two thirds. A higher rate retains more jobs, and SQLite's page cache grows with its file.
  size_limit=$((size[1] * 5 / 4))
  [ "${count[2]}" -le "${count[1]}" ] || size_limit=$((size_limit * count[2] / count[1]))
  memory_limit=$((memory[1] * 11 / 10 + 2048))
  [ "$engine" = postgres ] || [ "${size[2]}" -le "${size[1]}" ] || memory_limit=$((memory_limit + size[2] - size[1]))
  check "the database's size levels off" test "${size[2]}" -le $((size_limit + 2048))
  check "the daemon's memory levels off" test "${memory[2]}" -le "$memory_limit"
  check "the rate levels off" test "${count[2]}" -ge $((count[1] * 4 / 5))
  check "the database has never failed" not logged j event=database_failing
fi
end_load
rest_ms $((keep_s * 1000))
becomes "every job is deleted" 0 on_database 'SELECT count(*) FROM sluice_jobs'
is "with its data" "$(on_database 'SELECT count(*) FROM sluice_data')" 0
finish
