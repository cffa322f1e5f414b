#!/usr/bin/env bash
# An agent of one tenant, and a stranger that names the other, each send fifty times the limit of requests. The agents
# of the other tenant keep their leases, although all their heartbeats are signed, and a new one can register.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"

write_router r <<YAML
$two_ports
agents: [{id: 01010101-0101-0101-0101-010101010101, tenant: 2, endpoint: "10.77.2.2:5002"}]
limits: {punts-per-second: 100}
leases: {default-s: 3, min-s: 1, grace-s: 3}
metrics: {listen: "127.0.0.1:9464"}
YAML
start_router r 1 2
for n in 1 2 3 4; do start_signer "quiet$n" h1 10.77.1.1; done

cat >"$work/flood.py" <<'PYTHON'
import socket, struct, time
senders = []
for tenant in 1, 2:
    sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    sender.bind(("10.77.2.2", 5000 + tenant))
    envelope = struct.pack("!6BHHHI", 0x14, 1, 0, 0x60, 16, 0, 0, tenant, 0, 1) + b"\1" * 32 + bytes(16)
    senders.append((sender, envelope))
while True:
    for sender, envelope in senders * 10:
        sender.sendto(envelope, ("10.77.2.1", 7600))
    time.sleep(0.002)
PYTHON
start_in h2 flood /usr/bin/python3 "$work/flood.py"
is_flooded() { [ "$(dropped punt_limited)" -gt 2000 ]; }
wait_for is_flooded

# Addresses get one of 256 shares at random, so one of the host's addresses may have that of the stranger.
registers() { listen_as h1 late 10.77.1.1 || listen_as h1 late '[fd77:1::1]'; }
check "a new agent registers during the flood" registers
check "heartbeats are answered for longer than a lease" \
  wait_for total_reaches lease_renewals $(($(metric_total lease_renewals) + 40))
is "no lease has ended" "$(metric_total lease_expirations)" 0
is "none had to be excused" "$(metric_total lease_excuses)" 0
is "all four are still registered" "$(get '[.agents[].name | select(test("quiet"))] | length' agent list)" 4
kill9 flood
finish
