#!/usr/bin/env bash
# Measures finished 1 kB jobs per second, in turn with other queues. Every system syncs each confirmation to the disk of
# the build directory, and has Node.js clients. Prints one JSON object per result, for scripts/bench. Needs root.
#
#   --smoke               a quick run of Sluice alone; its figures are meaningless
#   --runs N              default: 5        --seconds S   length of a run; default: 3
#   --submitters 'N...'   default: 1 64
#   --only 'SYSTEM...'    sqlite, postgres, jetstream, bullmq, skip-locked, or backlog, which is not run by default
#
#   sqlite, postgres   Sluice with end-to-end encryption, through its gateway
#   backlog            the same with SQLite, beside 950,000 delayed jobs
#   jetstream          a work queue with 'sync_interval: always', which needs nats-server 2.10 (Debian 13) in PATH
#   bullmq             Redis with 'appendfsync always'
#   skip-locked        a table in PostgreSQL, from which workers claim batches with SKIP LOCKED
runs=5 seconds=3 submitters='1 64' only='sqlite jetstream bullmq postgres skip-locked'
read_options() {
  while [ $# -gt 0 ]; do
    case $1 in
      --smoke) runs=1 seconds=0.2 only='sqlite postgres' ;;
      --runs) runs=$2 && shift ;;
      --seconds) seconds=$2 && shift ;;
      --submitters) submitters=$2 && shift ;;
      --only) only=$2 && shift ;;
      --help) sed -n '2,/^runs=/s/^# \{0,1\}//p' "$0" && exit ;;
      *) echo "unknown option $1; see --help" >&2 && exit 2 ;;
    esac
    shift
  done
}
read_options "$@"
here=$(cd "$(dirname "$0")" && pwd)
modules=$("$here/../../scripts/npm-modules" "$here") || exit
# shellcheck source=tests/e2e/gateway/clients.sh
. "$here/../../tests/e2e/gateway/clients.sh"
# shellcheck source=tests/e2e/jobs/jobs.sh
. "$source_root/tests/e2e/jobs/jobs.sh"
# shellcheck source=tests/e2e/jobs/postgres.sh
. "$source_root/tests/e2e/jobs/postgres.sh"
exec 3>&1 1>&2
PATH+=:/usr/sbin

disk=/run/disk
rm -rf "$build/jobs-bench"
mkdir -p "$work/load/node_modules" "$build/jobs-bench" $disk
mount --bind "$build/jobs-bench" $disk
ln -s "$sdk/sluice-agent" "$modules"/* "$work/load/node_modules"
cp "$here/load.mjs" "$work/load"
postgres_data=$disk/postgres postgres_wal_mb=1024
create_postgres

declare -A pass_of=()
# start_sluice NAME [SETTING OF jobs]: starts a router, its gateway and its daemon.
start_sluice() {
  write_router "$1" <<<"ports:
$gateway_ports
${tenants/name: one/name: one, seal: offered, jobs: true}
metrics: {listen: off}
jobs: {directory: $disk/jobs-$1, service-jobs: 1000000${2:+, $2}}"
  sed -i 's/^router: {/&kernel: false, /' "$work/$1.yaml"
  start_router "$1"
  router_of[$1-gateway]=$1
  start_gateway "$1-gateway" $((8000 + ${#pass_of[@]})) plain
  start_jobs "$1-jobs" "$1"
  pass_of[$1]=$(ask_of "$1" pass create e2e/test/bench --tenant 1 --offer work)
}
# load SYSTEM ARGUMENT...
load() {
  SLUICE_PASS=${pass_of[$1]:-} SLUICE_ROUTERS=${url_of[$1-gateway]:-} node "$work/load/load.mjs" "${@:2}"
}
# keep NAME UNIT PARAMETERS VALUE
keep() { echo "{\"name\": \"$1\", \"unit\": \"$2\", \"params\": $(jq -nc "{$3}"), \"value\": $4}" >>"$work/values"; }

start_backlog() {
  local began_ms
  start_sluice backlog
  load backlog delayed 200 950000
  kill9 backlog-jobs
  began_ms=$(now_ms)
  launch_jobs backlog-jobs backlog
  wait_for logged backlog-jobs event=active
  keep restart ms 'jobs: 950000' $(($(now_ms) - began_ms))
  keep memory MiB 'jobs: 950000' "$(awk '$1 == "VmHWM:" {print $2 / 1024}' "/proc/${pid_of[backlog-jobs]}/status")"
}

for system in $only; do
  case $system in
    sqlite) start_sluice sqlite ;;
    postgres) start_sluice postgres "database-file: $work/database" ;;
    backlog) start_backlog ;;
    jetstream)
      echo "listen: 127.0.0.1:4222, jetstream {store_dir: \"$disk/nats\", sync_interval: always}" >"$work/nats.conf"
      if nats-server -t -c "$work/nats.conf"; then
        start nats nats-server -c "$work/nats.conf"
        wait_for logged nats 'Server is ready'
      else
        note "JetStream is left out, because it needs nats-server 2.10 or later"
        only=${only/jetstream/}
      fi
      ;;
    bullmq)
      start redis redis-server --bind 127.0.0.1 --dir $disk --save '' --appendonly yes --appendfsync always
      wait_for logged redis 'Ready to accept'
      ;;
    skip-locked) ;;
    *) bail "there is no system $system; see --help" ;;
  esac
done

for ((run = 0; run < runs; run++)); do
  for count in $submitters; do
    for system in $only; do
      client=${pass_of[$system]:+sluice}
      rate=$(load "$system" "${client:-$system}" "$count" "$seconds")
      keep finished jobs/s "submitters: $count, system: \"$system\"" "$rate"
    done
  done
done

jq -sc 'group_by([.name, .params])[] | (map(.value) | sort) as $values | .[0] | del(.value) +
  {min: $values[0], median: $values[($values | length) / 2 | floor], max: $values[-1], runs: ($values | length)}' \
  "$work/values" >&3
for name in "${!pid_of[@]}"; do check "$name has run to the end" alive "$name"; done
for name in "${!pid_of[@]}"; do kill9 "$name" 2>/dev/null; done
rm -rf "${disk:?}"/*
finish
