#!/usr/bin/env bash
# Load tests with VLANs, IPv6 and both families through a router on vhost ports, and the share of the general path.
# The generator fails if the first messages come back with wrong UDP checksums.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"
generator=$(program sluice-loadtest)

write_router r <<YAML
ports:
  - name: in
    device: "net_vhost0,iface=$work/in.sock"
    vlan: 10
    addresses: [10.78.1.1/24, "fd78:1::1/64", 10.78.9.1/24]
  - {name: out, device: "net_vhost1,iface=$work/out.sock", vlan: 20, addresses: [10.78.2.1/24, "fd78:2::1/64"]}
$tenants
agents-file: $work/agents
YAML
touch "$work/agents"
start_router r

# carries WHAT FLEET-OPTIONS PCAP-OPTIONS [GENERATOR OPTION]...
# shellcheck disable=SC2086  # options are words
carries() {
  local what=$1 fleet="--agents 200 --hosts 20 --senders 10 $2"
  ask loadtest agents $fleet --output "$work/agents" >"$work/out"
  ask loadtest pcap $fleet $3 --count 400 --output "$work/messages.pcap" >"$work/out"
  ask config reload >"$work/out"
  shift 3
  rm -f "$work/result.json"
  check "$what: the generator runs" "$generator" "$work/messages.pcap" --core "$core" --rate 2000 --seconds 0.5 \
    --in "net_virtio_user0,path=$work/in.sock" --out "net_virtio_user1,path=$work/out.sock" \
    --json "$work/result.json" "$@"
  is "$what: every message came back" \
    "$(jq '.latencies[0] | .sent > 0 and .received == .sent' "$work/result.json")" true
}
of_in() { get ".ports[0] | $1" stats; }

carries "both families" "--family both" "--checksums --size 126,571 --other 2" --replies
is "half of the agents have IPv6" "$(get '[.agents[] | select(.endpoint | startswith("["))] | length' agent list)" 105
carries "IPv4 without checksums to IPv6" "--family ipv4-to-ipv6" "--address 10.78.9.1"
carries "the library's frames to capabilities over IPv6" "--family ipv6 --capabilities 10" "--type library" \
  --replies --agents "$work/agents"

general=$(of_in .counters.general)
messages=$(of_in .counters.messages)
carries "echo requests" "--family ipv6-to-ipv4" "--type echo"
is "all of them took the general path" "$(($(of_in .counters.general) - general))" \
  "$(($(of_in .counters.messages) - messages))"
is "the share is that of the counters" \
  "$(of_in '.general_share * .counters.messages - .counters.general | fabs < 1')" true
check "the table shows it" grep -qE '^in .* [0-9.]+ %$' <(ask stats)
is "a full ring is not a transmit error" "$(get '[.ports[].losses.tx_errors] | add' stats)" 0
is "look-ups read the table directly" "$(get .dataplane.lookups status)" direct

check "every message is accounted for" wait_for accounted
finish
