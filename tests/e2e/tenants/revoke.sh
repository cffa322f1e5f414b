#!/usr/bin/env bash
# Revocations on three routers: they end leases everywhere, and hold after an absence, a restore, a rollback, and a
# start at which no other router answers. Prints how long messages of a revoked agent still pass.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../cluster.sh"
rate=500

host_of=([1]=agents [2]=agents [3]=far)
side_by_side
start_cluster 'r s t' 'role: trunk' 'leases: {restart-grace-s: 1}'
for name in "${routers[@]}"; do check "router $name finds the others" wait_for agrees "$name"; done
ask_of s store backup /run/s/backup >"$work/out"

has_agent() { prints 1 get_of "$1" "[.agents[] | select(.name == \"$2\")] | length" agent list; }
registers() { # HOST SHORT ROUTER-ADDRESS ROUTER
  options "$2" "$3" 1 "$4"
  in_host "$1" "$sluice" ping "router/$4" "${given[@]}" --count 1
}
arrived() { grep -c ' #' "$work/bob.log" || true; }
has_arrived() { [ "$(arrived)" -ge "$1" ]; }
forwarded() { for name in r s; do get_of "$name" '[.ports[].counters.forwarded] | add' stats; done; }

# ---- Eve sends from r, with a standby at s, to bob at t. She is revoked at t.
options bob 10.77.3.1 1 t
start_in far bob "$sluice" listen "${given[@]}" --show --count 1000000
wait_for logged bob listening
options eve 10.77.1.1 1 r
run_as agents eve send "$(agent bob)" "${given[@]}" --router 10.77.2.1 --rate $rate "${endless[@]}"
check "her messages arrive" wait_for has_arrived 100
check "she has a standby" wait_for has_agent s "$(agent eve)"
before=$(arrived)
began=$(date +%s%3N)
is "the others confirm" "$(get_of t '.confirmed | join(" ")' revoke --tenant one "$(agent eve)" --wait 30)" "r s"
took=$(($(date +%s%3N) - began))
passed=$(forwarded)
check "her leases have ended when the command returns" not has_agent r "$(agent eve)"
check "also the standby" not has_agent s "$(agent eve)"
# She has moved to her standby if r was slow for a moment.
denied_at() { get_of "$1" '[.ports[].drops[] | select(.reason == "source_denied") | .count] | add // 0' drops; }
denied() { [ $(($(denied_at r) + $(denied_at s))) -ge "$1" ]; }
check "her messages are dropped" wait_for denied 50
is "and none is forwarded" "$(forwarded)" "$passed"
note "the command took $took ms; messages passed for $((($(arrived) - before) * 1000 / rate)) ms after it was started"
kill9 eve
check "she cannot register again" refused 'have been revoked' registers agents eve 10.77.2.1 s
check "the log has the word for it" wait_for logged s-cp 'event=request_refused .* denial=revoked'
is "the record names its user" "$(get_of r '.revocations[0].user | test("root")' revoked)" true

# ---- A pass: by its file, and by its service, for which a new one works at once.
answers() { # INSTANCE: with a new pass
  ask_of r pass create e2e/test/web --tenant 1 --offer web --router 10.77.1.1 --file "$work/$1.agent" >"$work/out"
  start_in agents "$1" "$sluice" answer web --file "$work/$1.agent"
  wait_for gets 1 '.agents | length' agent list --prefix e2e/test/web/
}
check "an agent with a pass registers" answers first
check "its id is not revoked for another tenant" refused 'is in use by tenant 1, not 2' \
  ask revoke --tenant 2 "$(get '.passes[0].id' pass list)"
is "its service is revoked" "$(get .leases_ended revoke --tenant 1 e2e/test/web --wait 30)" 1
check "a new pass works at once" answers second
is "its record will end with it" "$(get_of s '.revocations[0] | "\(.kind) \(.ends_ns > 0)"' revoke --wait 30 \
  --file "$work/second.agent")" "pass true"
check "and its lease has ended" gets 0 '.agents | length' agent list --prefix e2e/test/web/
kill9 first
kill9 second

# ---- Router t is off while bob, whose lease it has stored, is revoked.
kill9 t-cp
kill9 t-dp
kill9 bob
check "the command names the router and fails" refused 'not confirmed by t' \
  ask revoke --tenant 1 "$(agent bob)" --wait 0.2
is "so does the list" "$(get '[.unconfirmed[].name | select(. == "t")] | length' revoked)" 1
: >"$work/t-cp.log"
start_dataplane t
plug 3 t
start_controlplane t
# On a machine that is too busy for the routers to meet in time, t says so, and ends the lease when they have.
logged t-cp revocations_unchecked && wait_for not has_agent t "$(agent bob)"
check "it has restored the lease" logged t-cp 'event=restored .*leases=1'
check "but has ended it before it serves" not has_agent t "$(agent bob)"
check "and refuses him" refused 'have been revoked' registers far bob 10.77.3.1 t

# ---- Router s loses its store, and gets a backup from before all revocations.
kill9 s-cp
rm -r /run/s/state/store
"$sluice" store restore /run/s/backup --directory /run/s/state/store >"$work/out"
start_controlplane s
knows_all() { [ "$(get_of "$1" '.revocations | length' revoked)" = 4 ]; }
logged s-cp revocations_unchecked && wait_for knows_all s
check "the restored router knows all before it serves" knows_all s

# ---- An undo reaches all; a rollback of the configuration undoes nothing.
ask_of s revoke --undo --tenant 1 "$(agent bob)" --wait 30 >"$work/out" || true
check "after an undo he registers" wait_for registers far bob 10.77.3.1 t
ask config set leases.max-s 1800 >"$work/out"
ask config commit >"$work/out"
check "the configuration is rolled back" ask config rollback
check "deleting the tenant's data keeps its revocations" ask store delete --tenant 1 --yes

# ---- Router r starts alone.
for name in "${routers[@]}"; do kill9 "$name-cp"; done
start_controlplane r
check "it says that it could not ask" logged r-cp event=revocations_unchecked
check "it serves" wait_for registers agents bob 10.77.1.1 r
check "and refuses what its store has" refused 'have been revoked' registers agents eve 10.77.1.1 r
check "it still names the others" refused 'not confirmed by s' ask revoke --tenant 1 0123456789abcdef
finish
