#!/usr/bin/env bash
# Each process is killed at any moment, under load. Kills of the control plane must not lose a single message. When the
# dataplane is killed, the control plane must report it at once, and everything must work again automatically when the
# dataplane is back, even for agents that registered by message. A dataplane that has never been programmed forwards the
# kernel's traffic and counts the messages that it drops.
#
#   KILLS=20 RATE=2000   number of kills of the control plane, and messages per second during them
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"
kills=${KILLS:-20}
rate=${RATE:-2000}

write_router r <<<"$two_ports"
start_dataplane r
plug 1
plug 2

# ---- No control plane: with addresses set by hand the kernel's traffic is forwarded, but messages are not.
configure_link - sl-p1 10.77.1.1/24
check "without a control plane the kernel's traffic is forwarded" in_host h1 ping -q -c 2 -i 0.1 -W 60 10.77.1.1
check "the dataplane logs that it has no control plane" logged r-dp 'event=no_control_plane'
in_host h1 /usr/bin/python3 "$wire_tool" bad wire1 --case good --count 5 --wait 0 \
  --router-mac "$(cat /sys/class/net/sl-p1/address)" --from 10.77.1.2:9000 --to 10.77.1.1:7600 \
  --source 00000000-0000-8000-8000-000000000001 \
  --destination 00000000-0000-8000-8000-000000000002 >"$work/out"
start_controlplane r
becomes "messages without a control plane are dropped and counted" "no_route_table=5" all_drops
buffers=$(mbufs_free)

# ---- The control plane is killed under load.
listen_as h2 bob 10.77.2.1
listen_as h1 carol 10.77.1.1
bob_id=$(get .id agent show "$(agent bob)")
start_send h1 alice 10.77.1.1 bob "${endless[@]}" --rate "$rate" --notify
start_send h2 dave 10.77.2.1 carol "${endless[@]}" --rate "$rate" --notify
wait_for gets true ".ports | all(.counters.forwarded > $rate)" stats
begin=$(date +%s%N)
slowest=0
back_early=0
for ((i = 0; i < kills; i++)); do
  # Kill it in every phase: while it starts, connects or synchronises, and when it is ready.
  kill9 r-cp
  back=$(date +%s%N)
  start r-cp "$controlplane" --config "$work/r.yaml"
  case $((i % 4)) in
    0) ;;
    1) poll test -S /run/r/api.sock || true ;;
    2 | 3)
      poll is_ready r || true
      took=$((($(date +%s%N) - back) / 1000000))
      [ "$took" -le "$slowest" ] || slowest=$took
      ;;
  esac
  [ $((i % 4)) -ge 2 ] || back_early=$((back_early + 1))
done
wait_ready r
note "$kills kills in $((($(date +%s%N) - begin) / 1000000)) ms, $back_early of them before it was ready"
note "ready again after $slowest ms at most"
check "the agents and their leases are still known" wait_for gets 4 .registry.agents status
stop_stream h1 alice 10.77.1.1
stop_stream h2 dave 10.77.2.1
sent_to_bob=$(report alice .sent)
sent_to_carol=$(report dave .sent)
wait_for accounted
stop bob
stop carol
is "$kills kills under load: messages to bob lost" "$((sent_to_bob - $(report bob .received)))" 0
is "$kills kills under load: messages to carol lost" "$((sent_to_carol - $(report carol .received)))" 0
is "no notice was sent" "$(report alice '.notices | length')$(report dave '.notices | length')" 00
is "nothing else was dropped" "$(all_drops)" "no_route_table=5"
lost=$((sent_to_bob - $(report bob .received) + sent_to_carol - $(report carol .received)))
note "$((sent_to_bob + sent_to_carol)) messages sent, $lost lost"
check "no buffer is lost" wait_for no_leak "$buffers"

# ---- The dataplane is killed under load.
listen_as h2 bob 10.77.2.1
listen_as h1 carol 10.77.1.1
forwarded=$(counted forwarded)
start_send h1 alice 10.77.1.1 bob "${endless[@]}" --rate "$rate"
sends() { [ "$(counted forwarded)" -gt $((forwarded + 1000)) ]; }
wait_for sends
before=$(date +%s%N)
kill9 r-dp
# lint: allow limit: the closed socket must tell it, not a timeout
check "the control plane notices at once" poll 1 gets disconnected .link.state status
noticed=$((($(date +%s%N) - before) / 1000000))
check "status shows that it is not connected" \
  bash -c "'$sluice' --socket /run/r/api.sock status | grep -q 'not connected'"
check "the control plane logs the lost link" logged r-cp 'event=link_lost'
is "the agents are still known" "$(get .registry.agents status)" 3
start_dataplane r
plug 1
plug 2
wait_ready r
ready=$((($(date +%s%N) - before) / 1000000))
forwards() { [ "$(counted forwarded)" -gt 100 ]; }
check "messages are forwarded again without intervention" wait_for forwards
flow=$((($(date +%s%N) - before) / 1000000))
note "dataplane killed: noticed after $noticed ms, programmed again after $ready ms, messages flow after $flow ms"
check "the agent answers a ping" ping_as h1 erin 10.77.1.1 carol --count 5 --timeout 60
is "bob still has the same id" "$(get .id agent show "$(agent bob)")" "$bob_id"
enough() { [ "$(counted forwarded)" -gt 700 ]; }
wait_for enough
stop alice
note "sender: $(report alice .sent) sent, $(report alice .errors) errors while the router was away"
stop bob
check "bob receives messages again" test "$(report bob .received)" -gt 500
stop carol
wait_for accounted
becomes "every message since the restart is accounted for" 0 unaccounted_of r
finish
