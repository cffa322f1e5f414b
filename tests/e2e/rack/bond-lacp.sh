#!/usr/bin/env bash
# A bond with a VLAN and two queues speaks LACP with Open vSwitch: it stays up while its worker sleeps, spreads flows
# and keeps them in order, and survives cuts of its cables under load, a replacement and a crash of the dataplane.
#
#   LONG=1   idle for five minutes, and cut each cable in both ways
# shellcheck source=tests/e2e/rack/switch.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/switch.sh"
if [ -n "${LONG:-}" ]; then
  idle_s=300 cuts=(cable:1 cable:2 passage:1 passage:2)
else
  idle_s=4 cuts=(cable:1 passage:2)
fi
flows=(0 1 2 3) rate=250

start_switch
cable 1
cable 2
group br0 lag s1 s2
attach 2 tag=7
# One ring must hold all flows for the 3 s of the LACP timeout. Linux diverts frames to the other queue, out of order,
# as soon as a ring is three quarters full.
rings=qpairs=2,framecnt=4096
write_router r <<YAML
ports:
  - name: up
    members: ["net_af_packet1,iface=m1,$rings", "net_af_packet2,iface=m2,$rings"]
    rx-queues: 2
    vlan: 7
    addresses: [10.77.2.1/24, "fd77:2::1/64"]
$tenants
YAML
start systemd "$source_root/tests/e2e/service_manager.py" "$work/notify"
wait_for logged systemd listening
NOTIFY_SOCKET=$work/notify start_router r
is_whole() { states_are up 'active active' && switch_uses 2; }
mac() { get '.ports[0].mac' port show up; }

check "both ends use both members" wait_for is_whole
partner=$(ovs-appctl lacp/show lag | awk '$1 == "sys_id:" {print $2}')
is "each member names its partner" "$(members up partner.system)" "$partner $partner"
check "so does the text" grep -qE "iface=m2.* active .* $partner, key" <(ask port show up)
is "the bond has the address of its first member" "$(mac)" "$(cat /sys/class/net/m1/address)"
becomes "and the speed of both" 20000 get '.ports[0].speed_mbps' port show up
is "the switch is asked for the fast rate" "$(ovs-appctl lacp/show lag | grep -c 'partner state:.* timeout')" 2
# lint: allow limit: one try of a poll
pinged_once() { in_host h2 ping -c 2 -i 0.05 -W 2 "$1" | tee /dev/stderr | grep -q ' 2 received, 0%'; }
check "the kernel answers over IPv4" wait_for pinged_once 10.77.2.1
check "and over IPv6" wait_for pinged_once fd77:2::1

sleep "$idle_s" # longer than the partner waits for an LACP frame
is "no member fails in $idle_s s without traffic" "$(members up failures)" "0 0"
check "the switch still uses both" is_whole

# start_flows: each flow enters and leaves through the bond.
start_flows() {
  local i
  for i in "${flows[@]}"; do listen_as h2 "bob$i" 10.77.2.1 --local "10.77.2.2:770$i"; done
  for i in "${flows[@]}"; do start_send h2 "alice$i" 10.77.2.1 "bob$i" "${endless[@]}" --rate "$rate"; done
  for i in "${flows[@]}"; do wait_for reach_is "alice$i" up; done
  wait_flowing $((4 * rate))
}
# Sets $pause_ms to the longest time for which a flow has lost its messages, $count to the messages of the shortest
# flow, and $broken to the number of flows whose last message has not arrived.
end_flows() {
  local i ms
  pause_ms=0 broken=0 count=
  wait_flowing $((4 * rate))
  for i in "${flows[@]}"; do stop_stream h2 "alice$i" 10.77.2.1; done
  ping_as h2 alice0 10.77.2.1 router/r --count 3 --timeout 60 >"$work/out" # queues up behind the last messages
  for i in "${flows[@]}"; do
    stop "bob$i" INT
    sent=$(report "alice$i" .sent)
    [ "${count:-$sent}" -lt "$sent" ] || count=$sent
    [ "$(report "bob$i" '.received + .lost')" -ge "$sent" ] || broken=$((broken + 1))
    ms=$(((sent - $(report "bob$i" .received)) * 1000 / rate))
    pause_ms=$((ms > pause_ms ? ms : pause_ms))
  done
}

# Also prints the counters of each place that can lose messages.
flows_are_intact() {
  local i
  for i in "${flows[@]}"; do
    echo "flow $i: sent $(report "alice$i" .sent), $(report "bob$i" '{received, lost, duplicates, reordered} | tojson')"
  done
  echo "switch's socket drops: $(in_host sw ss -0mH | grep -oP '\*:\K\w+|,d\K\d+' | xargs)"
  echo "port's losses: $(get '.ports[0].losses | tojson' port show up)"
  echo "router's drops: $(all_drops)"
  echo "member failures: $(members up failures)"
  in_host h2 nstat -asz UdpRcvbufErrors UdpSndbufErrors
  grep -E '\|(bond|lacp|timeval)\|' "$work/vswitchd.log" | tail -n 6
  prints 0 jq -s 'map(.lost + .duplicates + .reordered) | add' "$work"/bob?.json
}

start_flows
end_flows
check "no message is lost, repeated or out of order" flows_are_intact
check "both members send their share" \
  wait_for gets true "[.ports[0].bond.members[].sent_frames] | min >= $((2 * count))" port show up

for cut in "${cuts[@]}"; do
  kind=${cut%:*} n=${cut#*:}
  if [ "$kind" = cable ]; then state=down; else state=no-partner; fi
  start_flows
  "set_$kind" "$n" down
  check "the member is $state" wait_for gets "$state" ".ports[0].bond.members[$((n - 1))].state" port show up
  wait_for switch_uses 1
  end_flows
  # Bonds.ASilentMemberIsLeftOutAfterThreeSeconds asserts the exact time.
  at_most "$kind $n is cut: flows pause for the short LACP timeout" "$pause_ms" 15000 ms
  is "$kind $n is cut: all flows go on" "$broken" 0
  "set_$kind" "$n" up
  check "it returns" wait_for is_whole
done
is "only the member that was cut has failed each time" "$(members up failures)" \
  "$((${#cuts[@]} / 2)) $((${#cuts[@]} / 2))"
check "the port has never lost its link" not logged r-dp 'event=port_link port=up link=down'
check "every message is accounted for" wait_for accounted

first_mac=$(mac)
start_flows
check "the dataplane is replaced" ask dataplane replace
wait_for is_whole
end_flows
note "replacement: the longest pause is $pause_ms ms"
check "the new one uses both members" wait_for is_whole
collect r-dp

pid_of[r-dp]=$(get .dataplane.pid status)
kill9 r-dp
start_dataplane r
wait_ready r
check "after a crash, both members return" wait_for is_whole
is "with the same address" "$(mac)" "$first_mac"
check "it answers" wait_for ping_as h2 alice0 10.77.2.1 router/r --count 3
stop r-dp
is "it stops cleanly" "$exit_status" 0
check "no error is logged" not logged r-dp 'level=error'
finish
