#!/usr/bin/env bash
# The disk of the store becomes full (store-start-full.sh: it is full at the start). New agents are refused with the
# reason, known agents are served and can renew, and status and metrics show the failure. When there is space again, the
# store works again automatically, and nothing that was confirmed is lost.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

mkdir "$work/disk"
mount -t tmpfs -o size=24m,mode=755 tmpfs "$work/disk"
write_router r <<YAML
$two_ports
leases: {default-s: 2, min-s: 1, grace-s: 10}
store: {directory: $work/disk/store, overlay-mb: 1}
YAML
start_router r 1 2
listen_as h2 bob 10.77.2.1
start_signer dan h2 10.77.2.1
check "the store reports no error" prints '' get .store.error status

# Agents of another tenant, to be deleted later.
for i in {1..400}; do echo "$(agent "other$i") 2 10.77.1.9:$i"; done | ask agent add --from - >"$work/out"
others() { get '[.agents[]? | select(.tenant == 2)] | length' agent list --tenant 2; }

failing() { [ -n "$(get .store.error status)" ]; }
dd if=/dev/zero of="$work/disk/filler" bs=64k 2>"$work/out" || true
# The store's log has some reserved space, so fill it with agents of eight kilobytes each.
large=()
for i in {10..39}; do large+=(--capability "filler$i/$(printf 'x%.0s' {1..240})"); done
n=0
more() {
  n=$((n + 1))
  ask agent add "$(agent "filler$n")" "10.77.1.9:$((7000 + n))" --tenant 1 "$@" >"$work/out" 2>&1 || true
}
until failing || [ "$n" -gt 400 ]; do more "${large[@]}"; done
# Use up the rest of pages and of deleted files with small agents, until the disk stays full.
stays_full() {
  for _ in {1..30}; do
    failing || return 1
    sleep 0.1
  done
}
until stays_full || [ "$n" -gt 800 ]; do
  dd if=/dev/zero of="$work/disk/filler$n" bs=4k 2>"$work/out" || true
  until failing || [ "$n" -gt 800 ]; do more; done
done
note "full after $n agents"
check "a full disk is noticed" failing
check "status shows the failing store" bash -c \
  "'$sluice' --socket /run/r/api.sock status | grep -qiE 'store +failing for .*(space|full)'"
check "the log contains the failure and a remedy" logged r-cp 'event=store_failed .*remedy='
status=0
ask agent add "$(agent late)" 10.77.1.9:9 --tenant 1 >"$work/said" 2>&1 || status=$?
is "an agent cannot be added" "$status" 1
check "the error contains the reason" grep -qiE 'space|full' "$work/said"
is "the refused agent is not listed" "$(get "[.agents[]? | select(.name == \"$(agent late)\")] | length" agent list)" 0
status=0
options carol 10.77.1.1
# lint: allow limit: it must be refused
in_host h1 timeout 60 "$sluice" listen "${given[@]}" --timeout 1 >"$work/said" 2>&1 || status=$?
is "an agent cannot register" "$status" 1
check "the agent gets the reason" grep -qE 'currently cannot save changes' "$work/said"
check "a deletion fails with the reason and a remedy" \
  refused 'nothing was deleted; tenant 2 still has all 400 agents; repeat the command when .*: .*([Ss]pace|full)' \
  ask store delete --tenant 2 --yes
is "no agent was deleted" "$(others)" 400
renewed() { get .renewed_ns agent show "$1"; }
has_renewed() { [ "$(renewed "$1")" -gt "$2" ]; }
for name in "$(agent bob)" e2e/test/plain/dan; do
  check "known agents are renewed: $name" wait_for has_renewed "$name" "$(renewed "$name")"
done
becomes "the metric shows the failure" 1 metric sluice_store_failing
told() { grep -c "event=$1" "$work/r-cp.log" || true; }
is_told_once() { [ "$(told store_failed)" = $(($(told store_works) + 1)) ]; }
check "each failure is logged once" wait_for is_told_once

works() { gets '' .store.error status; }
# Make enough space for the waiting changes, but not for a deletion.
for _ in {1..40}; do
  truncate -s -4096 "$work/disk/filler"
  # lint: allow limit: the loop frees more space if this was not enough
  if poll 1 works; then break; fi
done
wanted='deleted only 0 agents .*; 400 more agents were deleted but .*; 0 agents are left; .*: .*([Ss]pace|full)'
check "a partial deletion reports what was deleted" refused "$wanted" ask store delete --tenant 2 --yes
rm "$work"/disk/filler*
check "the store works again when there is space" wait_for works
check "the log says that the store works" logged r-cp 'event=store_works'
waiting_none() { gets 0 .store.waiting status; }
check "no change waits to be written" wait_for waiting_none
listen_as h1 carol 10.77.1.1
is "agents register again" "$(get .origin agent show "$(agent carol)")" registered
kill9 r-cp
start_controlplane r
both=$(get .origin agent show "$(agent carol)")/$(get .origin agent show "$(agent bob)")
is "registered agents are known after a restart" "$both" registered/registered
is "the rest of the partial deletion was completed" "$(others)" 0

finish
