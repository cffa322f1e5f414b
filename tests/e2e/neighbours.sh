#!/usr/bin/env bash
# Changes in the router's surroundings: a host gets another network card, a host fails and comes back, an agent moves,
# an agent is killed, a port loses its link, a host is deleted. Each must cause one line in the log and count in one
# counter, and messages must be delivered again automatically when the cause is gone.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

write_router r <<YAML
ports:
$(port 1)
$(port 2)
$(port 3)
$tenants
leases: {default-s: 30, min-s: 1, grace-s: 1, restart-grace-s: 5}
hold: {time-ms: 300}
YAML
start_router r 1 2

# lines PROCESS TEXT: prints how many lines of the log contain TEXT.
lines() { grep -c -- "$2" "$work/$1.log" || true; }
once() { [ "$(lines "$1" "$2")" -eq 1 ]; }
# tell SHORT COUNT [HOST ADDRESS]: alice sends messages; sets $told to "sent N, REASON=COUNT" with the notices.
# Waits $wait_s seconds for them, or until each message has one.
tell() {
  send_as "${3:-h1}" alice "${4:-10.77.1.1}" "$1" --count "$2" --rate 1000 --wait-notices "${wait_s:-0.7}"
  wait_handled "${3:-h1}" "${4:-10.77.1.1}"
  told=$(report alice '"sent \(.sent)" + (.notices | to_entries | map(", \(.key)=\(.value)") | join(""))')
}
# set_lease SECONDS: for agents that register from now on.
set_lease() {
  sed -i "s/default-s: [0-9]*/default-s: $1/" "$work/r.yaml"
  ask config reload >"$work/out"
}
mac_of() { get ".adjacencies[] | select(.destination == \"$1\") | .mac" adjacency list; }
mac_is() { [ "$(mac_of "$1")" = "$2" ]; }

# ---- The host gets another network card. (The kernel notices this within about 30 s; shortened here.)
for family in ipv4 ipv6; do echo 1000 >/proc/sys/net/$family/neigh/sl-p2/base_reachable_time_ms; done
ask agent add "$(agent bob)" 10.77.2.2:7700 --tenant 1 >"$work/out"
options bob 10.77.2.1
run_as h2 bob listen "${given[@]}" --no-register --local 10.77.2.2:7700
wait_for logged bob listening
wait_for reach_is bob up
is "bob's link address" "$(mac_of 10.77.2.2)" 02:77:00:00:00:02
ip -n h2 link set dev wire2 down
ip -n h2 link set dev wire2 address 02:77:00:00:99:02
configure_link h2 wire2 fd77:2::2/64
in_host h2 ping -q -c 1 -w 60 10.77.2.1 >"$work/out"
# lint: allow limit: before the kernel probes the old address
check "the router learns the new link address from the host's traffic" wait_for 5 mac_is 10.77.2.2 02:77:00:00:99:02
check "the new link address is logged once" \
  wait_for once r-cp 'event=neighbor_mac_changed.*to=02:77:00:00:99:02.*10.77.2.2'
tell bob 10
is "messages are sent to the new link address" "$told" "sent 10"

# ---- The host fails and comes back. The wire stays up: the host only stops answering.
ip -n h2 link set dev wire2 arp off
check "the router notices that the neighbour is gone" wait_for reach_is bob down
check "the failed neighbour is logged once" wait_for once r-cp 'event=neighbor_failed.*10.77.2.2'
wait_s=60 tell bob 5
is "the sender gets notices" "$told" "sent 5, unreachable=5"
becomes "the drops are counted" 5 dropped adjacency_down
ip -n h2 link set dev wire2 arp on
check "the router notices when the neighbour is back" wait_for reach_is bob up
tell bob 10
is "messages are sent to it again" "$told" "sent 10"
stop bob
is "all messages were delivered once" "$(report bob '"\(.received) \(.duplicates)"')" "20 0"
ask agent delete "$(agent bob)" >"$work/out"

# ---- An agent moves to another host before its lease at the old one has ended.
listen_as h2 carol 10.77.2.1
moved_before=$(get .registry.moved status)
kill9 carol
listen_as h1 carol 10.77.1.1
becomes "the agent is known at its new host" "p1 1 up" \
  get '"\(.port) \(.moves) \(.reachability)"' agent show "$(agent carol)"
is "the move is counted" "$(get .registry.moved status)" $((moved_before + 1))
check "the move is logged once" wait_for once r-cp "event=agent_moved.*$(agent carol)"
tell carol 10 h2 10.77.2.1
is "messages are sent to the new host" "$told" "sent 10"
stop carol
is "they arrive there" "$(report carol .received)" 10

# ---- An agent is killed: its lease and the grace period end.
expired_before=$(get .registry.expired status)
set_lease 2
began_ms=$(now_ms)
listen_as h2 dave 10.77.2.1
kill9 dave
forgotten() { ! ask agent show "$(agent dave)"; }
check "a killed agent is removed" before_expiry forgotten
took=$(($(now_ms) - began_ms))
set_lease 3
note "forgotten $took ms after its start; lease 2 s, grace 1 s"
check "not before lease and grace period have ended" test "$took" -ge 3000
is "the expired lease is counted" "$(get .registry.expired status)" $((expired_before + 1))
check "the expired lease is logged once" wait_for once r-cp "event=lease_expired.*$(agent dave)"
wait_s=60 tell dave 5
is "the sender to the removed agent gets notices" "$told" "sent 5, unknown destination=5"

# ---- An agent is killed while the control plane is down: it must stay only for the grace period after the restart,
# which the other agents need.
listen_as h2 erin 10.77.2.1
listen_as h2 frank 10.77.2.1
kill9 r-cp
kill9 erin
start_controlplane r
forwarded=$(counted forwarded)
tell erin 5
is "right after the restart messages are still sent to the killed agent" "$(($(counted forwarded) - forwarded))" 5
check "the killed agent is removed because it does not renew" \
  before_expiry logged r-cp "event=lease_expired.*$(agent erin)"
check "the running agent is not removed" wait_for reach_is frank up
wait_s=60 tell erin 5
is "the sender to the removed agent gets notices again" "$told" "sent 5, unknown destination=5"
tell frank 5
is "messages to the running agent are sent" "$told" "sent 5"
stop frank
is "the running agent receives them" "$(report frank .received)" 5

# ---- A port loses its link. Its wire stays in this namespace, where the driver sees its state.
ask agent add "$(agent gina)" 10.77.3.2:7700 --tenant 1 >"$work/out"
ip neighbour replace 10.77.3.2 lladdr 02:77:00:00:00:03 dev sl-p3 nud permanent
ip link set dev wire3 up
wait_for reach_is gina up
link_is() { gets "$1" '.ports[] | select(.name == "p3") | .link_up' port list; }
arrived() { cat /sys/class/net/wire3/statistics/rx_packets; }
before=$(arrived)
tell gina 10
is "messages are sent on a port with a link" "$told" "sent 10"
check "they arrive at the other end" test "$(arrived)" -ge $((before + 10))
ip link set dev wire3 down
check "the port's link goes down" wait_for link_is false
check "the control plane logs it once" wait_for once r-cp 'event=port_link_down port=p3'
check "the dataplane logs it once" wait_for once r-dp 'event=port_link port=p3 link=down'
check "its agents are down" wait_for reach_is gina down
lost_before=$(($(dropped adjacency_down) + $(dropped port_down)))
wait_s=60 tell gina 5
is "the sender gets notices while the port is down" "$told" "sent 5, unreachable=5"
is "the drops while the port is down are counted" \
  "$(($(dropped adjacency_down) + $(dropped port_down) - lost_before))" 5
ip link set dev wire3 up
check "the link comes back" wait_for link_is true
check "its agents are up again" wait_for reach_is gina up
before=$(arrived)
tell gina 10
is "messages are sent again" "$told" "sent 10"
check "they arrive again" test "$(arrived)" -ge $((before + 10))

# ---- A host and its wire are deleted: the others must not be affected.
listen_as h1 harry 10.77.1.1
ip netns delete h2
tell harry 100
is "messages on other ports are sent" "$told" "sent 100"
check "the dataplane is still running" alive r-dp
stop harry
is "messages on other ports arrive" "$(report harry .received)" 100
check "every message is accounted for" wait_for accounted
finish
