#!/usr/bin/env bash
# A tenant goes from `seal: off` over `offered` to `required`, changes its key and loses its control plane, while
# requests flow. None fails, and a capture that had the payload of every kind of call then has none. With LONG=1, the
# load runs for 20 s in each state.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root
# shellcheck source=tests/e2e/services/calls.sh
. "$(dirname "$0")/calls.sh"
service=(/usr/bin/python3 "$source_root/tests/e2e/services/service.py")
sealing=(/usr/bin/python3 "$source_root/tests/e2e/services/sealing.py")
old=00112233445566778899aabbccddeeff new=0123456789abcdef0123456789abcdef other=ffeeddccbbaa99887766554433221100

# configure SEAL KEY [PREVIOUS]: both tenants get this seal, and the first one these keys.
configure() {
  write_router r <<YAML
ports:
$(port 1)
$(port 2)
tenants:
  - {id: 1, name: one, seal: $1, token-key: $2${3:+, previous-token-key: $3}, dead-letters: 9,
     allow: [{tenant: 2, capabilities: [far]}]}
  - {id: 2, name: two, seal: $1, token-key: $other, allow: [{tenant: 1, capabilities: []}]}
leases: {default-s: 3, min-s: 3, grace-s: 60}
YAML
}
# pass_for SHORT SIDE [OPTION...]: writes $work/SHORT.agent for a program on host hSIDE.
pass_for() { ask pass create "e2e/test/$1" --router "10.77.$2.1" --file "$work/$1.agent" "${@:3}" >"$work/out"; }
write_passes() {
  pass_for web 2 --tenant 1 --offer work --offer least
  pass_for member 2 --tenant 1 --offer echo --offer split --offer join
  pass_for client 1 --tenant 1
}
seals() { gets "$1" '.tenants[0] | "\(.can_seal) \(.cannot_seal) \(.seal_unknown)"' tenant list; }
vouchers() { metric 'sluice_trust_answers_total{about="own"}'; }
has_vouchers() { [ "$(vouchers)" -ge "$1" ]; }
dwell() { [ "${LONG:-}" != 1 ] || sleep 20; }
# change SEAL KEY [PREVIOUS]: reloads, and waits until the five agents of tenant 1 that seal have asked for the news.
change() {
  local before
  dwell
  before=$(vouchers)
  configure "$@"
  ask config reload >"$work/out"
  check "the agents learn of 'seal: $1'${3:+ with two keys}" wait_for has_vouchers $((before + 5))
}
# asks SHORT TO: prints the reply and its sender's service.
asks() {
  in_host h1 "$sluice" --json ask "$2" --file "$work/$1.agent" --data hello --timeout 60 |
    query '"\(.reply) \(.caller.service // "in clear")"'
}
advice() { doctor_of r '.problems[] | select(.name == "calls_in_clear") | .message'; }

# capture WORD: makes every kind of call, and leaves what the members' host has seen in $work/WORD.pcap.
capture() {
  start_in h2 "$1" tcpdump -Z root --immediate-mode -U -B 16384 -i wire2 -w "$work/$1.pcap" udp or icmp
  wait_for logged "$1" 'listening on'
  check "every kind of call works ($1)" in_host h1 "${sealing[@]}" every "$work/client.agent" "$member" "$1"
  check "also a post" wait_for grep -q "got $1-post" "$work/member1.log" "$work/member2.log"
  in_host h2 ping -q -c 1 -w 60 -p 5448452d454e44 10.77.2.1 >"$work/out"
  wait_for grep -qa THE-END "$work/$1.pcap"
  stop "$1"
}
# readable WORD: prints the kinds of payload in that capture.
readable() {
  { grep -aoE "$1-(all|capability|large|name|part|post|send|upload)|REPLICA" "$work/$1.pcap" || [ $? = 1 ]; } |
    sed "s/$1-//" | LC_ALL=C sort -u | xargs
}

configure off $old
start_router r 1 2
write_passes
file_for r old 10.77.2.1
file_for r older 10.77.1.1
for n in 1 2; do
  start_in h2 "web$n" "${service[@]}" replica "$work/web.agent" "REPLICA$n"
  start_in h2 "member$n" "${sealing[@]}" member "$work/member.agent"
done
start_in h2 old "$sluice" answer old --file "$work/old.agent"
start_signer plain h2 10.77.2.1
wait_for serving r 2
for n in 1 2; do wait_for logged "member$n" serving; done
start_in h1 load "${service[@]}" load "$work/client.agent" @work 32
wait_for logged load 'first answer'
member=$(get '.agents[0].name' agent list --prefix e2e/test/member/)

# ---- off
capture open
is "in clear, a capture has every payload" "$(readable open)" "REPLICA all capability large name part post send upload"
check "tenant list counts those who cannot seal" wait_for seals "5 2 0"
is "and agent list names them" "$(get '[.agents[].name] | sort | join(" ")' agent list --cannot-seal)" \
  "e2e/test/old/1 e2e/test/plain/plain"
check "config check says beforehand whom 'required' would cut off" \
  gets true '.warnings | any(.message | contains("cuts off 2 agents of tenant 1"))' config check --seal required
is "doctor has the first step" "$(advice)" "tenant one: its calls are not encrypted"

# ---- offered
change offered $old
is "agents with passes seal" "$(asks client @echo)" "hello e2e/test/member"
is "they call one with a token in clear" "$(asks client @old)" "hello in clear"
is "and it calls them" "$(asks older @echo)" "hello in clear"
is "doctor has the second step" "$(advice)" "tenant one: 2 agents cannot seal"
pass_for narrow 1 --tenant 1 --call echo
check "a pass with --call needs a gateway so far" refused 'only a gateway can enforce' \
  in_host h1 "$sluice" ask @echo --file "$work/narrow.agent" --data x
in_host h1 "$sluice" send e2e/test/nobody/1 --file "$work/older.agent" --text kept >"$work/out" 2>&1 || true
check "a single datagram becomes a dead letter" wait_for gets 1 '.letters | length' dead list

# ---- required
change required $old
check "those who cannot seal lose their leases" \
  wait_for logged r-cp 'event=leases_ended reason=seal_needed agents=2 '
check "one with a token is told what to do" wait_for logged old "need a pass instead of a token"
check "so is one with an older library" wait_for logged r-cp 'give it the library of release'
check "status says so" wait_for gets true 'any(.problems[]; .name == "seal_needed")' status
stop old
stop plain
check "the dead letter stays, because it is in clear" refused 'requires sealing' ask dead replay --all
configure off $old
check "config check says what going back would break" \
  gets 2 '[.warnings[].message | select(test("agents of tenant 1 "))] | length' config check
configure required $old
capture sealed
check "a capture has no payload" prints '' readable sealed
check "doctor has no more advice" prints '' advice
is "a pass with --call works by UDP" "$(asks narrow @echo)" "hello e2e/test/member"
check "and members hold it to its claim" refused "may not call 'split'" \
  in_host h1 "$sluice" ask @split --file "$work/narrow.agent" --data x

pass_for far 2 --tenant 2 --offer far
start_in h2 far "$sluice" answer far --file "$work/far.agent"
wait_for logged far answering
is "calls between two tenants are sealed" "$(asks client @far)" "hello e2e/test/far"
stop far

check "sluice ping works" in_host h1 "$sluice" ping "$member" --file "$work/client.agent" --count 1 --timeout 60
as_client() { in_host h1 "$sluice" "$@" --file "$work/client.agent"; }
check "so does sluice send" as_client send '@echo' --all-members --text sent-post
for n in 1 2; do check "whose message arrives at member $n" wait_for logged "member$n" 'got sent-post'; done
check "and which says if it does not" refused '1 encrypted message failed' as_client send @nobody --lifetime 0.2
pass_for ear 2 --tenant 1 --offer ear --want order
start_in h2 ear "$sluice" listen --file "$work/ear.agent" --capability ear --want order=7 --show --count 302
wait_for logged ear listening
check "more messages than may be open at once are confirmed" as_client send @ear --count 300
check "sluice selector publish works" as_client selector publish --record <(echo '{"order": 7}') --text news
is "sluice listen answers" "$(asks client @ear)" "hello e2e/test/ear"
collect ear
is "and shows each with its caller" "$(grep -c '^e2e/test/client/' "$work/ear.log")" 302

is "a pass gets a voucher" "$(in_host h1 "${sealing[@]}" voucher "$work/narrow.agent" 10.77.1.1)" voucher
ask revoke --file "$work/narrow.agent" >"$work/out"
check "a revoked one gets none" grep 'refused: .*revoked' \
  <(in_host h1 "${sealing[@]}" voucher "$work/narrow.agent" 10.77.1.1)

# ---- A new key, and no control plane.
change required $old $new
change required $new $old
write_passes
check "the agents take passes of the new key" wait_for gets "5 0" \
  '.tenants[0] | "\(.key_agents) \(.previous_key_agents)"' tenant list
change required $new
dwell
kill9 r-cp
frames() { in_host h1 cat /sys/class/net/wire1/statistics/rx_packets; }
has_frames() { [ "$(frames)" -ge "$1" ]; }
check "calls go on without the control plane" wait_for has_frames $(($(frames) + 2000))
dwell
start_controlplane r
check "which then learns again who can seal" wait_for seals "5 0 0"

stop load
result=$(tail -n 1 "$work/load.log")
note "$result"
is "both replicas have answered, and no request has failed" "$(jq -r '"\(.replicas) \(.failed)"' <<<"$result")" "2 0"
finish
