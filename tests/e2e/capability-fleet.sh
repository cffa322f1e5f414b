#!/usr/bin/env bash
# Capabilities with members at three routers of a cluster. Messages to any member are spread by the number of agents at
# each router, and one to all members reaches each once; a message that arrives where the last member has just gone is
# counted and reported; members at other routers miss nothing while a control plane restarts; agents that come and go
# change the groups everywhere; the members of a killed router get no more messages.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/cluster.sh"

side_by_side
start_cluster 'r s t' 'role: trunk' "$long_leases"

member_at() { # SHORT ROUTER CAPABILITY
  local number
  number=$(($(tr rst 123 <<<"$2")))
  listen_at "h$number" "$1" "10.77.$number.1" "$2" --capability "$3"
}
# weights_are ROUTER CAPABILITY WANTED: WANTED is the sorted list of members as the router sees them.
weights_are() {
  local got
  got=$(get_of "$1" '[.members[]? | "\(.name | sub("e2e/test/"; "") | sub("/1$"; ""))=\(.weight)"] | sort | join(" ")' \
    route lookup "$2")
  echo "got '$got', wanted '$3'"
  [ "$got" = "$3" ]
}
# start_asking SHORT CAPABILITY OPTION...: an agent at router r sends messages to the capability.
start_asking() {
  local short=$1 capability=$2
  shift 2
  wait_applied
  options "$short" 10.77.1.1 1 r
  run_as h1 "$short" send "$capability" "${given[@]}" --wait-notices 0.2 "$@"
}
# received_are TEXT SHORT=NUMBER...: stops these members, and compares what each of them has got.
received_are() {
  local text=$1 each got=
  shift
  wait_crossed
  for each in "$@"; do
    stop "${each%=*}"
    got+="${each%=*}=$(report "${each%=*}" .received) "
  done
  is "$text" "${got% }" "$*"
}

member_at max r work/any
member_at sue s work/any
for short in tea tim tom; do member_at "$short" t work/any; done
check "router r knows how many members the others have" wait_for weights_are r work/any "max=1 s=1 t=3"
start_asking ann work/any --capability --count 500 --rate 2000
start_asking amy work/any --all-members --count 50 --rate 200
collect ann
collect amy
is "the senders get no notices" "$(report ann '.notices | length') $(report amy '.notices | length')" "0 0"
# A worker draws at random for a message whose next member cannot be used, so the shares are not exact.
wait_crossed
got=
for short in max sue tea tim tom; do
  stop "$short"
  got+="$(report "$short" .received) "
done
# shellcheck disable=SC2016  # a variable of jq
check "each member gets its share of 500 messages, and 50 that go to all" \
  jq -en --arg got "$got" '$got | [scan("[0-9]+") | tonumber] | add == 750 and all(. > 130 and . < 170)'

# ---- A record concerns an agent of each of two routers.
echo '{"city": "Bern"}' >"$work/record.json"
listen_at h1 max 10.77.1.1 r --want city=Bern
listen_at h2 sue 10.77.2.1 s --want city=Bern
limited() { get_of r '"\(.agents | length) \(.more)"' selector affected --record "$work/record.json" --limit "$1"; }
finds_both() { [ "$(limited 5)" = "2 false" ]; }
check "a router finds the agents of both" wait_for finds_both
is "a limit that its own agents reach does not hide the others" "$(limited 1)" "1 true"
is "a limit that is just enough hides none" "$(limited 2)" "2 false"
stop max
stop sue

# ---- An expression that only an agent of router r uses has the members at the others.
fits_at() { # SHORT ROUTER CAPABILITY...
  local number short=$1 router=$2 given_names=() name
  number=$(($(tr rst 123 <<<"$router")))
  shift 2
  for name in "$@"; do given_names+=(--capability "$name"); done
  listen_at "h$number" "$short" "10.77.$number.1" "$router" "${given_names[@]}"
}
fits_at sue s paint/oil gpu
fits_at tea t paint/ink gpu
fits_at tim t paint/ink
expression=$(get_of r .address.id capability add 'paint/* and gpu' --tenant 1)
elsewhere_are() { [ "$(get_of r .address.elsewhere capability show 'paint/* and gpu')" = "$1" ]; }
check "router r knows who fits an expression elsewhere" wait_for elsewhere_are 2
start_asking ann "$expression" --capability --count 100 --rate 2000
collect ann
wait_crossed
stop sue
check "it hears when one of them is gone" wait_for elsewhere_are 1
start_asking ann "$expression" --capability --count 20 --rate 2000
collect ann
received_are "only those that fit get messages" tea=70 tim=0

# ---- The control plane of router r is away for a while. Meanwhile, router s loses its last member.
member_at max r work/all
member_at zoe t work/all
member_at sue s work/any
member_at tim t work/any
check "all members are known" wait_for weights_are r work/all "max=1 t=1"
check "also those of the other capability" wait_for weights_are r work/any "s=1 t=1"
start_asking amy work/all --all-members "${endless[@]}" --rate 200
wait_flowing 10 replicated
start_asking ann work/any --capability "${endless[@]}" --rate 200
wait_flowing 10 forwarded s
kill9 r-cp
stop sue
wait_for prints true get_of s 'any(.ports[].drops[]; .reason == "empty_group")' drops
start_controlplane r
check "a member that left meanwhile is not in the group" wait_for weights_are r work/any "t=1"
wait_for logged r-dp 'event=sweep_done epoch=2' # the stream must outlast the removal of outdated groups
wait_applied
wait_crossed
wait_flowing 50 # meanwhile the sender reads its last notices
stop_stream h1 ann 10.77.1.1
refused=$(report ann '.notices["unknown destination"] // 0')
check "the sender hears of messages that found no member" test "$refused" -gt 0
is "the router that had none left has counted them" \
  "$(get_of s '[.ports[].drops[] | select(.reason == "empty_group") | .count] | add' drops)" "$refused"
stop_stream h1 amy 10.77.1.1
received_are "members get all messages while a control plane restarts" "max=$sent" "zoe=$sent"

# ---- A router is killed.
kill9 t-cp
kill9 t-dp
member_at sue s work/any
check "a killed router leaves the group" wait_for weights_are r work/any "s=1"
start_asking ann work/any --capability --count 100
collect ann
is "the sender gets no notices again" "$(report ann '.notices | length')" 0
received_are "the remaining member gets all messages" sue=100
kill9 tim
finish
