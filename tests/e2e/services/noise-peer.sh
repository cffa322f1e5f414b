#!/usr/bin/env bash
# An agent with another implementation of Noise, written from the manual, calls one of the library through a channel.
export SLUICE_SEALED=1
# shellcheck source=tests/e2e/router.sh
. "$(dirname "$0")/../router.sh"
unset SLUICE_REKEY_S # the peer makes one handshake
write_router r <<<"$two_ports"
start_router r 1 2
file_for r library 10.77.2.1
export PYTHONPATH=$source_root/include/sdk/python SLUICE_AGENT_LIBRARY=$build/include/sdk/core/libsluice-agent.so.0
start_in h2 library /usr/bin/python3 -B -c '
import sys, sluice
with sluice.sync.Agent(sys.argv[1]) as agent:
    agent.serve("greet", callers=["e2e/test/other"])(lambda m: f"{m.text}, {m.caller.name}, for {m.capability}")
    agent.run()' "$work/library.agent"
wait_for gets 1 '.members | length' agent resolve greet
wait_applied

pass=$(ask pass create e2e/test/other --tenant 1)
calls() { in_host h1 /usr/bin/python3 -B "$source_root/tests/e2e/services/noise_peer.py" "$pass" 10.77.1.1 "$1" Hello; }
is "it is answered at a capability" "$(calls @greet)" 'e2e/test/library/1 Hello, e2e/test/other/noise, for greet'
is "and by name, restarted" "$(calls e2e/test/library/1)" 'e2e/test/library/1 Hello, e2e/test/other/noise, for None'
finish
