#!/usr/bin/env bash
# Data that survives a restart: registered agents with the rest of their leases, and agents and peers added by command.
# After a kill of the control plane and after a power cut everything must work again without any action of the agents. A
# store that is damaged or used by another control plane must be refused with a remedy.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

# With this lease no agent sends a renewal for ten minutes.
write_router r <<YAML
$two_ports
leases: {default-s: 3600}
YAML
start_router r 1 2
listen_as h2 bob 10.77.2.1 --capability e2e/echo
ask agent add "$(agent printer)" 10.77.1.2:7999 --tenant 2 --capability e2e/print >"$work/out"
ask peer add router-x 10.77.2.9 >"$work/out"
start_send h1 alice 10.77.1.1 bob "${endless[@]}" --rate 2000 --notify
wait_for gets true '.ports[0].counters.forwarded > 1000' stats
begun=$(get .registered_ns agent show "$(agent bob)")
age_s() { get "(.lease_s * 1000000000 - .lease_left_ns) / 1000000000 | floor" agent show "$(agent bob)"; }
older_than() { [ "$(age_s)" -ge "$1" ]; }
wait_for older_than 2

# ---- The control plane is killed.
who() { get '[.agents[]? | "\(.name | split("/")[2]) \(.origin)"] | sort | join(", ")' agent list; }
for round in 1 2 3; do
  kill9 r-cp
  start_controlplane r
  is "round $round: all agents are known" "$(who)" "alice registered, bob registered, printer static"
done
is "bob's time of registration is unchanged" "$(get .registered_ns agent show "$(agent bob)")" "$begun"
check "bob's lease continues" older_than 2
is "bob's capabilities are unchanged" "$(get '.capabilities | join(" ")' agent show "$(agent bob)")" e2e/echo
is "the printer is found by its capability" "$(get '.members[0].name' agent resolve e2e/print)" "$(agent printer)"
is "the printer's tenant is unchanged" "$(get .tenant agent show "$(agent printer)")" 2
is "the peer is known" "$(get '[.peers[] | "\(.name) \(.address)"] | join(" ")' peer list)" "router-x 10.77.2.9:7600"
is "no agent had to register again" "$(get .registry.registrations status)" 0
is "status shows the number of restored agents" "$(get .store.restored_agents status)" 3
stop_stream h1 alice 10.77.1.1
wait_gone alice
wait_for accounted

# ---- An orderly stop and start; what was deleted stays deleted.
ask agent delete "$(agent printer)" >"$work/out"
ask peer delete router-x >"$work/out"
stop r-cp
start_controlplane r
is "deleted and unregistered agents are not restored" "$(who)" "bob registered"
is "the deleted peer is not restored" "$(get '.peers | length' peer list)" 0
check "no message was dropped during the restarts" prints '' all_drops
stop bob
is "no message was lost" "$(report bob .received)" "$sent"

# ---- Power cut: both processes are killed at once, while an agent only listens.
listen_as h2 bob 10.77.2.1
before=$(date +%s%N)
kill9 r-cp
kill9 r-dp
start_dataplane r
plug 1
plug 2
start_controlplane r
check "after a power cut the agents are reached at once" ping_as h1 erin 10.77.1.1 bob --count 3 --timeout 60
note "power cut: answers after $((($(date +%s%N) - before) / 1000000)) ms, with both processes started anew"
is "the agents did not register again" "$(get .registry.registrations status)" 1
stop bob
for short in erin bob; do wait_gone $short; done
ask agent add "$(agent printer)" 10.77.1.2:7999 --tenant 2 >"$work/out"

# ---- A store that another control plane uses.
start_refused() {
  local status=0
  timeout 60 "$controlplane" --config "$1" >"$work/said" 2>&1 || status=$?
  cat "$work/said"
  [ "$status" -eq 1 ] && grep -qE -- "$2" "$work/said"
}
sed 's|run-dir: [^,]*, state-dir: [^}]*|run-dir: /run/other, state-dir: /run/other/state|' \
  "$work/r.yaml" >"$work/other.yaml"
echo 'store: {directory: /run/r/state/store}
metrics: {listen: off}' >>"$work/other.yaml"
check "a second control plane cannot use the same store" start_refused "$work/other.yaml" \
  'store: .*/run/r/state/store.*process [0-9]+.*store\.directory'
check "the first one still works" is_ready r

# ---- A damaged store.
stop r-cp
cp -r /run/r/state/store "$work/good"
printf 'damage' | dd of=/run/r/state/store/MANIFEST bs=1 seek=40 conv=notrunc 2>"$work/out"
check "a damaged store is reported with the remedy" start_refused "$work/r.yaml" \
  '/run/r/state/store/MANIFEST.*sluice store restore.*move /run/r/state/store away'
rm -r /run/r/state/store
cp -r "$work/good" /run/r/state/store
start_controlplane r
is "with the good store all agents are known again" "$(who)" "printer static"
rm "$work/r-cp.log"
stop r-cp
cp -a /run/r/state/store "$work/moved"
mount -t tmpfs -o mode=700 tmpfs /run/r/state/store
cp -a "$work/moved/." /run/r/state/store
start_controlplane r
stop r-cp
umount /run/r/state/store
check "what is left under the mount point of its disk is no store" start_refused "$work/r.yaml" \
  'may have an old store, because no disk is mounted at /run/r/state/store'
mkdir -m 700 /run/r/state/elsewhere
cp -a "$work/moved/." /run/r/state/elsewhere
for source in elsewhere store; do
  mount --bind /run/r/state/$source /run/r/state/store
  if [ $source = store ]; then
    check "nor is what a bind mount has covered" start_refused "$work/r.yaml" 'may have an old store'
  else
    start_controlplane r
    stop r-cp
  fi
  umount /run/r/state/store
done
mv /run/r/state/store "$work/away"
check "a missing store is no first start" start_refused "$work/r.yaml" \
  'has no store, but this router had one before.*rm /run/r/state/store.expected'
check "nor can it be backed up" refused 'no backup was written.*has no store' \
  "$sluice" --config "$work/r.yaml" backup "$work/none"
rm /run/r/state/store.expected
start_controlplane r
is "without its store the router knows only its configuration" "$(get .registry.agents status)" 0

# ---- A slow start. No agent can renew before the link to the dataplane starts, so the grace counts from then. With
# millions of agents the route image delays the link. Here a port without an interface does, by 2 s: it could be the way
# to an agent outside the subnets.
short_leases='leases: {default-s: 3, min-s: 1, grace-s: 0, restart-grace-s: 5}'
stop r-cp
write_router r <<<"$two_ports
$short_leases"
start_controlplane r
ask agent add "$(agent far)" 192.0.2.1:7999 --tenant 1 >"$work/out"
listen_as h2 carol 10.77.2.1
kill9 r-cp
kill9 carol
write_router r <<YAML
ports:
$(port 1)
$(port 2)
$(port 3)
$tenants
$short_leases
YAML
: >"$work/r-cp.log"
start_controlplane r
wait_for logged r-cp event=lease_expired
logged_at_ms() { date -d "$(sed -n "/ event=$1 /{s/^time=\([^ ]*\).*/\1/p;q}" "$work/r-cp.log")" +%s%3N; }
after_start_ms() { echo $(($(logged_at_ms "$1") - $(logged_at_ms started))); }
check "the link starts late" test "$(after_start_ms link_connected)" -ge 1500
# Leases end at whole seconds, so this is 6 to 7 s. Counted from the start of the process, it would be 4 to 5 s.
check "a lease lasts for the grace after the link's start" test "$(after_start_ms lease_expired)" -ge 5500

# ---- After a boot, the dataplane comes later than the grace lasts.
stop r-cp
write_router r <<<"$two_ports
${short_leases/restart-grace-s: 5/restart-grace-s: 2}"
start_controlplane r
listen_as h2 dave 10.77.2.1
kill9 r-cp
kill9 dave
stop r-dp
: >"$work/r-cp.log"
start r-cp "$controlplane" --config "$work/r.yaml"
# lint: allow limit: three times the grace period
check "no lease ends while there is no dataplane" not poll 6 logged r-cp event=lease_expired
start_dataplane r
check "a dead agent's lease ends after it has come" wait_for logged r-cp event=lease_expired
finish
