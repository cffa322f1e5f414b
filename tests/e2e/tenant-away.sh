#!/usr/bin/env bash
# A tenant is removed from the configuration. Its agents must disappear from the registry, the dataplane's table and the
# route image, and stay away after restarts of either process. The store keeps them until the tenant is configured
# again or deleted, and no other tenant can have its number in the meantime.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

# There is no source guard on p1, so that only missing routes can stop messages from host h1.
write_router r <<YAML
ports:
$(port 1 'source-guard: false')
$(port 2)
$tenants
store: {base-delta-max: 1, base-interval-s: 0}
leases: {restart-grace-s: 0}
YAML
cp "$work/r.yaml" "$work/with-two.yaml"
with_two() { cp "$work/with-two.yaml" "$work/r.yaml"; }
without_two() { grep -v 'id: 2, name: two' "$work/with-two.yaml" >"$work/r.yaml"; }
other_two() { sed 's/id: 2, name: two/id: 2, name: other/' "$work/with-two.yaml" >"$work/r.yaml"; }
start_router r 1 2

add() { ask agent add "$(agent "$1")" "10.77.2.2:$2" --tenant "$3" >"$work/out"; }
add one1 9100 1
for i in {1..9}; do add "two$i" $((9000 + i)) 2; done
options carol 10.77.2.1 2
: >"$work/carol.log"
run_as h2 carol listen "${given[@]}" --capability e2e/two
wait_for logged carol listening
options eve 10.77.1.1 2
# The route image must contain all routes except the few that may always differ.
in_use() { gets true '.base.entries >= 10' status; }
rebuilt() { gets 0 '.base.deleted + .base.uncovered' status; }
check "the agents are in a base segment" wait_for in_use

who() { get '[.agents[]? | select(.tenant == 2)] | length' agent list; }
has_agents() { [ "$(who)" = "$1" ]; }
route() { ask route lookup "$(agent "$1")"; }
# forwards SHORT N: N of five messages in tenant 2 to this agent leave the router. Those that should not
# expire soon, so that none is still held when the agent is back.
forwards() {
  local before lifetime=0
  [ "$2" != 0 ] || lifetime=0.2
  wait_applied
  before=$(counted forwarded)
  in_host h1 "$sluice" send "$(agent "$1")" "${given[@]}" --no-register --count 5 --lifetime "$lifetime" \
    >"$work/out" 2>&1
  wait_handled h1 10.77.1.1
  wait_for accounted
  echo "forwarded $(($(counted forwarded) - before))"
  [ "$(($(counted forwarded) - before))" = "$2" ]
}
unserved() {
  has_agents 0 && refused 'no route to' route two3 && refused 'no route to' route carol &&
    refused 'has no agent' ask agent resolve e2e/two &&
    refused 'has no agent' ask agent show "$(agent two3)"
}
served() { has_agents 10 && route two3 && route carol && ask agent resolve e2e/two; }
away() { get '.tenants[] | "\(.tenant) \(.name) \(.configured) \(.agents) \(.tables[0].keys)"' store usage --tenant 2; }
check "the agents are served" wait_for served
check "messages reach an agent of the tenant" wait_for forwards two3 5
check "messages reach carol" forwards carol 5

# ---- While the router runs.
without_two
check "remove the tenant from the configuration" ask config reload
check "the log shows the number of its agents" logged r-cp 'event=tenant_away tenant=2 name=two agents=10 '
check "its agents are not served" unserved
check "messages do not reach them" forwards two3 0
check "messages do not reach carol" forwards carol 0
check "agents of other tenants still have routes" route one1
check "their routes are removed from the base segment" wait_for rebuilt
check "messages still do not reach them" forwards two3 0
check "no agent can register in the tenant" \
  refused 'no tenant 2' in_host h1 timeout 60 "$sluice" listen "${given[@]}" --count 1
check "no agent can be added to the tenant" \
  refused 'no tenant 2' ask agent add "$(agent two4)" 10.77.2.2:9004 --tenant 2

is "the store still has the agents" "$(away)" "2 two false 0 10"
check "store usage shows that the tenant is not configured" bash -c \
  "'$sluice' --socket /run/r/api.sock store usage --tenant 2 | grep -q 'two (not configured)'"
is "store status shows the tenant" "$(get '.away[] | "\(.tenant) \(.name)"' store status)" "2 two"
is "store export contains the agents" \
  "$(ask store export --tenant 2 | jq -s 'map(select(.kind == "agent")) | length')" 10
check "store usage of an unknown tenant is refused" \
  refused 'no tenant 7; there are 1 \(one\), 2 \(two, not configured\)' \
  ask store usage --tenant 7
check "store export of an unknown tenant is refused" refused 'no tenant 7' ask store export --tenant 7
check "store delete of an unknown tenant is refused" refused 'no tenant 7' ask store delete --tenant 7
check "store delete without --yes shows what it would delete" \
  refused 'this permanently deletes 10 records .* tenant 2.*--yes' ask store delete --tenant 2
other_two
check "another tenant with the same number is refused" \
  refused "'other' has number 2, but agents of 'two'" ask config reload
check "the agents are still not served" unserved

with_two
check "add the tenant again" ask config reload
check "its agents are served again" wait_for served
check "messages reach an agent of the tenant again" wait_for forwards two3 5
check "messages reach carol again" forwards carol 5
is "store status lists no unconfigured tenant" "$(get '.away | length' store status)" 0

# ---- During restarts of the control plane; the dataplane keeps its route image with the agents.
check "the agents are in a base segment again" wait_for in_use
stop carol KILL
without_two
kill9 r-cp
start_controlplane r
check "after a restart without the tenant its agents are not served" unserved
check "after the restart messages do not reach them" forwards two3 0
check "after the restart messages do not reach carol" forwards carol 0
is "after the restart the store still has the agents" "$(away)" "2 two false 0 10"
kill9 r-dp
start_dataplane r
plug 1
plug 2
wait_ready r
check "messages do not reach them through a restarted dataplane" forwards two3 0
check "migrate the store" ask store migrate --lanes 3
check "compact the store" ask store compact
check "back up the store" ask store backup "$work/backup"
stop r-cp
other_two
check "the control plane does not start with another tenant under the same number" \
  refused "'other' has number 2, but agents of 'two'" \
  "$controlplane" --config "$work/r.yaml"
with_two
check "restore the backup" "$sluice" --config "$work/r.yaml" store restore "$work/backup" --replace
start_controlplane r
check "after a restart with the tenant its agents are served" wait_for ask route lookup "$(agent two3)"
check "after the restart messages reach an agent of the tenant" wait_for forwards two3 5

# ---- A configured tenant may be renamed, because it is identified by its number.
other_two
check "rename the tenant" ask config reload
check "the log shows the new name" logged r-cp 'event=tenant_renamed tenant=2 from=two to=other'
check "messages reach its agents under the new name" forwards two3 5
with_two
check "rename the tenant back" ask config reload

# ---- Deleted while it is not configured.
without_two
check "remove the tenant again" ask config reload
is "delete its agents from the store" "$(get .configured store delete --tenant 2 --yes)" false
# Departed agents are remembered for a minute, but the tenant is not.
is "store status lists no unconfigured tenant after the deletion" "$(get '.away | length' store status)" 0
other_two
check "another tenant can have the number" ask config reload
check "the deleted agents do not come back" has_agents 0
kill9 r-cp
start_controlplane r
check "they do not come back after a restart, either" has_agents 0
finish
