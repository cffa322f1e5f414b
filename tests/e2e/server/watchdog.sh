#!/usr/bin/env bash
# The watchdog under a real systemd: it restarts a daemon that hangs, and does not kill one that starts with many
# routes, is paused, is replaced, or was started before its unit had a watchdog.
#
#   AGENTS=20000   the number of agents, each of which has a route
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root tun
# shellcheck source=tests/support/systemd.sh
. "$source_root/tests/support/systemd.sh"
agents=${AGENTS:-20000}
patience_s=$((patience_s + agents / 20000))
mount -o remount,size=$((1024 + agents / 10000))m /run

optional_daemons=()
start_systemd
ask_of() { in_systemd sluice "${@:2}"; }
systemctl() { in_systemd systemctl "$@"; }
# property DAEMON NAME
property() { systemctl show --value -p "$2" "sluice-$1"; }
restarts() { echo "$(property dataplane NRestarts) $(property controlplane NRestarts)"; }
# set_watchdog DAEMON SECONDS
set_watchdog() {
  printf '[Service]\nWatchdogSec=%s\n' "$2" >"$unit_folder/sluice-$1.service.d/watchdog.conf"
  systemctl daemon-reload
}
limit_s=30
# A daemon that has stopped feeding the watchdog is killed within this time.
outlast_watchdog() { rest_ms $(((limit_s + 3) * 1000)); }
# The last agent of the file is a listener on h1.
forwards() { ping_as h1 asker 10.77.1.1 last --count 3; }
is_serving() { wait_ready r && wait_for forwards; }

host h1
veth - eth1 h1 eth0
configure_link h1 eth0 10.77.1.2/24
sysctl -qw net.ipv4.conf.eth1.arp_ignore=1
awk -v n="$agents" -v last="$(agent last)" 'BEGIN {
  for (i = 1; i < n; i++) printf "fleet/test/many/%d 1 10.77.1.2:%d\n", i, 10000 + i % 20000
  print last, 1, "10.77.1.2:7700"
}' >"$work/agents"
(umask 077 && cat >/etc/sluice/sluice.yaml) <<YAML
router: {name: r}
dataplane: {workers: [$core], idle: adaptive, huge-pages: off, memory-mb: 512, mbufs: 32768}
ports:
  - {name: p1, device: "net_af_packet0,iface=eth1", addresses: [10.77.1.1/24]}
$tenants
agents-file: $work/agents
store: {agents: $((agents + 1000))}
YAML
# shellcheck disable=SC2016  # for systemd
printf '[Service]\nExecStopPost=/bin/echo ended by $SERVICE_RESULT\n' \
  >"$unit_folder/sluice-dataplane.service.d/result.conf"
# The control plane gets the dataplane's much shorter limit, so that the same waits test both.
set_watchdog controlplane $limit_s

# ---- No false alarms.
began=$SECONDS
check "both daemons start" systemctl start sluice-dataplane sluice-controlplane
is "the dataplane's watchdog is armed" "$(property dataplane WatchdogUSec)" ${limit_s}s
options last 10.77.1.1
run_as h1 last listen "${given[@]}" --no-register --local 10.77.1.2:7700
check "the last of $agents agents is reached" is_serving
note "the start took $((SECONDS - began)) s"
outlast_watchdog
is "neither daemon is killed during or after the start" "$(restarts)" "0 0"

before=$(property dataplane MainPID)
check "the dataplane is replaced" ask dataplane replace
check "by another process" test "$before" != "$(property dataplane MainPID)"
check "which forwards" is_serving
outlast_watchdog
is "and is not killed" "$(restarts)" "0 0"

systemctl kill --signal STOP sluice-dataplane sluice-controlplane
rest_ms $((limit_s * 1000 * 3 / 4))
systemctl kill --signal CONT sluice-dataplane sluice-controlplane
check "both survive a pause of three quarters of the limit" is_serving
is "without a restart" "$(restarts)" "0 0"

# ---- Hangs.
: >"$work/hang.log"
start hang in_systemd "$source_root/tests/support/hang_worker.py" "$(property dataplane MainPID)" 0 sending
wait_for logged hang attached
start_in h1 traffic ping -q -i 0.2 10.77.1.1
wait_for logged hang hangs
began=$SECONDS
becomes "a dataplane with a hung worker is restarted" "1 0" restarts
note "the restart came after $((SECONDS - began)) s"
check "by the watchdog" logged sluice-dataplane '^ended by watchdog'
check "and forwards again" is_serving
stop traffic
collect hang

# ---- An upgrade gives the unit of a running dataplane its first watchdog. Meanwhile, the control plane hangs.
set_watchdog dataplane 0
systemctl restart sluice-dataplane
wait_for is_serving
set_watchdog dataplane $limit_s
check "a dataplane without a watchdog is replaced after the unit has got one" ask dataplane replace
before=$(property dataplane MainPID)
systemctl kill --signal STOP sluice-controlplane
outlast_watchdog
is "the new process is not killed" "$(property dataplane MainPID)" "$before"
becomes "a hung control plane is restarted" 1 property controlplane NRestarts
check "and serves again" is_serving

stop last
check "the units stop" systemctl stop sluice-controlplane sluice-dataplane
stop_systemd
finish
