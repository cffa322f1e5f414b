#!/usr/bin/env bash
# Under load, nobody reads the log of either process; then the disk of the store hangs. Each time messages flow, status
# answers within a second and names the problem, no lease ends, and a bond fails over.
#
#   LONG=1   each hangs for a minute
# shellcheck source=tests/e2e/rack/switch.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/switch.sh"
hang_s=10 rate=500 # longer than a lease with its grace
[ -z "${LONG:-}" ] || hang_s=60 rate=5000

export SLUICE_DISK_HANGS=$work/hangs
hang_disk() { touch "$SLUICE_DISK_HANGS"; }
resume_disk() { rm "$SLUICE_DISK_HANGS"; }
mkfifo "$work/pipe"
# shellcheck disable=SC2016  # for the inner shell
start reader bash -c 'exec cat <>"$0" >>"$1"' "$work/pipe" "$work/r-dp.log"
printf '#!/bin/sh\nexec %s "$@" 2>%s\n' "$dataplane" "$work/pipe" >"$work/dataplane"
printf '#!/bin/sh\nLD_PRELOAD=%s exec %s "$@" 2>%s\n' "$build/tests/support/libhanging_disk.so" "$controlplane" \
  "$work/pipe" >"$work/controlplane"
dataplane=$work/dataplane controlplane=$work/controlplane
chmod +x "$dataplane" "$controlplane"

start_switch
for n in 1 2; do
  cable "$n"
  vsctl add-port br0 "s$n"
done
attach 2
write_router r <<YAML
ports:
  - name: up
    members: ["net_af_packet1,iface=m1", "net_af_packet2,iface=m2"]
    bond: active-backup
    addresses: [10.77.2.1/24]
$tenants
leases: {default-s: 6, max-s: 6, grace-s: 2}
metrics: {listen: "127.0.0.1:9464"}
YAML
start_router r
wait_for states_are up 'active standby'
start_signer signer h2 10.77.2.1
listen_as h2 bob 10.77.2.1
start_send h2 alice 10.77.2.1 bob "${endless[@]}" --rate "$rate"
options late 10.77.2.1
late=("${given[@]}")

has() { gets true "any(.problems[]; .name == \"$1\")" status; }
forwards_beyond() { [ "$(counted forwarded)" -gt "$1" ]; }
# lint: allow limit: messages must not wait for what hangs
flows() { wait_for 10 forwards_beyond $(($(counted forwarded) + rate / 2)); }
# endure CABLE STATES PROBLEM: the checks while something hangs. The cable is that of the active member.
endure() {
  local until=$((SECONDS + hang_s)) longest_ms=0 began took_ms
  set_cable "$1" down
  check "the bond fails over" wait_for states_are up "$2"
  check "a new agent is heard" "${@:4}"
  while [ "$SECONDS" -le "$until" ]; do
    flows || bail "no messages flow"
    began=$(now_ms)
    ask status >"$work/out"
    took_ms=$(($(now_ms) - began))
    [ "$took_ms" -le "$longest_ms" ] || longest_ms=$took_ms
  done
  note "the slowest status took $longest_ms ms; $(counted forwarded) messages so far"
  check "messages flow, and status answers within 1 s" [ "$longest_ms" -lt 1000 ]
  check "status has $3" has "$3"
  is "no lease has ended" "$(metric_total lease_expirations)" 0
  set_cable "$1" up
}
wait_for flows

# ---- The log.
kill -STOP "${pid_of[reader]}"
yes | dd of="$work/pipe" bs=2 count=100000 oflag=nonblock 2>"$work/out" || true # fills the pipe
endure 1 'down active' log_lines_lost ping_as h2 early 10.77.2.1 router/r --count 1 --timeout 60
kill -CONT "${pid_of[reader]}"
check "the problem goes" wait_for not has log_lines_lost
check "the lines have waited" wait_for logged r-dp 'agent_registered .*test/early/'
wait_for states_are up 'standby active'
wait_gone early

# ---- The disk.
is_unconfirmed() {
  start_in h2 late "$sluice" listen "${late[@]}"
  wait_for ask agent show "$(agent late)"
}
listen_as h2 known 10.77.2.1
hang_disk
endure 2 'active down' disk_hangs is_unconfirmed
check "but not confirmed, although it has repeated its request" not logged late listening
check "commands that write fail" \
  wait_for refused 'the disk does not answer' ask agent add "$(agent printer)" 10.77.2.2:9000 --tenant 1
stop known
check "a known agent registers again after a restart" wait_for ping_as h2 known 10.77.2.1 router/r --count 1
resume_disk
check "the problem goes" wait_for not has disk_hangs
check "and agents register again" wait_for ping_as h2 last 10.77.2.1 router/r --count 1

for process in late alice bob signer; do stop "$process"; done

# ---- The end does not wait for the log.
kill -STOP "${pid_of[reader]}"
yes | dd of="$work/pipe" bs=2 count=100000 oflag=nonblock 2>"$work/out" || true
for process in r-cp r-dp; do
  stop "$process"
  is "$process ends in order" "$exit_status" 0
done
kill -CONT "${pid_of[reader]}"
finish
