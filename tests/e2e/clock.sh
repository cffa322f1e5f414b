#!/usr/bin/env bash
# The clock of the control plane is set back an hour, and forward again, while it runs and while it is down. No agent
# may be lost, no lease may become longer than granted, and the store must accept writes all the time.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

export SLUICE_CLOCK_SHIFT=$work/shift
shift_library=$build/tests/support/libclock_shift.so
[ -e "$shift_library" ] || bail "$shift_library is not built"
# set_clock SECONDS: the difference from the real clock, effective at once for all programs with the library.
set_clock() { echo "$1" >"$work/shift.new" && mv "$work/shift.new" "$work/shift"; }
set_clock 0
# The control plane and the agents run on one machine, so they have the same clock.
controlplane="$work/controlplane"
printf '#!/bin/sh\nLD_PRELOAD=%s exec %s "$@"\n' "$shift_library" "$(program sluice-controlplane)" >"$controlplane"
chmod +x "$controlplane"
real_sluice=$sluice
sluice="$work/sluice"
printf '#!/bin/sh\nLD_PRELOAD=%s exec %s "$@"\n' "$shift_library" "$real_sluice" >"$sluice"
chmod +x "$sluice"

write_router r <<YAML
$two_ports
leases: {default-s: 3600}
YAML
start_router r 1 2
seen_year() { date -u -d "@$(($(get .registered_ns agent show "$(agent "$1")") / 1000000000))" +%s; }
listen_as h2 bob 10.77.2.1
now=$(date +%s)
check "the clock of the control plane is correct" [ $(($(seen_year bob) - now)) -ge -60 ]
who() { get '[.agents[]? | "\(.name | split("/")[2])"] | sort | join(" ")' agent list; }
left_s() { get '.lease_left_ns / 1000000000 | floor' agent show "$(agent "$1")"; }
is_granted() { [ "$(left_s "$1")" -le 3600 ] && [ "$(left_s "$1")" -gt 3000 ]; }

# ---- While the control plane runs.
set_clock -3600
check "an agent registers while the clock is an hour back" listen_as h2 carol 10.77.2.1
check "its registration has the time of the clock" [ $(($(seen_year carol) - now)) -lt -3000 ]
check "an agent can be added" ask agent add "$(agent printer)" 10.77.1.2:7999 --tenant 2
is "all agents are known" "$(who)" "bob carol printer"
check "bob's lease is unchanged" is_granted bob
check "messages reach bob" ping_as h1 alice 10.77.1.1 bob --count 3 --timeout 60
wait_gone alice
check "the store reports no error" prints '' get '.error' store status

# ---- While it is down: the stored times are in the future.
set_clock 0
kill9 r-cp
set_clock -3600
start_controlplane r
is "after a kill with the clock back, all agents are known" "$(who)" "bob carol printer"
check "bob's lease is not longer than granted" is_granted bob
check "nor is carol's" is_granted carol
check "an agent can register" listen_as h2 dave 10.77.2.1
check "an agent can be added again" ask agent add "$(agent second)" 10.77.1.2:7998 --tenant 2
check "store verify finds no damage" ask store verify

# ---- Forward again, by more than a lease.
stop r-cp
set_clock 7200
start_controlplane r
is "with the clock two hours ahead, no agent is lost at once" "$(who)" "bob carol dave printer second"
check "with the clock ahead, bob's lease is not longer than granted" [ "$(left_s bob)" -le 3600 ]
check "with the clock ahead, messages reach bob" ping_as h1 erin 10.77.1.1 bob --count 3 --timeout 60
wait_gone erin
kill9 r-cp
set_clock 0
start_controlplane r
is "with the correct clock, all agents are known" "$(who)" "bob carol dave printer second"
finish
