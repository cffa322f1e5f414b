#!/usr/bin/env bash
# Capabilities as addresses at one router: an expression leads to the agents that fit, also after a restart of the
# control plane; messages with one routing key stay with one agent, the one that `capability explain` names; an agent
# that is drained gets no new conversations; mistakes are refused with the reason.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

write_router r <<YAML
$two_ports
leases: {default-s: 3600}
capabilities:
  - {address: chat, policy: hash, drain-s: 0}
$(seq -f '  - {address: room/%g, policy: hash}' 200)
YAML
start_router r 1 2

listen_as h2 gus 10.77.2.1 --capability translate/de --capability gpu --capability chat
listen_as h2 max 10.77.2.1 --capability translate/fr --capability gpu --capability beta --capability chat
listen_as h2 tea 10.77.2.1 --capability translate/it --capability chat
expression='translate/* and gpu and not beta'
send_to() { # SHORT ADDRESS OPTION...
  local short=$1 address=$2
  shift 2
  options "$short" 10.77.1.1
  in_host h1 "$sluice" --json send "$address" --capability "${given[@]}" "$@" >"$work/$short.json"
  wait_handled h1 10.77.1.1
}
id_of_expression=$(ask capability add "$expression" --tenant 1 --json | jq -r .address.id)
is "one agent fits the expression" "$(get .address.agents capability show "$expression")" 1
send_to ann "$id_of_expression" --count 100 --rate 5000
is "the order of the names does not matter" "$(get .address.id capability show "not beta and gpu and translate/*")" \
  "$id_of_expression"
is "the id tells the expression" "$(get .address.address capability show "$id_of_expression")" \
  "gpu and not beta and translate/*"

# ---- The control plane restarts: the address is kept.
kill9 r-cp
start_controlplane r
is "the expression survives a restart" "$(get .address.agents capability show "$expression")" 1
send_to ann "$id_of_expression" --count 100 --rate 5000

# ---- Routing keys.
key=42
chosen() { get ".$1.name" capability explain chat --tenant 1 --key "$key"; }
first=$(chosen chosen)
short=$(cut -d/ -f3 <<<"$first")
next=$(chosen next)
send_to amy chat --count 50 --rate 5000 --key "$key"
ask agent drain "$first" >"$work/out"
moved() { [ "$(chosen chosen)" = "$next" ]; }
check "the next agent has the key when the first one is drained" before_expiry moved
send_to amy chat --count 30 --rate 5000 --key "$key"
wait_for accounted
for each in gus max tea; do stop "$each"; done
expected() { # SHORT: messages to the expression, and those with the routing key
  local wanted=0
  [ "$1" != gus ] || wanted=200
  [ "$1" != "$short" ] || wanted=$((wanted + 50))
  [ "$(agent "$1")" != "$next" ] || wanted=$((wanted + 30))
  echo "$wanted"
}
for each in gus max tea; do
  is "$each got what was meant for it" "$(report "$each" .received)" "$(expected "$each")"
done

# ---- An agent's process ends without a word: its host says so, and the others get the messages.
listen_as h2 kim 10.77.2.1 --capability solo
listen_as h2 lea 10.77.2.1 --capability solo
for port in 7701 7702; do ask agent add "$(agent "at$port")" "10.77.1.2:$port" --tenant 1 >"$work/out"; done
from_port() { # PORT: sets `given` for an agent that needs no control plane
  options "at$1" 10.77.1.1
  given+=(--no-register --local "10.77.1.2:$1")
}
kill9 kim
left_out() { mentions 'no program receives messages at its endpoint' ask capability explain solo --tenant 1; }
# The control plane tries kim again after 1 s, and after twice the time at each further failure. So it is stopped
# while kim is left out. If the machine was too slow to be sure of that, the next failure leaves more time.
for ((out_ms = 1000; ; out_ms *= 2)); do
  wait_for not left_out
  from_port 7701
  wait_applied
  began_ms=$(now_ms)
  run_as h1 trickle send solo --capability "${given[@]}" "${endless[@]}" --rate 100
  check "the one that ended is left out" wait_for left_out
  SLUICE_PAUSE=0 stop trickle # the loop itself allows for delays
  from_port 7702
  wait_applied
  kill -STOP "${pid_of[r-cp]}"
  [ $(($(now_ms) - began_ms)) -ge "$out_ms" ] || break
  kill -CONT "${pid_of[r-cp]}"
  wait_handled h1 10.77.1.1
done
in_host h1 "$sluice" --json send solo --capability "${given[@]}" --count 50 --rate 100000 >"$work/further.json"
wait_handled h1 10.77.1.1
kill -CONT "${pid_of[r-cp]}"
stop lea
is "the other one gets all further messages" \
  "$(report lea ".by_sender[] | select(.id == \"$(report further .source)\") | .received")" 50

# ---- Groups that take many steps to build. The control plane is stopped as soon as it has confirmed the agent.
mapfile -t rooms < <(seq -f $'--capability\nroom/%g' 200)
listen_as h2 ida 10.77.2.1 "${rooms[@]}"
wait_for gets true '.dataplane.tables.groups > 200' status
from_port 7702
static_sender=("${given[@]}")
listen_as h2 joe 10.77.2.1 "${rooms[@]}" --capability lobby
kill -STOP "${pid_of[r-cp]}"
run_as h1 visitor send lobby --capability "${static_sender[@]}" --count 50 --rate 100000
collect visitor
wait_handled h1 10.77.1.1
kill -CONT "${pid_of[r-cp]}"
stop joe
is "a capability is reachable as soon as its agent is confirmed" "$(report joe .received)" 50

# ---- Mistakes.
check "an address for nearly all agents is refused" exits_with 2 "without 'not'" ask capability add 'not beta'
check "the reason names the missing part" exits_with 2 "name is missing" ask capability explain 'gpu and'
finish
