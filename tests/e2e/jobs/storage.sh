# shellcheck shell=bash
# Functions for the scenarios that load the database of jobs. ENGINE is sqlite or postgres.

# shellcheck source=tests/e2e/jobs/faults.sh
. "$(dirname "${BASH_SOURCE[0]}")/faults.sh"

# shellcheck disable=SC2034  # the scenarios use it
load=(/usr/bin/python3 "$source_root/tests/e2e/jobs/storage_load.py" "$work")

# on_database STATEMENT: with SQLite, only a SELECT may run beside the daemon.
on_database() {
  if [ "$engine" = postgres ]; then
    sql "$1"
  else
    /usr/bin/python3 -c 'import sqlite3, sys
mode = "ro" if sys.argv[2].startswith("SELECT") else "rw"
for row in sqlite3.connect(f"file:{sys.argv[1]}?mode={mode}", uri=True, isolation_level=None).execute(sys.argv[2]):
    print(*row)' "$work/jobs/jobs.db" "$1"
  fi
}

database_kb() {
  if [ "$engine" = postgres ]; then
    sql "SELECT pg_database_size('jobs') / 1024"
  else
    du -sk "$work/jobs" | cut -f 1
  fi
}

jobs_done() { wc -l <"$work/load.log"; }
slowest_ms() { sort -n "$work/load.log" | tail -n 1; }

end_load() {
  kill -USR1 "${pid_of[load]}" || true
  collect load
  is "all $(jobs_done) new jobs have succeeded, the slowest in $(slowest_ms) ms" "$exit_status" 0
}
