#!/usr/bin/env bash
# One tenant sends a slow worker more than it can forward. The worker discards that tenant's data and reports it, and
# everything else passes. tests/golden/overload_test.cpp tests the exact shares in virtual time.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"

problem() { get "[.problems[]? | select(.name == \"$1\") | .check] | join(\" \")" status || true; }
is_discarding() { [ "$(dropped overload)" -gt "${1:-0}" ]; }

write_router r 'mbufs: 8192' <<<"$two_ports"
with_priority+=(env "LD_PRELOAD=${LD_PRELOAD:-} $build/tests/support/libslow_transmit.so")
start_router r 1 2
buffers=$(mbufs_free)
listen_as h2 sink 10.77.2.1
options quiet 10.77.2.1 2
run_as h2 quiet listen "${given[@]}" --count 100
wait_for logged quiet listening
start_send h1 flood 10.77.1.1 sink "${endless[@]}" --rate 10000
check "the worker discards messages" wait_for is_discarding
check "status names the port" wait_for prints 'port p1' problem worker_overloaded
loops() { get '.workers[0].loops' stats; }
before=$(loops)
sleep 1
check "its few, slow loops count as progress" test "$(loops)" -gt "$before"

options trickle 10.77.1.1 2
in_host h1 "$sluice" send "$(agent quiet)" "${given[@]}" --count 100 --rate 50 >"$work/out"
collect quiet
is "another tenant on the same host registers, and loses nothing" "$(report quiet .received)" 100
ip -n h1 neighbour flush dev wire1
# After its first reply, ping waits only two round trips for the last one, whatever -W says.
answers_ten_pings() { for _ in $(seq 10); do in_host h1 ping -q -c 1 -W 60 10.77.1.1 || return; done; }
check "ARP and ping pass" answers_ten_pings

ask config set ports.p1.early-discard off >"$work/out"
ask config commit >"$work/out"
check "the setting changes at run time" wait_for prints '' problem worker_overloaded
before=$(dropped overload)
ask config set ports.p1.early-discard auto >"$work/out"
ask config commit >"$work/out"
check "and back" wait_for is_discarding "$before"

stop_stream h1 flood 10.77.1.1
check "every message is accounted for" wait_for accounted
check "every buffer returns" wait_for no_leak "$buffers"
finish
