#!/usr/bin/env bash
# What an operator sees of jobs in a cluster where only router r has a daemon, and who may use the daemon's socket.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../cluster.sh"
needs root tun
# shellcheck source=tests/e2e/jobs/jobs.sh
. "$(dirname "$0")/jobs.sh"
# shellcheck source=tests/e2e/jobs/requests.sh
. "$(dirname "$0")/requests.sh"
# shellcheck source=tests/e2e/console/browser.sh
. "$(dirname "$0")/../console/browser.sh"

tenants=${tenants/name: one/name: one, seal: offered, jobs: true}
more_ports='  - {name: local, device: local, addresses: [169.254.1.1/28], descriptors: 256}'
side_by_side
start_cluster 'r s' 'role: trunk' "jobs: {directory: $work/jobs, min-free-mb: 0}
api: {group: $(getent group 65534 | cut -d: -f1), secrets-need-root: true}"
wait_for agrees r
problems() { get_of "$1" '[.problems[].name | select(test("^(jobs|service)_"))] | join(" ")' status; }
commit() { ask config set "$@" && ask config commit; } >"$work/out"

# ---- Access.
touch /run/sluice-command
mount --bind "$sluice" /run/sluice-command
as_member() { setpriv --reuid 4242 --regid 65534 --clear-groups "$@"; }
member() { as_member /run/sluice-command --socket /run/r/api.sock "$@"; }
# Sends a PassRequest for the daemon of tenant 1.
gets_pass() {
  as_member /usr/bin/python3 -c 'import socket
link = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
link.connect("/run/r/jobs.sock")
link.send(b"\xff not a message")
link.send(bytes([0x12, 2, 8, 1]))
assert b"sluice-pass1." in link.recv(4096)'
}
check "another user gets no pass from the socket" not gets_pass
check "and is logged" wait_for logged r-cp 'jobs_connection_rejected user=4242'
{ grep -v '^sluice-jobs:' /etc/passwd && echo 'sluice-jobs:x:4242:4242::/:/usr/sbin/nologin'; } >/run/passwd
mount --bind /run/passwd /etc/passwd
check "the user sluice-jobs does, although it is newer than the socket" gets_pass
check "api.secrets-need-root covers the operator's pass" refused 'only root' member job list --tenant 1
check "which is in the audit log" \
  wait_for logged r-cp 'call=Passes.IssueJobOperatorPass subject="tenant=1" result=refused'
commit jobs.directory "$work/database"
check "it also covers the daemon's directory" refused 'only root' member config rollback

# ---- Problems, metrics and services.
becomes "a cluster without a daemon has a problem" jobs_down problems s
start_jobs jobs
becomes "one daemon is enough for all routers" '' problems s
issue web web
wait_for operation web op=list
for _ in 1 2 3 4; do submit web @report/build >"$work/out"; done
run_job web '@report/build&lifetime=1' >"$work/out"
becomes "a failed job is a problem" jobs_failed problems r
check "of a service, not of the router" wait_for ask status --strict
becomes "the metrics count jobs by state" '0 0 1 0 4' metric sluice_jobs_stored
becomes "the other router shows the jobs of a service without replicas" '4 1' \
  get_of s '"\(.jobs.waiting) \(.jobs.failed)"' service show report/build
check "also as text" grep '4 waiting, 0 running, 1 failed' <(ask_of s service show report/build)
start_console s
start_browser
visit "$link"
check "the console lists the service" shows table report/build
view 'service?name=report/build&tenant=1'
check "its page has the waiting jobs" shows .tile 'Waiting jobs4'
check "and the failed ones" shows .tile 'Failed jobs1'
view jobs
check "single jobs need the daemon's router" shows .failed 'not on this router'
visit about:blank
stop console
start_console r
visit "$link"
view "jobs?state=failed&id=$(get '.jobs[0].id' job list --state waiting --tenant 1)"
check "which lists them, without secrets" shows table @report/build 'hidden by api.secrets-need-root'
check "and says why one waits" shows .facts 'no replica'
check "without errors" prints '' browser_errors
stop_browser
commit jobs.service-jobs 4
becomes "the daemon follows a new limit" 'jobs_nearly_full jobs_failed' problems r

# ---- Deletion.
check "a router without the daemon cannot delete jobs, and says so" refused 'jobs may still exist' \
  ask_of s store delete --tenant 1 --yes
commit tenants.one.jobs false
check "cluster check compares the setting" wait_for refused "'jobs' of tenant 1" ask_of s cluster check
is "store delete deletes jobs, even after an opt-out" "$(get .jobs store delete --tenant 1 --yes)" 5
commit tenants.one.jobs true
becomes "none is left" '' operation web op=list
becomes "and no problem" '' problems r
kill9 jobs
becomes "a daemon that has vanished is a problem" jobs_down problems r
finish
