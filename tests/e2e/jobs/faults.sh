# shellcheck shell=bash
# Functions for the scenarios that inject faults into durable jobs. ENGINE is sqlite or postgres.
#
#   start_engine                  # router r with the daemon j, and the files web.agent and worker.agent
#   start_worker w1 work          # worker.py serves "work" as process w1
#   id=$(job submit @work --data 'echo hello')

# shellcheck source=tests/e2e/jobs/jobs.sh
. "$(dirname "${BASH_SOURCE[0]}")/jobs.sh"
# shellcheck source=tests/e2e/jobs/postgres.sh
. "$source_root/tests/e2e/jobs/postgres.sh"

engine=${ENGINE:-sqlite}
[ "$engine" = sqlite ] || needs root
SLUICE_AGENT_LIBRARY=$(program libsluice-agent.so.0)
export SLUICE_AGENT_LIBRARY PYTHONPATH=$source_root/include/sdk/python PYTHONDONTWRITEBYTECODE=1 PYTHONUNBUFFERED=1
submitter=(/usr/bin/python3 "$source_root/tests/e2e/jobs/submitter.py" "$work/web.agent")
gateway_ports=${gateway_ports/1.1\/28/1.1/27}

# The variable jobs_settings can add settings for jobs.
start_engine() {
  if [ "$engine" = postgres ]; then
    create_postgres
    start_jobs_router "database-file: $work/database${jobs_settings:+, $jobs_settings}"
  else
    start_jobs_router "${jobs_settings:-}"
  fi
  start_jobs j
  pass_file web
  pass_file worker --offer '**'
}

# start_worker NAME CAPABILITY [SLOTS]
start_worker() {
  local before
  before=$(grep -cs ^serving "$work/$1.log" || true)
  start "$1" /usr/bin/python3 "$source_root/tests/e2e/jobs/worker.py" "$work/worker.agent" "$2" "${3:-100}"
  wait_for prints $((before + 1)) grep -c ^serving "$work/$1.log"
}

job() { "$sluice" job "$@" --file "$work/web.agent"; }
result_of() { job result "$1" --timeout "$patience_s"; }
# runs_of WORKER PAYLOAD
runs_of() { grep -c "^ran $2\$" "$work/$1.log" || true; }
has_problem() { { ask_of "${2:-r}" --json status || true; } | grep "\"$1\""; }

# start_submitter [COUNT [PAUSE]]: submits jobs until verify_submitter is called, and logs "enough" after COUNT.
start_submitter() { start submitter "${submitter[@]}" stream "${1:-0}" "${2:-0.02}"; }
verify_submitter() {
  kill -USR1 "${pid_of[submitter]}"
  collect submitter 600 # lint: allow limit: the jobs may need several attempts, each after a timeout
  is "every confirmed job has ended, with one stored outcome" "$exit_status" 0
  note "$(tail -n 1 "$work/submitter.log")"
}
