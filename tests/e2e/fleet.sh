#!/usr/bin/env bash
# Three routers of one cluster, none of which has another one's agents in its configuration. Each learns the agents of
# the others and delivers to them; agents that come and go are known everywhere; a control plane that is stopped or
# killed costs no message; a killed router's agents are refused, and work again when it is back.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/cluster.sh"

side_by_side
start_cluster 'r s t' 'role: trunk' "$long_leases"
for name in r s t; do check "router $name finds the others" wait_for agrees "$name"; done

# ---- An agent registers at one router; all others deliver to it at once.
listen_at h3 tom 10.77.3.1 t
send_at h1 ann 10.77.1.1 r tom --count 100 --wait-notices 0.2
send_at h2 bob 10.77.2.1 s tom --count 100 --wait-notices 0.2
wait_crossed
stop tom
is "messages from both other routers arrive" "$(report tom '"\(.received) \(.lost)"')" "200 0"
is "the senders get no notices" "$(report ann '.notices | length') $(report bob '.notices | length')" "0 0"
wait_for refused 'no route to' ask route lookup "$(agent tom)"
wait_applied
send_at h1 ann 10.77.1.1 r tom --count 5 --wait-notices 60
is "an agent that has gone is unknown everywhere" "$(report ann '.notices["unknown destination"]')" 5

# ---- An agent moves to another router, without a word to the first.
listen_at h1 mia 10.77.1.1 r
kill9 mia
listen_at h3 mia 10.77.3.1 t
gave_up() { [ "$(get_of "$1" .router agent show "$(agent mia)")" = t ]; }
check "the router that the agent left gives it up" wait_for gave_up r
send_at h1 ann 10.77.1.1 r mia --count 50 --wait-notices 0.2
send_at h2 bob 10.77.2.1 s mia --count 50 --wait-notices 0.2
wait_crossed
stop mia
is "messages go to its new place" "$(report mia '"\(.received) \(.lost)"')" "100 0"

# ---- Control planes stop while messages flow.
listen_at h3 tom 10.77.3.1 t
start_stream h1 ann 10.77.1.1 tom --rate 500 --notify
stop r-cp
start_controlplane r
kill9 t-cp
start_controlplane t
check "the routers agree again" wait_for agrees r
wait_flowing 1500 # beyond the grace period of the restart
stop_stream h1 ann 10.77.1.1
wait_crossed
stop tom
is "no message is lost while control planes restart" "$(report tom '"\(.received) \(.lost)"')" "$sent 0"

# ---- An agent leaves while this router's control plane is away, whose last route image has its route.
listen_at h3 tom 10.77.3.1 t
wait_for agrees r
stop r-cp
stop tom
start_controlplane r
is_unknown() {
  send_at h1 ann 10.77.1.1 r tom --count 1 --wait-notices 0.8
  [ "$(report ann '.notices["unknown destination"]')" = 1 ]
}
check "an agent that left meanwhile is unknown" wait_for is_unknown

# ---- A router is killed and comes back.
listen_at h3 tom 10.77.3.1 t
send_at h1 ann 10.77.1.1 r tom --count 5 --wait-notices 0.2
kill9 t-dp
blames_own_dataplane() { [[ $(ask_of t cluster check) == *"own dataplane is not working"* ]]; }
check "the cluster check names a router's own dead dataplane" wait_for blames_own_dataplane
kill9 t-cp
refused_now() {
  send_at h1 ann 10.77.1.1 r tom --count 1 --wait-notices 0.3
  [ "$(report ann '.notices | length')" -gt 0 ]
}
check "messages to the agents of a killed router are refused" wait_for refused_now
check "the report names the router" refused "^ *t: .*(no connection|is not responding)" ask cluster check
start_dataplane t
plug 3 t
start_controlplane t
reaches() {
  send_at h1 ann 10.77.1.1 r tom --count 1 --wait-notices 0.3
  [ "$(report ann '.notices | length')" = 0 ]
}
check "they are delivered when it is back" wait_for reaches
finish
