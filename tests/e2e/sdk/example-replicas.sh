#!/usr/bin/env bash
# include/sdk/examples/replicas, by the line of config/manual/services/python.md: with replicas at the gateway, as in a
# fresh clone, and at the same time with replicas that have the C library.
# shellcheck source=tests/e2e/sdk/user.sh
. "$(dirname "$0")/user.sh"

take_blocks services/python.md
line=$(line_of services/python.md 'examples/replicas')
cd "$source_root"
start gateway env SLUICE_AGENT_LIBRARY=/not/installed bash -c "$line"
start library env SLUICE_AGENT_LIBRARY="$(program libsluice-agent.so.0)" bash -c "$line"

# step NUMBER: what the example has printed under that number.
step() { sed -n "/^$1\\. /,/^\$/p" "$work/$way.log"; }
replicas() { grep -oP 'replica \K[0-9a-f]{6}(?= (streams|is ready))' | sort -u; }
answers() { grep -oP 'done: \K.*' | sort; }
proverbs=$(grep -oP '^    "\K.*(?=",$)' include/sdk/examples/replicas/writer.py)

for way in gateway library; do
  # lint: allow limit: the whole example has many steps
  wait_for 150 not alive "$way"
  stop "$way"
  is "$way: the example succeeds" "$exit_status" 0
  is "three replicas are ready" "$(step 1 | replicas | wc -l)" 3
  check "the calls are spread over them" test "$(comm -12 <(step 1 | replicas) <(step 2 | replicas) | wc -l)" -ge 2
  is "the answers are whole" "$(step 2 | answers)" "$(head -n 3 <<<"$proverbs" | sort)"
  killed=$(step 3 | grep -oP 'kill -9 replica \K.*')
  check "the kill interrupts a call" grep 'asks again' <(step 3)
  is "another replica goes on with it" "$(step 3 | grep streams | grep -vc "$killed")" 3
  is "no word is lost or repeated" "$(step 3 | answers)" "$(step 2 | answers)"
  is "MCP gets its answer" "Never put$(step 4 | grep -oP '^   \.\.\.\K.*')" "$(tail -n 1 <<<"$proverbs")"
  check "it fits a screen" test "$(wc -l <"$work/$way.log")" -le 32
done
check "no replica is left" wait_for not pgrep -f writer.py
finish
