#!/usr/bin/env bash
# `sluice store` on a running router: status, verify, backup, compaction and migration while agents are added and
# deleted. Also restores a backup.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

write_router r <<YAML
$two_ports
store: {lanes: 2, overlay-mb: 1}
YAML
start_router r 1 2
add() { ask agent add "$(agent "$1")" "10.77.1.9:$2" --tenant 1 >"$work/out"; }
agents() { get '.registry.agents' status; }
for i in {1..20}; do add "before$i" $((7000 + i)); done
before=$(agents)
is "store status shows directory and tables" "$(get '"\(.directory) \([.tables[].name] | join(" "))"' store status)" \
  "/run/r/state/store agents peers tenants dead-letters addresses selectors revocations"
is "the store has the configured number of lanes" "$(get .lanes store status)" 2
check "store status as text" bash -c "'$sluice' --socket /run/r/api.sock store status | grep -q '^state  *good'"
is "verify finds no damage" "$(get '"\(.files > 0) \(.damaged | length)"' store verify)" "true 0"

# ---- Backup of a running router.
is "create a backup" "$(get .directory store backup "$work/backup")" "$work/backup"
check "a backup to the same directory is refused" refused 'not empty' ask store backup "$work/backup"
check "a backup to a missing directory is refused" \
  refused "the directory $work/no does not exist" ask store backup "$work/no/backup"
check "a backup into the store is refused" refused 'inside the store' ask store backup /run/r/state/store/backup
for i in {1..5}; do add "after$i" $((7100 + i)); done

# ---- Migration of a running router.
is "migrate to five lanes" "$(get '"\(.lanes_before) \(.lanes)"' store migrate --lanes 5)" "2 5"
is "store status shows five lanes" "$(get .lanes store status)" 5
check "compact the store" ask store compact
is "at most one segment in each lane" "$(get '[.trees[].segment_entries | length] | max <= 1' store status)" true
add after6 7106
is "store verify finds no damage after the migration" "$(get '.damaged | length' store verify)" 0
kill9 r-cp
start_controlplane r
is "all agents are known after a kill" "$(agents)" $((before + 6))
is "the store still has five lanes" "$(get .lanes store status)" 5
# Migrate to the format of an older version, which hashes ids differently, and back.
format() { get '"\(.format_before) \(.format)"' store migrate --format "$1"; }
is "migrate to the previous format" "$(format 2)" "3 2"
add after8 7108
kill9 r-cp
start_controlplane r
is "all agents are known in the previous format" "$(agents)" $((before + 7))
is "migrate to the latest format" "$(format 3)" "2 3"
check "an agent written in the previous format can be deleted" ask agent delete "$(agent after8)"
is "no other agent was deleted" "$(agents)" $((before + 6))
kill9 r-cp
start_controlplane r
is "the same agents are known after a kill" "$(agents)" $((before + 6))

# ---- The store's directory is moved away, or replaced by another one.
store=/run/r/state/store
failing() { get .error store status | grep -q "$1"; }
works() { gets '' .error store status; }
mv "$store" "$store.moved"
check "a directory that was moved away is noticed" wait_for failing 'moved away'
check "the router's status shows it" wait_for bash -c \
  "'$sluice' --socket /run/r/api.sock status | grep -qE 'store +failing for .*moved away'"
check "the log shows it with the remedy" logged r-cp 'event=store_failed .*moved away.*move the directory back'
check "new agents are refused" refused 'currently cannot save changes' add after8 7108
cp -r "$store.moved" "$store"
sum_of() { find "$store" -type f -exec sha256sum {} + | sort -k 2; }
sum=$(sum_of)
check "a directory in its place is recognised as another one" wait_for failing 'replaced by another directory'
check "the other directory is not verified" refused 'replaced by another directory' ask store verify
check "new agents are still refused" refused 'currently cannot save changes' add after8 7108
is "the other directory is not changed" "$(sum_of)" "$sum"
rm -r "$store"
mv "$store.moved" "$store"
check "the store works again when its directory is back" wait_for works
is "all agents are known" "$(agents)" $((before + 6))

# ---- Restore.
restore() { "$sluice" --config "$work/r.yaml" store restore "$work/backup" "$@"; }
check "restore without --replace is refused" refused 'already contains a store' restore
check "restore is refused while the control plane is running" refused 'stop the control plane first' restore --replace
is "the control plane still has all agents" "$(agents)" $((before + 6))
stop r-cp
check "restore the backup" restore --replace
check "the old store is kept" test -e /run/r/state/store.old-1/MANIFEST
start_controlplane r
is "exactly the agents of the backup are known" "$(agents)" "$before"
is "the store has the number of lanes of the backup" "$(get .lanes store status)" 2
check "new agents can be added" add after7 7107

is "store estimate works without a control plane" \
  "$("$sluice" store estimate --agents 1M --memory 4G --json | jq .fits)" true
finish
