# shellcheck shell=bash
# Functions for scenarios with sluice-jobs; includes tests/e2e/gateway/gateway.sh.
#
#   start_jobs_router 'service-jobs: 10'    # router r with jobs in tenant 1, and these further settings for jobs
#   start_jobs j                            # the daemon of router r, as process j

# shellcheck source=tests/e2e/gateway/gateway.sh
declare -F start_gateway >/dev/null || . "$(dirname "${BASH_SOURCE[0]}")/../gateway/gateway.sh"

jobs_daemon=${SLUICE_JOBS_DAEMON:-$(program sluice-jobs)}

# shellcheck disable=SC2120
start_jobs_router() {
  local tenants=${tenants/name: one/name: one, jobs: true}
  start_gateway_router "jobs: {directory: $work/jobs, min-free-mb: 1${1:+, $1}}"
}

# launch_jobs NAME [ROUTER]: starts a daemon, also again. Its log contains only this run.
launch_jobs() {
  local router=${2:-r}
  : >"$work/$1.log"
  start_in "${place_of[$router]:--}" "$1" "$jobs_daemon" --socket "/run/$router/jobs.sock"
}

# start_jobs NAME [ROUTER]: also waits until the daemon serves.
start_jobs() {
  launch_jobs "$@"
  wait_for logged "$1" 'event=serving'
}

# like NAME TEXT PATTERN
like() { check "$1" matches "$2" "$3"; }
matches() { echo "got '$1', wanted '$2'" && [[ $1 =~ $2 ]]; }
