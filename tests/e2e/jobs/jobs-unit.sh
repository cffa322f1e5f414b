#!/usr/bin/env bash
# The unit of sluice-jobs under a real systemd, with the default directory and with another one.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root tun
# shellcheck source=tests/support/systemd.sh
. "$source_root/tests/support/systemd.sh"

optional_daemons=(sluice-jobs)
start_systemd
ask_of() { in_systemd sluice "${@:2}"; }
result() { ask job result "$id" --tenant main --timeout 60; }

check "setup starts a router with jobs" ask setup --local --jobs
pid=$(in_systemd systemctl show --value -p MainPID sluice-jobs)
is "the daemon has its user, no capability, and a filter" \
  "$(in_systemd sed -nE 's/^(Uid|CapBnd|Seccomp):\t(\w+).*/\2/p' "/proc/$pid/status" | xargs)" \
  "$(id -u sluice-jobs) 0000000000000000 2"
ask config set jobs.min-free-mb 1 >/dev/null && ask config commit >/dev/null
start echo "$sluice" answer echo --file /etc/sluice/first/echo.agent
submit() { ask job submit @echo --data hello --key first --file /etc/sluice/first/asker.agent; }
wait_for submit
id=$(submit)
is "a job runs" "$(result)" hello
stop echo
check "a backup succeeds" ask backup "$work/backup"

in_systemd systemctl stop sluice-jobs
in_systemd mv /var/lib/sluice-jobs '/var/lib/other jobs'
ask config set jobs.directory '/var/lib/other jobs' >/dev/null && ask config commit >/dev/null
check "setup follows a moved directory" ask setup
is "which has the result" "$(result)" hello
check "setup is undone" ask setup --undo
is "which disables the unit" "$(in_systemd systemctl is-enabled sluice-jobs || true)" disabled
stop_systemd
finish
