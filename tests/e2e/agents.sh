#!/usr/bin/env bash
# Programs with the agents' library on two hosts, and `sluice ask`, through a router: requests, long messages, errors
# that tell the truth, and a member that dies.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"
needs root
echo_agent=$build/tests/unit/include/sdk/echo-agent

write_router r <<<"$two_ports"
start_router r 1 2
# agent_file SHORT ROUTER-ADDRESS: what a program needs to be this agent.
agent_file() { ask agent token "$(agent "$1")" --tenant 1 --router "$2" --file "$work/$1.agent"; }
agent_file echo 10.77.2.1
agent_file second 10.77.2.1
agent_file alice 10.77.1.1
is "only the owner may read an agent's file" "$(stat -c %a "$work/alice.agent")" 600
chown nobody "$work/alice.agent"
chmod 644 "$work/alice.agent"
agent_file alice 10.77.1.1
is "a file with a new token keeps its owner, and others cannot read it" "$(stat -c '%U %a' "$work/alice.agent")" \
  'nobody 640'
start_in h2 echo "$echo_agent" "$work/echo.agent"
members() { gets "$1" '.members | length' agent resolve echo; }
check "the program offers its capability" wait_for members 1

request() { in_host h1 "$sluice" ask "$1" --file "$work/alice.agent" --timeout 60 --data "$2"; }
is "any agent with the capability answers" "$(request @echo hello)" hello
printf '\377\001' >"$work/bytes"
binary() { in_host h1 "$sluice" --json ask @echo --file "$work/alice.agent" --data "@$work/bytes"; }
is "a reply that is not text is shown in hexadecimal" "$(binary | jq -r .reply_hex)" ff01
is "the agent itself answers" "$(request "$(agent echo)" hi)" hi
is "an expression leads to it, too" "$(request '@echo or shout' hey)" hey

at_once() {
  local i
  local -a asking
  for i in 1 2 3 4 5; do
    request @echo "$i" >"$work/reply-$i" &
    asking+=("$!")
  done
  wait "${asking[@]}"
  [ "$(cat "$work"/reply-[1-5])" = 12345 ]
}
check "commands with one file do not disturb each other" at_once

# ---- Long messages.
head -c 5000000 /dev/urandom | base64 -w0 >"$work/large"
comes_back() { request @echo "@$work/large" >"$work/reply" && cmp "$work/large" "$work/reply"; }
check "a message of 6.7 MB comes back" comes_back

# ---- Errors.
check "an unknown agent is an error" refused "not delivered: unknown destination 'e2e/test/nobody/1'$" \
  request e2e/test/nobody/1 x
agent_file patient 10.77.1.1
start_in h1 patient "$sluice" ask "$(agent second)" --file "$work/patient.agent" --data late --wait 100 --priority 6
check "so is a capability without members" refused "not delivered" request @nobody x
start_in h2 second "$echo_agent" "$work/second.agent"
check "a second member offers it" wait_for members 2
collect patient
is "with --wait, a request waits for an agent that starts later" "$(<"$work/patient.log")" late
kill9 echo
all_answered() { for ((i = 0; i < 4; ++i)); do [ "$(request @echo "$i")" = "$i" ] || return 1; done; }
check "requests reach the member that is left" all_answered
finish
