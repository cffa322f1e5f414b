#!/usr/bin/env bash
# Two routers that are configured as peers. Agents of one reach agents of the other over a trunk with a VLAN tag, in
# both directions; messages for a capability of both routers do not loop; messages from unknown routers are dropped;
# peers can be added and deleted by command; a killed router works again after its restart.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"
needs root

# Router r runs in this namespace, router s on its own host. Agents: host h1 at r, host h2 at s. The trunk is a veth
# pair, whose rings hold all messages of a check.
ring=framecnt=2048
host place
place_of[s]=place
veth - trunk-r place trunk-s

write_router r <<YAML
ports:
$(port 1)
  - {name: core, device: "net_af_packet0,iface=trunk-r,$ring", role: trunk, vlan: 42, addresses: [192.0.2.1/30]}
cluster: {dead-after-ms: 3000}
$tenants
agents:
  - {name: $(agent alice), tenant: 1, endpoint: "10.77.1.2:7700", capabilities: [ask/alice, ask/any]}
peers:
  - name: s
    address: 192.0.2.2
    agents:
      - {name: $(agent bob), tenant: 1, capabilities: [ask/any, ask/nobody]}
      - {name: $(agent eve), tenant: 2}
YAML
write_router s <<YAML
ports:
$(port 2)
  - {name: core, device: "net_af_packet0,iface=trunk-s,$ring", role: trunk, vlan: 42, addresses: [192.0.2.2/30]}
$tenants
agents:
  - {name: $(agent bob), tenant: 1, endpoint: "10.77.2.2:7700", capabilities: [ask/any]}
  - {name: $(agent eve), tenant: 2, endpoint: "10.77.2.2:7701"}
peers:
  - {name: r, address: 192.0.2.1, agents: [{name: $(agent alice), tenant: 1, capabilities: [ask/any, ask/nobody]}]}
YAML
start_pair r s
peer_is() { [ "$(get_of "$1" ".peers[] | select(.name == \"$2\") | .reachability" peer list)" = "$3" ]; }
check "router r reaches its peer" wait_for peer_is r s up
check "router s reaches its peer" wait_for peer_is s r up
check "the kernels of the routers reach each other over the trunk" ping -q -c 2 -i 0.1 -W 60 192.0.2.2
known=$(get '.registry | "\(.agents) \(.agents_static) \(.agents_peer)"' status)
is "router r knows its own agents and those of the peer" "$known" "3 1 2"

# listen_static HOST SHORT ROUTER LOCAL [OPTION...]
listen_static() {
  local where=$1 short=$2 address=$3 local=$4
  shift 4
  : >"$work/$short.log"
  options "$short" "$address"
  run_as "$where" "$short" listen "${given[@]}" --no-register --local "$local" "$@"
  wait_for logged "$short" listening
}
# Each side has a sender that registers itself. The other router does not need to know it, because it checks only its
# peer.
start_in - tap tcpdump -l -i trunk-r -n -e 'vlan 42 and udp port 7600' -c 5
wait_for logged tap 'listening on'
listen_static h2 bob 10.77.2.1 10.77.2.2:7700 --count 1000 --timeout 60
send_as h1 ann 10.77.1.1 bob --count 1000 --rate 5000 --size 400 --wait-notices 0.1
collect bob
is "from r to s: delivered, lost, reordered" "$(report bob '"\(.received) \(.lost) \(.reordered)"')" "1000 0 0"
is "no notice" "$(report ann '.notices | length')" 0
listen_static h1 alice 10.77.1.1 10.77.1.2:7700 --count 1000 --timeout 60
options bert 10.77.2.1 1 s
run_as h2 bert send "$(agent alice)" "${given[@]}" --count 1000 --rate 5000
collect bert
collect alice
is "from s to r: delivered, lost, reordered" "$(report alice '"\(.received) \(.lost) \(.reordered)"')" "1000 0 0"
collect tap
check "frames on the trunk have the VLAN tag" grep -q 'vlan 42' "$work/tap.log"

# ---- The second router gets a message with a hop limit that the first one has decremented.
run_as - seen --socket /run/s/api.sock trace --destination "$(agent bob)" --timeout 60
listen_static h2 bob 10.77.2.1 10.77.2.2:7700
start_send h1 ann 10.77.1.1 bob "${endless[@]}" --rate 40
collect seen
stop ann
# Waits until both routers have handled what their hosts have sent, and what the other one has passed on.
all_handled() { wait_handled h1 10.77.1.1 && wait_handled h2 10.77.2.1 && wait_handled - 192.0.2.2; }
all_handled
stop bob
is "router s decrements the hop limit that router r has decremented" \
  "$(report seen '.headers_before["message.hop_limit"] + " " + .headers_after["message.hop_limit"]')" "15 14"
is "the message came to router s through the trunk" \
  "$(report seen '.ingress_port + " " + .egress_port + " " + .verdict')" "core p2 forward"

# ---- A capability that agents of both routers have. Each router also has the other's agents as members.
# over_trunk ROUTER: prints the number of messages that it got from the other router.
over_trunk() { get_of "$1" '.ports[] | select(.port == "core") | .counters.messages' stats; }
# ask_any SENDER'S-HOST SENDER ROUTER-ADDRESS ROUTER CAPABILITY [OPTION...]
ask_any() {
  local where=$1 short=$2 address=$3 router=$4 capability=$5
  shift 5
  options "$short" "$address" 1 "$router"
  run_as "$where" "$short" send "$capability" "${given[@]}" "$@"
  collect "$short"
}
stop_members() {
  all_handled
  sleep 2 # for copies that should not come
  stop alice
  stop bob
}
before="$(over_trunk r) $(over_trunk s)"
listen_static h1 alice 10.77.1.1 10.77.1.2:7700
listen_static h2 bob 10.77.2.1 10.77.2.2:7700
ask_any h1 ann 10.77.1.1 r ask/any --all-members --count 3
ask_any h2 bert 10.77.2.1 s ask/any --all-members --count 4
stop_members
is "a message to all members reaches each of them once" "$(report alice .received) $(report bob .received)" "7 7"
read -r r_before s_before <<<"$before"
is "only one copy of each message is sent over the trunk" \
  "$(($(over_trunk s) - s_before)) $(($(over_trunk r) - r_before))" "3 4"
s_before=$(over_trunk s)
r_before=$(over_trunk r)
listen_static h1 alice 10.77.1.1 10.77.1.2:7700
listen_static h2 bob 10.77.2.1 10.77.2.2:7700
ask_any h1 ann 10.77.1.1 r ask/any --capability --count 20
stop_members
is "messages to any member are shared by both" "$(report alice .received) $(report bob .received)" "10 10"
is "no router sends such a message back" \
  "$(($(over_trunk s) - s_before)) $(($(over_trunk r) - r_before))" "10 0"
for flag in --capability --all-members; do
  ask_any h1 ann 10.77.1.1 r ask/nobody $flag --count 2 --wait-notices 60
  is "the sender gets notices if the peer has no such agent ($flag)" \
    "$(report ann '.notices | tostring')" '{"unknown destination":2}'
done

listen_static h2 bob 10.77.2.1 10.77.2.2:7700
# ping_alice [OPTION...]: alice pings bob.
ping_alice() {
  options alice 10.77.1.1
  in_host h1 "$sluice" ping "$(agent bob)" "${given[@]}" --no-register --local 10.77.1.2:7700 --interval 0.05 "$@"
}
check "an agent is answered across both routers" ping_alice --count 5 --timeout 60

# ---- Messages that are not allowed on the trunk.
# bad_trunk OPTION...: sends three messages from the other end of the trunk.
bad_trunk() {
  in_host place /usr/bin/python3 "$wire_tool" bad trunk-s --vlan 42 \
    --router-mac "$(cat /sys/class/net/sl-core/address)" \
    --to 192.0.2.1:7600 --source 00000000-0000-8000-8000-000000000009 --count 3 --wait 0.05 \
    --destination "$(get .id agent show "$(agent alice)")" "$@" >"$work/out"
}
ip -n place address add 192.0.2.9/32 dev lo
bad_trunk --case good --from 192.0.2.9:7600
check "a trunk message from an unknown router is dropped and counted" wait_for drops_are "unknown_peer=3"
bad_trunk --case type-register --from 192.0.2.2:7601
check "a message of a type not allowed on a trunk is dropped and counted" \
  wait_for drops_are "type_not_allowed=3 unknown_peer=3"
send_as h1 ann 10.77.1.1 eve --count 5 --wait-notices 60
is "messages to a peer's agent of another tenant are refused" "$(report ann '.notices["tenant denied"]')" 5

# ---- Peers by command.
ask peer add t 192.0.2.6 >"$work/out"
peers=$(get '[.peers[] | "\(.name) \(.address)"] | join(", ")' peer list)
is "a peer is added" "$peers" "s 192.0.2.2:7600, t 192.0.2.6:7600"
ask peer delete t >"$work/out"
is "a peer is deleted" "$(get '[.peers[].name] | join(", ")' peer list)" s

# ---- Both processes of the other router are killed and started again.
kill9 s-cp
kill9 s-dp
start_dataplane s
plug 2 s
start_controlplane s
check "the agents of a killed and restarted router can be reached again" wait_for ping_alice --count 1 --timeout 0.3
stop bob
for name in r s; do check "every message is accounted for on router $name" wait_for accounted "$name"; done
finish
