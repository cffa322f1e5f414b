#!/usr/bin/env bash
# The policy `least` with programs of the agents' library: one that has many requests waiting reports that by itself,
# and gets fewer new ones.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"
programs=$build/tests/unit/include/sdk

write_router r <<YAML
$two_ports
capabilities:
  - {address: work, policy: least}
YAML
start_router r 1 2
agent_file() { ask agent token "$(agent "$1")" --tenant 1 --router "$2" --file "$work/$1.agent"; }
agent_file alice 10.77.1.1
agent_file bob 10.77.1.1
for name in busy idle; do
  agent_file $name 10.77.2.1
  start_in h2 $name "$programs/slow-agent" "$work/$name.agent" $name
done
check "both programs offer the capability" wait_for gets 2 '.members | length' agent resolve work

# busy_gets OPERATOR NUMBER: sends 60 requests, and compares how many of them the program `busy` answers.
busy_gets() {
  for _ in $(seq 60); do
    in_host h1 "$sluice" ask @work --file "$work/alice.agent" --timeout 60 --data who
    echo
  done >"$work/answers"
  sort "$work/answers" | uniq -c
  [ "$(grep -cxE 'busy|idle' "$work/answers")" = 60 ] && test "$(grep -cx busy "$work/answers")" "$@"
}

# With equal loads each gets half. The busier one is chosen only if it is both candidates: for a quarter.
start_in h1 bob "$programs/agent-burst" "$work/bob.agent" "$(agent busy)" 20 1000
# lint: allow limit: more samples could pass by chance
check "a program for which 20 requests wait gets fewer new ones" wait_for 20 busy_gets -le 20
stop bob
in_host h1 "$sluice" ask "$(agent busy)" --file "$work/alice.agent" --timeout 60 --data clear >/dev/null
# lint: allow limit: more samples could pass by chance
check "it gets its half again when they have ended" wait_for 30 busy_gets -ge 29
check "every message is accounted for" wait_for accounted
finish
