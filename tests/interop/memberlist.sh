#!/usr/bin/env bash
# Routers and a member built with the memberlist library itself, encrypted: join in both directions, user messages of an
# unknown type, pause and refutation, leave.
# shellcheck source=tests/interop/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/cluster.sh"

place r1 1
place r2 2
place g1 11
place g2 12
mkdir -p "$work/r1/state" "$work/r2/state"
"$sluice" cluster init --keys-file "$work/r1/state/cluster.keys" >/dev/null
cp -p "$work/r1/state/cluster.keys" "$work/r2/state/cluster.keys"
key=$(grep -v '^#' "$work/r1/state/cluster.keys")
write_router r1 1
write_router r2 2 'join: [10.66.0.11]'

start_router r1
start_peer g1 11 -key "$key" -join 10.66.0.1
check "the library joins at a router" wait_for agreed alive g1 r1
start_router r2
check "a router joins at the library's member" wait_for agreed alive g1 r1 r2
check "the library's member sees both routers" wait_for peer_sees g1 3
is "the routers see its tags" "$(tag_at r2 g1 kind)" go

tell g1 say Rhello
check "send unknown user messages over UDP and TCP" wait_for logged g1 '^said'
check "all members still see each other" wait_for all_alive r1 r2

check "the library's member is suspected while it is stopped" doubted r1 g1 kill -STOP "${pid_of[g1]}"
kill -CONT "${pid_of[g1]}"
check "the library's member refutes the suspicion" wait_for agreed alive g1 r1 r2
check "a router is suspected while it is stopped" doubted r1 r2 kill -STOP "${pid_of[r2]}"
kill -CONT "${pid_of[r2]}"
check "the router refutes the suspicion" wait_for agreed alive r2 r1
check "the library's member sees all members alive" wait_for peer_sees g1 3

start_peer g2 12 -key "$key" -join 10.66.0.2
check "all routers see another member" wait_for agreed alive g2 r1 r2
tell g1 leave
check "a member that leaves is seen as left" wait_for agreed left g1 r1 r2
stop g1 TERM || true
check "the routers still see each other" wait_for all_alive r1 r2
finish
