#!/usr/bin/env bash
# The data of one tenant: its amount in the store, its export, and its deletion. Deleted data must disappear from
# registry, routes, dataplane, store and route image, and not return after restarts. Other tenants must not be
# affected.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"
agents=9

write_router r <<YAML
$two_ports
agents-file: $work/agents
store: {agents: 100000, base-delta-max: 1, base-interval-s: 0}
YAML
for ((i = 1; i <= agents; i++)); do echo "base/test/agent/$i 1 10.77.2.2:$((7000 + i))"; done >"$work/agents"
start_router r 1 2
add() { ask agent add "$(agent "$1")" "10.77.2.2:$2" --tenant "$3" >"$work/out"; }
for i in {1..9}; do add "two$i" $((9000 + i)) 2; done
add one1 9100 1
listen_as h2 bob 10.77.2.1
options carol 10.77.2.1 2
: >"$work/carol.log"
run_as h2 carol listen "${given[@]}" --capability e2e/two
wait_for logged carol listening
# The route image must contain all routes except the two that may always differ.
in_use() { gets true ".base.entries >= $((agents + 10))" status; }
check "the agents are in a base segment" wait_for in_use

# ---- Usage.
of_tenant() {
  get ".tenants[] | select(.tenant == $1) | \"\(.name) \(.agents) \(.tables[0].table) \(.tables[0].keys)\"" store usage
}
is "usage of tenant 2" "$(of_tenant 2)" "two 10 agents 10"
is "usage of tenant 1 does not include configured agents" "$(of_tenant 1)" "one $((agents + 2)) agents 2"
is "usage with --tenant shows only this tenant" "$(get '[.tenants[].tenant] | join(" ")' store usage --tenant 2)" 2

# ---- Export.
check "export tenant 2" ask store export --tenant 2 --output "$work/two.jsonl"
is "the export has one object per line" "$(jq -s length "$work/two.jsonl")" 12
is "the export contains the agents" \
  "$(jq -r 'select(.kind == "agent") | .name' "$work/two.jsonl" | sort | head -2 | tr '\n' ' ')" \
  "$(agent carol) $(agent two1) "
is "the export contains the data of an agent" \
  "$(jq -r "select(.name == \"$(agent carol)\") | \"\(.origin) \(.capabilities[0]) \(.lease_s > 0)\"" \
    "$work/two.jsonl")" \
  "registered e2e/two true"
is "the last line marks the end of the export" "$(tail -n 1 "$work/two.jsonl" | jq -c '[.end, .items]')" "[true,10]"
is "export to standard output" "$(ask store export --tenant 2 | jq -s 'map(select(.kind == "agent")) | length')" 10
cp "$work/two.jsonl" "$work/kept.jsonl"
check "an export of an unknown tenant is refused" refused 'no tenant 7; there are 1 \(one\), 2 \(two\)' \
  ask store export --tenant 7 --output "$work/two.jsonl"
check "the refused export does not replace the file" cmp "$work/two.jsonl" "$work/kept.jsonl"

# ---- Deletion: only with --yes, and never of configured agents.
check "a deletion without --yes is refused" \
  refused 'this permanently deletes 10 agents of tenant 2.*--yes' ask store delete --tenant 2
check "a deletion of configured agents is refused" refused 'in the configuration' ask store delete --tenant 1 --yes
check "a deletion of an unknown tenant is refused" refused 'no tenant 7' ask store delete --tenant 7 --yes
is "the refused deletions have deleted nothing" "$(of_tenant 2)" "two 10 agents 10"
stop carol
wait_gone carol
is "delete the agents of tenant 2" "$(get '"\(.agents) \(.configured)"' store delete --tenant 2 --yes)" "9 true"
who() { get '[.agents[]? | select(.tenant == 2)] | length' agent list --tenant 2; }
no_agents() { [ "$(who)" = 0 ]; }
check "the deleted agents are not listed" no_agents
route() { ask route lookup "$(agent two3)"; }
check "the deleted agents have no route" refused 'no route to' route
options alice 10.77.1.1 2
in_host h1 "$sluice" --json send "$(agent two3)" "${given[@]}" --count 5 --notify --lifetime 0.1 --wait-notices 60 \
  >"$work/sent.json" || true
is "the sender to a deleted agent gets notices" "$(jq -r '.notices | add' "$work/sent.json")" 5
wait_gone alice
# Departed agents (carol and alice) are remembered for a minute, so that their last request cannot be replayed.
stored() { get '[.tenants[0].tables[]?.keys] | add // 0' store usage --tenant 2; }
is "the store has only the times of last requests" \
  "$(ask store export --tenant 2 | jq -rs '[.[] | select(.kind == "agent")] | length')" 0
rebuilt() { gets 0 '.base.deleted + .base.uncovered' status; }
check "a new base segment without the agents is built" wait_for rebuilt
is "tenant 1 still has all agents" "$(of_tenant 1 | cut -d' ' -f2)" $((agents + 2))
check "messages reach bob" ping_as h1 dave 10.77.1.1 bob --count 3 --timeout 60
wait_gone dave

# ---- After restarts.
kill9 r-cp
start_controlplane r
check "after a kill the deleted agents are not listed" no_agents
check "after a kill the deleted agents have no route" refused 'no route to' route
is "after a kill tenant 1 still has all agents" "$(of_tenant 1 | cut -d' ' -f2)" $((agents + 2))
check "compact the store" ask store compact
found() { grep -qa "$(agent two3)" /run/r/state/store/* /run/r/state/base/* 2>/dev/null; }
check "no file contains a deleted name" not found
check "a second deletion succeeds" ask store delete --tenant 2 --yes

# ---- The tenant is still configured, so a running agent may register again.
: >"$work/carol.log"
options carol 10.77.2.1 2
run_as h2 carol listen "${given[@]}"
wait_for logged carol listening
is "a running agent can register again" "$(who)" 1

# ---- Import at another router.
add moved 9200 2
long="note=$(printf 'x%.0s' {1..150})"
ask selector add "$(agent moved)" order=1 "$long" >"$work/out"
ask capability add 'e2e/*' --tenant 2 --policy hash >"$work/out"
ask revoke --tenant 2 "$(agent eve)" >"$work/out"
ask store export --tenant 2 --output "$work/two.jsonl" >"$work/out"
write_router s <<YAML
ports:
$(port 3)
$tenants
metrics: {listen: "127.0.0.1:9465"}
YAML
start_router s
import() { get_of s "$1" store import - --tenant 2 < <(cat "$work/two.jsonl"); }
check "an export that was cut off is refused" refused 'nothing was imported.*truncated' \
  ask_of s store import <(head -n -1 "$work/two.jsonl") --tenant 2
check "so is another tenant's" \
  refused 'was exported from tenant 2, not 1' ask_of s store import "$work/two.jsonl" --tenant 1
check "and an unknown tenant" refused 'no tenant 7' ask_of s store import "$work/two.jsonl" --tenant 7 --from-tenant 2
is "neither has added anything" "$(get_of s .registry.agents status)" 0
for time in first second; do
  is "the $time import takes all but the lease" \
    "$(import '[.agents, .selectors, .addresses, .revocations, .leases_left_out, .refused] | join(" ")')" "1 2 1 1 1 0"
done
same() { [ "$(get_of s "$@")" = "$(get "$@")" ]; }
check "the agent is the same" same '[.tenant, .endpoint] | join(" ")' agent show "$(agent moved)"
check "so are its selectors" same '[.selectors[].selector] | sort | join(" ")' selector list
check "the address" same '.address.uses | tojson' capability show 'e2e/*'
check "and the revocation, with its time" same '.revocations | tojson' revoked
finish
