# shellcheck shell=bash
# Functions that run Debian's PostgreSQL and PgBouncer in a scenario. They need real root.
#
#   create_postgres [ADDRESS]     # starts the process postgres, and writes its URL to $work/database
#   sql 'SELECT 1'
# shellcheck disable=SC2154  # $work and $pid_of are the scenario's

postgres_bin=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
postgres_data=$work/postgres
as_postgres=(setpriv --reuid postgres --regid postgres --init-groups env -C /)

sql() { "$postgres_bin/psql" -XAtq -h 127.0.0.1 -U postgres jobs -c "$1"; }

# The server has its own process and IPC namespaces, so that kill9 ends all of it, as a crash of its host would.
start_postgres() {
  wait_for not pgrep -x -r R,S,D,T postgres
  rm -f "$postgres_data/postmaster.pid"
  start postgres unshare --pid --ipc --fork --kill-child "${as_postgres[0]}" --pdeathsig KILL "${as_postgres[@]:1}" \
    "$postgres_bin/postgres" -D "$postgres_data" -h '*' -k '' -c dynamic_shared_memory_type=sysv \
    -c "max_wal_size=${postgres_wal_mb:-128}MB"
  wait_for "$postgres_bin/pg_isready" -q -h 127.0.0.1 -U postgres
}

# shellcheck disable=SC2120
create_postgres() {
  install -d -o postgres -m 700 "$postgres_data"
  "${as_postgres[@]}" "$postgres_bin/initdb" --no-sync --no-locale -E UTF8 -A trust "$postgres_data" >"$work/out"
  echo 'host jobs jobs all scram-sha-256' >>"$postgres_data/pg_hba.conf"
  start_postgres
  "$postgres_bin/psql" -Xq -h 127.0.0.1 -U postgres -c "CREATE USER jobs PASSWORD 'se/cret'" \
    -c 'CREATE DATABASE jobs OWNER jobs'
  echo "postgresql://jobs:se%2Fcret@${1:-127.0.0.1}/jobs" >"$work/database"
}

# start_pgbouncer [PORT [USER]]: listens on PORT, by default 6432, and connects as USER, by default the client's user.
# The server connection is reset after each transaction, so no session state can help, unless pooled_sessions=kept.
start_pgbouncer() {
  local name=pgbouncer${1:-} resets=1
  [ "${pooled_sessions:-}" != kept ] || resets=0
  echo '"jobs" ""' >"$work/pgbouncer.users"
  printf '%s\n' '[databases]' "jobs = host=127.0.0.1${2:+ user=$2}" '[pgbouncer]' 'listen_addr = 127.0.0.1' \
    "listen_port = ${1:-6432}" 'unix_socket_dir =' 'pool_mode = transaction' "server_reset_query_always = $resets" \
    'auth_type = trust' "auth_file = $work/pgbouncer.users" >"$work/$name.ini"
  start "$name" "${as_postgres[@]}" /usr/sbin/pgbouncer "$work/$name.ini"
  wait_for logged "$name" 'process up'
}
