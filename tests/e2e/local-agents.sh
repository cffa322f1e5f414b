#!/usr/bin/env bash
# Programs on the router's own host, attached to it by shared memory: they reach each other and a program on another
# host, and go on after either side was killed.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"
echo_agent=$build/tests/unit/include/sdk/echo-agent

write_router r <<YAML
ports:
$(port 1)
  - {name: local, device: local, mtu: 9000, addresses: [169.254.1.1/29]}
$tenants
YAML
start_router r 1
socket=/run/r/local/local
agent_file() { ask agent token "$(agent "$1")" --tenant 1 --router "$2" --file "$work/$1.agent"; }
agent_file echo $socket
agent_file alice $socket
agent_file bob 10.77.1.1
agent_file remote 10.77.1.1
start echo "$echo_agent" "$work/echo.agent"
members() { gets "$1" '.members | length' agent resolve echo; }
check "a program on the router's host offers its capability" wait_for members 1

# request HOST SHORT TO DATA
request() { in_host "$1" "$sluice" ask "$3" --file "$work/$2.agent" --timeout 60 --data "$4"; }
answers() { [ "$(request "$@")" = "$4" ]; }
check "another one there gets its answer" answers - alice @echo hello
check "so does one on another host" answers h1 bob @echo hi
head -c 3000000 /dev/urandom | base64 -w0 >"$work/large"
comes_back() { request "$@" "@$work/large" >"$work/reply" && cmp "$work/large" "$work/reply"; }
check "a message of 4 MB comes back" comes_back - alice @echo
# The other host takes shorter packets than the local port.
start_in h1 remote "$echo_agent" "$work/remote.agent"
check "a program on another host answers" wait_for answers - alice "$(agent remote)" hey
check "a message of 4 MB comes back from there" comes_back - alice "$(agent remote)"

# ---- Either side is killed.
for _ in 1 2 3 4 5 6 7 8; do request - alice @echo again >/dev/null; done
check "programs that have gone leave their place" answers - alice @echo "9th"
check "programs that have gone are no longer registered" before_expiry gets "$(agent echo) $(agent remote)" \
  '[.agents[].name] | sort | join(" ")' agent list
kill9 echo
request - alice @echo waiting >"$work/waiting" &
waiting=$!
left_out() {
  ask capability explain echo --tenant 1 | grep -q 'no program receives messages at its endpoint' && return
  # With several workers, the first request may have gone to the other replica.
  [ ! -s "$work/waiting" ] || request - alice @echo again
  return 1
}
check "a program that was killed is left out of its capability" wait_for left_out
start echo "$echo_agent" "$work/echo.agent"
check "a request that waited for it is answered" wait "$waiting"
check "a program that was killed attaches again" wait_for answers - alice "$(agent echo)" back
kill9 r-dp
start_dataplane r
check "programs attach to a restarted router by themselves" wait_for answers - alice "$(agent echo)" new
check "every message is accounted for" wait_for accounted
agent_file lost /run/nowhere
check "a wrong path is named" refused "cannot attach to the router at /run/nowhere: No such file" \
  request - lost @echo x
finish
