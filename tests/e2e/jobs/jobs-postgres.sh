#!/usr/bin/env bash
# Runs the unit tests of jobs on PostgreSQL and through PgBouncer. The server then turns read-only, hangs, and keeps an
# abandoned transaction and an old snapshot.
export ENGINE=postgres
# shellcheck source=tests/e2e/jobs/faults.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/faults.sh"

start_engine
start_worker w work
rejects() { refused 'database of jobs is unavailable' job submit @work --data 'echo no'; }
set_read_only() {
  PGOPTIONS='-c default_transaction_read_only=off' sql "ALTER SYSTEM SET default_transaction_read_only = $1"
  sql 'SELECT pg_reload_conf()' >"$work/out"
}
# hold NAME STATEMENTS: keeps a transaction of the daemon's user open.
hold() {
  start "$1" "$postgres_bin/psql" -X "$(<"$work/database")" -c "$2" -c '\warn held' -c 'SELECT pg_sleep(600)'
  wait_for logged "$1" held
}
hold snapshot 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1'

id=$(job submit @work --data "until $work/read-only" --attempts 1)
wait_for logged w '^ran until'
set_read_only on
check "a read-only server is reported" wait_for has_problem jobs_store_failing
check "and rejects submissions" rejects
touch "$work/read-only"
set_read_only off
is "the attempt has continued, and its outcome has waited" "$(result_of "$id") $(runs_of w 'until.*')" \
  "$work/read-only 1"

mapfile -t server < <(pgrep -x postgres)
kill -STOP "${server[@]}"
check "a hanging server rejects submissions" rejects
kill -CONT "${server[@]}"
check "they work again afterwards" wait_for job submit @work --data 'echo again'

kill9 j
hold abandoned 'BEGIN; UPDATE sluice_head SET beat = beat + 1'
launch_jobs j
check "the transaction of a vanished daemon does not block its successor" wait_for logged j event=active
collect abandoned

sed -i 's/min-free-mb: 1/keep-done-s: 5/' "$work/r.yaml"
ask config reload >"$work/out"
rest_ms 3000 # The daemon asks for its settings once per second.
blocks_read() {
  rest_ms 3000 # The server publishes its statistics at the daemon's next transaction.
  sql "SELECT sum(heap_blks_hit + heap_blks_read) FROM pg_statio_user_tables WHERE relname != 'sluice_head'"
}
check "thousands of jobs run behind an old snapshot" "${submitter[@]}" churn 5000
becomes "and are deleted" t sql 'SELECT count(*) < 10 FROM sluice_jobs'
sql 'ALTER SYSTEM SET autovacuum = off' && sql 'SELECT pg_reload_conf()' >"$work/out"
before=$(blocks_read)
"${submitter[@]}" churn 1
blocks=$(($(blocks_read) - before))
dead=$(sql "SELECT pg_relation_size('sluice_jobs') / 8192")
check "a new job reads $blocks blocks, and not the $dead blocks of dead rows" test "$blocks" -lt $((dead / 2))
stop snapshot INT
head_scans() {
  rest_ms 3000
  sql "SELECT seq_scan FROM pg_stat_user_tables WHERE relname = 'sluice_head'"
}
before=$(head_scans)
"${submitter[@]}" churn 1
is "no commit scans the head's table, which the snapshot has bloated" "$(head_scans)" "$before"

sql "ALTER TABLE sluice_jobs ADD CONSTRAINT durable CHECK (current_setting('synchronous_commit') = 'on') NOT VALID"
configure_server() { sql "ALTER SYSTEM SET $1 = '$2'" && sql 'SELECT pg_reload_conf()' >"$work/out"; }
configure_server synchronous_commit off
wait_for prints off sql 'SHOW synchronous_commit'
is "synchronous_commit = off is raised" "$(result_of "$(job submit @work --data 'echo safe')")" safe
sql 'ALTER TABLE sluice_jobs DROP CONSTRAINT durable'

configure_server synchronous_commit local
configure_server synchronous_standby_names absent
wait_for prints absent sql 'SHOW synchronous_standby_names'
stop j
start_jobs j
is "with local, jobs continue without the standby" "$(result_of "$(job submit @work --data 'echo on')")" on
check "and the daemon warns of the risk" logged j event=database_standby_skipped
configure_server synchronous_standby_names ''

# PgBouncer keeps reporting the role that it saw first. Here, that is wrong for both hosts of the URL.
stop j
start_pgbouncer 6433 demoted
start_pgbouncer
through() { "$postgres_bin/psql" -XAtq "postgresql://jobs@127.0.0.1:$1/jobs" -c 'SHOW transaction_read_only'; }
sql 'CREATE USER demoted IN ROLE jobs'
through 6433 >"$work/out"
set_read_only on
wait_for prints on sql 'SHOW transaction_read_only'
becomes "the second host starts as a standby" on through 6432
set_read_only off
wait_for prints off through 6432
sql 'ALTER USER demoted SET default_transaction_read_only = on'
sql "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'demoted'" >"$work/out"
becomes "and the first one ends as a standby" on through 6433
sed -i 's|/jobs$|:6433,127.0.0.1:6432/jobs|' "$work/database"
start_jobs j
is "jobs work through the writable PgBouncer" "$(result_of "$(job submit @work --data 'echo pooled')")" pooled
stop j

# By default, PgBouncer passes a session's settings on to the next client, and pg_restore empties the search path.
pooled_sessions=kept start_pgbouncer 6434
echo postgresql://jobs@127.0.0.1:6434/jobs >"$work/database"
"$postgres_bin/pg_dump" -Fc "$(<"$work/database")" >"$work/dump"
"$postgres_bin/pg_restore" --clean -d "$(<"$work/database")" "$work/dump"
check "pg_restore has changed the pooled connection" \
  prints '' "$postgres_bin/psql" -XAtq "$(<"$work/database")" -c 'SHOW search_path'
start_jobs j
is "jobs work on that connection" "$(result_of "$(job submit @work --data 'echo dumped')")" dumped
stop j
for path in pg_catalog "''"; do # postgres_fdw leaves the first one.
  "$postgres_bin/psql" -Xq "$(<"$work/database")" -c "SET search_path = $path"
  start_jobs j
  is "and after SET search_path = $path" "$(result_of "$(job submit @work --data 'echo found')")" found
  stop j
done
for port in 5432 6432; do
  check "the unit tests pass at port $port" env "SLUICE_TEST_POSTGRES=postgresql://jobs@127.0.0.1:$port/jobs" \
    "$build/tests/unit/controlplane/jobs/jobs_test" --gtest_brief=1
done

echo 'postgresql://jobs:se%cret@127.0.0.1/jobs' >"$work/database"
launch_jobs j
collect j
is "a malformed URL stops the start, and is not logged" "$exit_status $(grep -c cret "$work/j.log" || true)" '1 0'
finish
