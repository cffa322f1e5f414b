#!/usr/bin/env bash
# The messages of a quiet tenant wait beside those of a noisy one, and arrive: in the hold queue, and at a trunk whose
# other router stands still.
# shellcheck disable=SC2317  # functions are called by name
# shellcheck source=tests/e2e/router.sh
. "$(dirname "$0")/../router.sh"

host place
place_of[s]=place
memif='net_memif0,socket=/run/trunk.sock,socket-abstract=no'
# Source guard would refuse held messages whose senders have ended meanwhile.
write_router r 'memory-mb: 384' <<YAML
ports:
$(port 1 'source-guard: false')
  - {name: core, device: "$memif,role=server", role: trunk, addresses: [192.0.2.1/30]}
$tenants
peers:
  - {name: s, address: 192.0.2.2, agents: [{name: $(agent bob), tenant: 1}, {name: $(agent sink), tenant: 2}]}
cluster: {dead-after-ms: 0}
hold: {total: 32, time-ms: 60000}
YAML
write_router s 'memory-mb: 384' <<YAML
ports:
$(port 2)
  - {name: core, device: "$memif,role=client", role: trunk, addresses: [192.0.2.2/30]}
$tenants
peers:
  - {name: r, address: 192.0.2.1}
cluster: {dead-after-ms: 0}
YAML
start_pair r s

noisy() { # TO OPTION...
  options noisy 10.77.1.1 2
  in_host h1 "$sluice" send "$(agent "$1")" "${given[@]}" --rate 4000 "${@:2}" >"$work/noisy.out" || true
}

# ---- The noisy tenant fills the hold queue, also the places for the id that the quiet one needs.
for to in late other1 other2 other3; do noisy "$to" --count 8; done
check "a tenant that is alone may use the whole hold queue" wait_for gets 32 .dataplane.tables.held status
send_as h1 ann 10.77.1.1 late --count 4
check "the other tenant's messages take places from it" wait_for drops_are hold_full=4
listen_as h1 late 10.77.1.1
check "they are sent when their agent has come" wait_for gets 4 '.ports[0].counters.forwarded' stats
stop late

# ---- The trunk is congested.
wait_for gets up '.peers[0].reachability' peer list
ip neighbour replace 192.0.2.2 lladdr "$(in_host place cat /sys/class/net/sl-core/address)" dev sl-core nud permanent
options bob 10.77.2.1 1 s
run_as h2 bob listen "${given[@]}" --count 100 --timeout 90
wait_for logged bob listening
fill_trunk() {
  noisy sink --count 2000 --class 7
  [ "$(dropped egress_full)" -gt 0 ]
}
kill -STOP "${pid_of[s-dp]}"
wait_for fill_trunk
send_as h1 ann 10.77.1.1 bob --count 100 --rate 1000 --class 0
noisy sink --count 1000 --class 7
kill -CONT "${pid_of[s-dp]}"
collect bob
is "class 7 of one tenant displaces no message of another" "$(report bob .received)" 100
check "every message is accounted for" wait_for accounted
finish
