#!/usr/bin/env bash
# The disk of the router's state is full or read-only when the control plane starts. It must serve all agents in the
# store, even with a restarted dataplane, refuse new agents with the reason, and store changes again as soon as the disk
# allows it. Other errors of the store must prevent the start.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

state=/run/r/state
mkdir -p "$state"
mount -t tmpfs -o size=8m,mode=755 tmpfs "$state"
# Without fsync per write the log reserves no space that a start could use.
write_router r <<YAML
$two_ports
store: {overlay-mb: 1, fsync: interval}
YAML
start_router r 1 2
listen_as h2 bob 10.77.2.1 --capability e2e/echo
ask agent add "$(agent printer)" 10.77.1.2:7999 --tenant 2 >"$work/out"
ask peer add router-x 10.77.2.9 >"$work/out"
start_send h1 alice 10.77.1.1 bob "${endless[@]}" --rate 500 --notify

failing() { [ -n "$(get .store.error status)" ]; }
works() { gets '' .store.error status; }
who() { get '[.agents[]? | "\(.name | split("/")[2]) \(.origin)"] | sort | join(", ")' agent list; }
# Succeeds if alice's messages are being forwarded.
flows() {
  local at
  at=$(counted forwarded)
  farther() { [ "$(counted forwarded)" -gt $((at + 200)) ]; }
  wait_for farther
}
told() { grep -c "event=$1" "$work/r-cp.log" || true; }
fill() {
  dd if=/dev/zero of="$state/filler" bs=64k 2>"$work/out" || true
  dd if=/dev/zero of="$state/filler-" bs=4k 2>"$work/out" || true
  is "the disk is full" "$(df --output=avail "$state" | tail -n 1 | tr -d ' ')" 0
}
crash_and_start() {
  kill9 r-cp
  start_controlplane r
}
# nothing_new WHAT TEXT: checks that new agents are refused and that the status contains the reason.
nothing_new() {
  check "$1: status shows the failure" \
    bash -c "'$sluice' --socket /run/r/api.sock status | grep -qE 'store +failing for .*$2'"
  check "$1: store status shows it" bash -c \
    "'$sluice' --socket /run/r/api.sock store status | grep -qE 'failing for .*$2'"
  becomes "$1: the metric shows it" 1 metric sluice_store_failing
  check "$1: no agent can be added" refused "$2" ask agent add "$(agent late)" 10.77.1.9:9 --tenant 1
  options dave 10.77.1.1
  check "$1: no agent can register, and it gets the reason" refused 'currently cannot save changes' \
    in_host h1 timeout 60 "$sluice" listen "${given[@]}" --timeout 1
}

# ---- Full, after a power cut: both processes start with the existing store.
check "before the failure alice's messages are forwarded" flows
before=$(who)
kill9 r-cp
kill9 r-dp
fill
start_dataplane r
plug 1
plug 2
start_controlplane r
is "full: all agents are known" "$(who)" "$before"
is "full: their capabilities are known" "$(get '.capabilities | join(" ")' agent show "$(agent bob)")" e2e/echo
is "full: the peer is known" "$(get '[.peers[].name] | join(" ")' peer list)" router-x
check "full: the new dataplane has the routes" flows
nothing_new full 'No space left on device'
check "full: the log contains the failure and a remedy" logged r-cp 'event=store_failed .*No space left.*remedy='
crash_and_start
is "full: all agents are known after another kill" "$(who)" "$before"
check "full: the store can be verified" ask store verify
check "full: the store can be backed up to another disk" ask store backup "$work/backup-full"
stop r-cp
start_controlplane r
is "full: all agents are known after an orderly stop" "$(who)" "$before"
check "full: the store still reports the failure" failing
is_told_thrice() { [ "$(told store_failed)" = 3 ]; }
check "full: the failure is logged once for each start" wait_for is_told_thrice

rm "$state"/filler*
check "the store works again when there is space" wait_for works
check "the log says that the store works" logged r-cp 'event=store_works'
listen_as h1 carol 10.77.1.1
check "a new agent is reached" ping_as h2 erin 10.77.2.1 carol --count 3 --timeout 60
wait_gone erin
now=$(who)
crash_and_start
is "all agents are known after a kill" "$(who)" "$now"
check "store verify finds no damage" ask store verify

# ---- Read-only.
kill9 r-cp
mount -o remount,ro "$state"
sum_of() { find "$state" -type f -exec sha256sum {} + | sort -k 2; }
sum=$(sum_of)
start_controlplane r
is "read-only: all agents are known" "$(who)" "$now"
nothing_new read-only 'mounted read-only'
check "read-only: messages are forwarded" flows
check "read-only: --check accepts it" "$controlplane" --check --config "$work/r.yaml"
sed -e "s|run-dir: [^,]*, state-dir: [^}]*|run-dir: $state, state-dir: $state/new|" "$work/r.yaml" >"$work/new.yaml"
for key in run-dir state-dir; do
  check "read-only: --check refuses it as $key" refused \
    "router.$key: .* Read-only file system; remount its file system read-write" \
    "$controlplane" --check --config "$work/new.yaml"
done
sed -e 's|run-dir: [^,]*, state-dir: [^}]*|run-dir: /run/other, state-dir: /run/other/state|' \
  -e "s|^store: {|&directory: $state/store, |" "$work/r.yaml" >"$work/other.yaml"
echo 'metrics: {listen: off}' >>"$work/other.yaml"
check "read-only: no other control plane can open the store" \
  refused 'store: .* has this store open' "$controlplane" --config "$work/other.yaml"
check "read-only: no other control plane can use the state directory" refused 'is in use by another control plane' \
  "$controlplane" --config "$work/r.yaml"
check "read-only: the store can be verified" ask store verify
check "read-only: the store can be backed up to another disk" ask store backup "$work/backup"
check "read-only: it cannot be backed up to its own disk" refused 'mounted read-only' ask store backup "$state/backup"
is "read-only: no file has changed" "$(sum_of)" "$sum"
mount -o remount,rw "$state"
check "the store works again when the disk is writable" wait_for works
check "writable again: no other control plane can open the store" refused 'store: .* has this store open' \
  "$controlplane" --config "$work/other.yaml"
ask agent add "$(agent late)" 10.77.1.9:9 --tenant 1 >"$work/out"
late=$(who)
crash_and_start
is "writable again: all agents are known after a kill" "$(who)" "$late"

# ---- The backups are complete.
stop r-cp
for backup in backup-full backup; do
  check "$backup has no damage" "$sluice" store verify --directory "$work/$backup"
done
check "the backup can be restored" "$sluice" --config "$work/r.yaml" store restore "$work/backup" --replace
mount -o remount,ro "$state"
start_controlplane r
is "restored on a read-only disk: all agents are known" "$(who)" "$now"
check "restored on a read-only disk: no other control plane can open the store" \
  refused 'store: .* has this store open' "$controlplane" --config "$work/other.yaml"
mount -o remount,rw "$state"
check "the restored store works when the disk is writable" wait_for works
check "no other control plane can open the restored store" \
  refused 'store: .* has this store open' "$controlplane" --config "$work/other.yaml"

# ---- No store to serve, or another error than a full disk: the start is refused, with a remedy.
stop r-cp
mkdir "$work/small"
mount -t tmpfs -o size=64k,mode=755 tmpfs "$work/small"
sed -i "s|$state/store|$work/small/store|" "$work/other.yaml"
dd if=/dev/zero of="$work/small/filler" bs=4k 2>"$work/out" || true
check "a new store on a full disk is refused" \
  refused "store: .*$work/small/store.*No space left.*free space on the file system of" \
  "$controlplane" --config "$work/other.yaml"
mount -o remount,ro "$work/small"
check "a new store on a read-only disk is refused" refused "store: .*$work/small/store.*read-only.*read-write" \
  "$controlplane" --config "$work/other.yaml"
mount -o remount,rw "$work/small"
rm -r "$work/small/filler" "$work/small/store"
touch "$work/small/store"
check "a file as the store's directory is refused" refused "store.directory: .*$work/small/store.* is not a directory" \
  "$controlplane" --config "$work/other.yaml"
finish
