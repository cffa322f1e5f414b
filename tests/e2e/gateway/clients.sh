# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154  # variables are for scenarios, and from router.sh
# Functions for scenarios with the clients of a gateway; includes tests/e2e/gateway/gateway.sh.

clients=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# Before the scenario loses its network.
sdk=$("$clients/../../../scripts/npm-modules" --sdk)
# shellcheck source=tests/e2e/gateway/gateway.sh
. "$clients/gateway.sh"
unset no_proxy NO_PROXY SLUICE_PASS SLUICE_ROUTERS SLUICE_URL

ln -s "$sdk" "$work/node_modules"
cp "$clients/clients_agent.mjs" "$work"
node_agent=(node "$work/clients_agent.mjs")
python_agent=(/usr/bin/python3 -B -u "$clients/clients_agent.py")
export PYTHONPATH=$source_root/include/sdk/python

# compile SOURCE PROGRAM: an agent in C.
compile() {
  local library
  library=$(program libsluice-agent.so.0)
  cc -O1 -Wall -Wextra -Werror -I "$source_root/include" "$1" "$library" -Wl,-rpath,"${library%/*}" -o "$2"
}

# start_peer: the agent of clients_peer.c, which offers c/echo and others at the port "local".
start_peer() {
  compile "$clients/clients_peer.c" "$work/peer"
  pass_file c --offer 'c/*'
  start c "$work/peer" serve "$work/c.agent"
  wait_for logged c serving
}

# peer_asks TO [TIMEOUT-MS] <PAYLOAD: prints the reply; the number of its parts or the error is in $work/said.
peer_asks() { "$work/peer" ask "$work/c.agent" "$@" 2>"$work/said"; }

# client_file SHORT GATEWAY...: writes $work/SHORT.agent, whose pass may offer SHORT/*.
client_file() {
  local short=$1 name routers=()
  for name in "${@:2}"; do routers+=(--router "wss://${url_of[$name]#*://}"); done
  make_pass "$short" --offer "$short/*" "${routers[@]}" --file "$work/$short.agent" >/dev/null
}

# both_ways LANGUAGE COMMAND...: the agent of that language asks the one in C, serves it, and drains.
both_ways() {
  local name=$1
  shift
  check "$name asks C: whole, 16 MiB, in parts, in streams" "$@" ask "$work/$name.agent"
  check "the stream that it has left is cancelled" before_expiry logged c cancelled
  check "what it has sent has arrived" wait_for logged c "got sent by $name"
  check "and what it has posted" wait_for logged c "got posted by $name"

  start "$name" "$@" serve "$work/$name.agent"
  wait_for logged "$name" serving
  head -c 8000000 /dev/urandom >"$work/large"
  is "C asks $name: 8 MB come back" "$(peer_asks "@$name/echo" <"$work/large" | sha256sum)" \
    "$(sha256sum <"$work/large")"
  is "a reply comes in its parts" "$(printf 'a b c' | peer_asks "@$name/words") $(<"$work/said")" 'abc 3 parts'
  is "also one of 20 MiB" "$(peer_asks "@$name/flood" </dev/null | wc -c) $(<"$work/said")" '20971520 80 parts'
  is "a handler reads 20 MiB in parts" "$(head -c 20M /dev/zero | peer_asks "@$name/count")" 20971520
  is "one without parts gets them joined" "$(head -c 10M /dev/zero | peer_asks "@$name/echo" | wc -c)" 10485760

  # shellcheck disable=SC2016  # for the inner shell
  start late bash -c '"$0" ask "$1" "$2" <<<late' "$work/peer" "$work/c.agent" "@$name/hang"
  wait_for logged "$name" 'begun late'
  kill -TERM "${pid_of[$name]}"
  check "after SIGTERM it leaves its capabilities" \
    before_expiry refused 'has no agent' ask agent resolve "$name/echo"
  stop "$name" USR2
  is "and ends with its last handler" "$exit_status" 0
  collect late
  check "whose reply arrives" logged late released
  check "its agent is gone" \
    before_expiry gets 0 "[.agents[] | select(.name | contains(\"/$name/\"))] | length" agent list
}
