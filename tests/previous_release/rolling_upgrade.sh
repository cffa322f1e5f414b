#!/usr/bin/env bash
# Upgrades the routers, gateways and jobs daemon of tests/e2e/cluster/ledger.sh from 0.6.0, one daemon at a time, and
# downgrades them again. The agents keep running, and the ledger applies its rules for planned restarts.
# Build the current programs first, as in `scripts/test planned-restarts`.
# shellcheck disable=SC2317  # functions are called by name
# shellcheck source=tests/previous_release/programs.sh
. "$(dirname "$0")/programs.sh"
# shellcheck source=tests/e2e/cluster/ledger.sh
. "$(dirname "$0")/../e2e/cluster/ledger.sh"

# install_release BUILD-DIRECTORY: replaces the files as a package does. The running daemons keep the earlier ones.
install_release() {
  install -D -t "$work/installed" "$1"/{dataplane/{sluice-dataplane,sluice-rules,gateway/sluice-gateway},\
controlplane/{sluice-controlplane,jobs/sluice-jobs}}
}
dataplane=$work/installed/sluice-dataplane controlplane=$work/installed/sluice-controlplane
gateway=$work/installed/sluice-gateway jobs_daemon=$work/installed/sluice-jobs

restart_controlplane() { stop_cleanly "$1-cp" && start_controlplane "$1" && wait_for site_agrees; }
restart_jobs() { stop_cleanly "$1" && start_jobs "$1" r1; }
replace_dataplane() {
  ask_of "$1" dataplane replace >out && collect "$1-dp" && wait_ready "$1" && wait_for site_agrees || return
  pid_of[$1-dp]=$(get_of "$1" .dataplane.pid status)
}

# Prints the daemons whose program has been replaced since they started.
outdated() {
  local daemon
  for daemon in r{1,2,3}-{cp,dp} g1 g2 jobs; do
    [[ $(readlink "/proc/${pid_of[$daemon]}/exe") == "$work"/installed/*[a-z] ]] || echo "$daemon"
  done
}

install_release "$previous/build"
start systemd "$source_root/tests/e2e/service_manager.py" "$work/notify"
wait_for logged systemd listening
export NOTIFY_SOCKET=$work/notify
start_ledger_site 40
record old_gateways

install_release "$build"
for n in 1 2 3; do
  operate restart_controlplane "r$n"
  [ "$n" = 3 ] || operate restart_gateway "g$n"
  [ "$n" != 2 ] || record no_old_gateways
  [ "$n" != 1 ] || operate restart_jobs jobs
  operate replace_dataplane "r$n"
done
check "every daemon has been upgraded" prints '' outdated

# A dataplane may be older than its control plane, but not newer.
install_release "$previous/build"
for n in 3 2 1; do
  operate replace_dataplane "r$n"
  [ "$n" != 1 ] || operate restart_jobs jobs
  [ "$n" != 2 ] || record old_gateways
  [ "$n" = 3 ] || operate restart_gateway "g$n"
  operate restart_controlplane "r$n"
done
check "every daemon has been downgraded" prints '' outdated
check_ledger
finish
