#!/usr/bin/env bash
# The control plane is killed around a commit. One that is not confirmed comes back on time, and after a kill in the
# middle of one, file and router agree.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

write_router r <<<"$two_ports"
cp "$work/r.yaml" "$work/before.yaml"
start_router r 1 2
configure() { ask config "$@" >"$work/said" 2>&1 || { cat "$work/said"; return 1; }; }
rate() { get '.tenants[0].rate' config show; }
has_rate() { [ "$(rate)" = "$1" ]; }

# ---- Without a confirmation.
configure set tenants.one.rate 5
check "a commit for an hour" configure commit --confirm 1h
is "is in effect" "$(rate)" 5
configure set hold.time-ms 7
check "another one has to wait" refused 'has not been confirmed yet' ask config commit
kill9 r-cp
start_controlplane r
is "a new control plane still uses it" "$(rate)" 5
configure discard
configure rollback
configure set tenants.one.rate 5
asked_ms=$(now_ms)
check "a commit for two seconds" configure commit --confirm 2s
due_ms=$(($(now_ms) + 2000))
kill9 r-cp
start_controlplane r
ready_ms=$(now_ms)
check "is taken back" wait_for has_rate 0
wait_for logged r-cp event=config_not_confirmed
# The router's own time stamp does not depend on how soon this script runs.
back_ms=$(date -d "$(sed -n '/event=config_not_confirmed/{s/^time=\([^ ]*\).*/\1/p;q}' "$work/r-cp.log")" +%s%3N)
note "back after $((back_ms - asked_ms)) ms"
check "not too early" test "$back_ms" -ge $((asked_ms + 2000))
check "it comes back on time" test "$back_ms" -le $(((due_ms > ready_ms ? due_ms : ready_ms) + 1000))
is "with the same bytes in the file" "$(cmp "$work/before.yaml" "$work/r.yaml" && echo same)" same

# ---- While the control plane is down.
configure discard
configure set tenants.one.rate 5
configure commit --confirm 1s
kill9 r-cp
sleep 1.2
start_controlplane r
is "a control plane that starts after the time uses the old one" "$(rate)" 0

# ---- A control plane that is killed in the middle of a commit.
killed_commit() { # SECONDS: until the kill
  configure set tenants.one.rate 7
  cp "$work/r.yaml" "$work/old.yaml"
  ask config commit >"$work/out" 2>&1 &
  local commit=$! in_file=0
  sleep "$1"
  kill9 r-cp
  wait "$commit"
  start_controlplane r
  cmp -s "$work/old.yaml" "$work/r.yaml" || in_file=7
  note "killed after $1 s: the file has rate $in_file"
  [ "$(rate)" = "$in_file" ] || return 1
  [ "$in_file" = 0 ] || configure rollback || return 1
  configure discard
  cmp "$work/old.yaml" "$work/r.yaml"
}
for wait in 0.03 0.04 0.05 0.06 0.08; do
  check "file and router agree after a commit that was killed, and the old file comes back" killed_commit "$wait"
  grep "^# killed" "$work/.check"
done
finish
