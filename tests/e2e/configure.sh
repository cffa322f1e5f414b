#!/usr/bin/env bash
# A router that is configured by command while it runs: a commit takes effect at once or restarts what it must, and a
# file that was edited by hand is noticed. configure-kills.sh has the commits that meet a kill of the control plane.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

write_router r <<<"$two_ports"
cp "$work/r.yaml" "$work/before.yaml"
start_router r 1 2
configure() { ask config "$@" >"$work/said" 2>&1 || { cat "$work/said"; return 1; }; }
rate() { get '.tenants[0].rate' config show; }
burst_waits() { ask status | grep -qF 'dataplane.burst takes effect only after a restart of sluice-dataplane'; }

# ---- A commit.
check "a key is set in the candidate" configure set tenants.one.rate 2M
is "which changes nothing yet" "$(rate)" 0
check "a commit puts it into effect" configure commit --comment faster
is "at once" "$(rate)" 2000000
check "a rollback takes it back" configure rollback
is "with the same bytes in the file" "$(cmp "$work/before.yaml" "$work/r.yaml" && echo same)" same

# ---- One key that needs a restart does not hold up the others.
configure set dataplane.burst 16
configure set tenants.one.rate 3000
check "a commit names what waits for a restart" configure commit
check "and the process" grep -qF 'after a restart of sluice-dataplane' "$work/said"
is "the other key is in effect" "$(rate)" 3000
check "the status says what waits" burst_waits
configure rollback

# ---- What would stop the next start.
configure set dataplane.workers 1000
check "diff says that a core does not exist" configure diff
check "with the reason" grep -qF 'this machine has no core 1000' "$work/said"
check "a core that does not exist is refused" refused 'this machine has no core 1000' ask config commit
check "nothing has changed" cmp "$work/before.yaml" "$work/r.yaml"
sed 's/workers: .*/workers: [1000]/' "$work/before.yaml" >"$work/r.yaml"
check "a check of the file refuses it, too" refused 'no core 1000' ask config check
check "a reload warns of it" configure reload
check "with the reason" grep -qF 'no core 1000' "$work/said"
cp "$work/before.yaml" "$work/r.yaml"
configure reload
configure discard

# ---- By hand.
configure set tenants.one.rate 6
echo 'limits: {copies: 1024}  # by hand' >>"$work/r.yaml"
check "a file that was edited meanwhile is noticed, with the remedy" refused 'sluice config merge' ask config commit
configure merge
check "then both changes are committed" configure commit
is "the edited line is there" "$(tail -n 1 "$work/r.yaml")" 'limits: {copies: 1024}  # by hand'
is "the rate, too" "$(rate)" 6

# ---- Ten thousand agents, by the name of their tenant.
for n in $(seq 10000); do echo "e2e/many/a/$n one 10.77.2.2:$((10000 + n))"; done >"$work/agents"
began=$(date +%s%N)
check "ten thousand agents are added" ask agent add --from "$work/agents"
note "ten thousand agents in $((($(date +%s%N) - began) / 1000000)) ms"
is "config show names their origin" "$(get '.added.agents | length' config show)" 10000
is "the command can be repeated" "$(ask --json agent add --from "$work/agents" | jq -c .)" '{"added":0,"refused":[]}'
check "a tenant is known by its name" ask agent list --tenant one --limit 1

# ---- A commit that restarts both processes, which somebody starts again, as systemd does.
configure set hold.time-ms 8
check "without systemd, --restart is refused" refused 'works only if systemd' ask config commit --restart
configure discard
ask --json agent list | { sleep 1 && cat >"$work/out"; }
# lint: allow limit: the time of the stop is the subject
check "a reader that was slow does not hold up the stop" stop r-cp TERM 8
stop r-dp
# shellcheck disable=SC2016  # for the inner shell
keep_running() { start "$1" env NOTIFY_SOCKET=/run/none bash -c 'while :; do "$@"; sleep 0.2; done' - "${@:2}"; }
keep_running kept-dp "$dataplane" --config "$work/r.yaml"
keep_running kept-cp "$controlplane" --config "$work/r.yaml"
wait_ready r
configure set dataplane.burst 16
check "a commit restarts what has to be" configure commit --restart
note "$(tail -n 1 "$work/said")"
check "and says how long the router forwarded nothing" grep -q 'forwarded no messages for' "$work/said"
is "then the new value is in effect" "$(get .dataplane.burst config show)" 16
ask config reload >"$work/out"
is "after a reload, the router knows the file" "$(get '.running.file_changed // false' config diff)" false
sysctl -qw net.ipv6.conf.default.disable_ipv6=1
configure set dataplane.burst 32
configure add ports.p1.addresses fd88::1/64
check "a restart fails if the kernel refuses a new address" refused 'kernel refused address fd88::1/64' \
  ask config commit --restart
check "and so does a retry" refused 'kernel refused address fd88::1/64' ask config commit --idempotent
configure set dataplane.burst 16
check "a later restart succeeds" configure commit --restart
check "and warns of that address" grep -q '^warning: the kernel refused address fd88::1/64' "$work/said"
configure delete ports.p1.addresses fd88::1/64
configure set store.workers 1
configure set api.socket /run/r/other.sock
check "a commit restarts only the control plane, which has another socket then" configure commit --restart
check "and does not speak of an interruption" grep -q 'the router forwarded messages meanwhile' "$work/said"
finish
