#!/usr/bin/env bash
# Bounds the time that real programs with default timers need to recover from a narrow path, a lost NAT mapping and the
# death of a router. Simulations assert the exact times; these generous bounds catch a timer that is wrongly connected.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../cluster.sh"
# shellcheck source=tests/e2e/services/calls.sh
. "$(dirname "$0")/calls.sh"
kinds=(name capability stream parts all post)
host_of=([1]=agents [2]=agents [3]=far)
cluster_keys=', suspicion-mult: 20' # only the dataplane's probes notice the death
# The default applies between a and b. Calls use the links to c, where a false alarm would fail a broadcast.
cluster_keys_of=([c]=', dead-after-ms: 1000')
start_cluster 'a b c' 'role: trunk' 'leases: {restart-grace-s: 1}'
for name in a b c; do wait_for agrees "$name"; done
# As behind a switch: the host keeps its link when the router is gone.
ip -n agents address flush dev wire1
ip -n agents link add lan address 02:77:00:00:01:01 type bridge
ip -n agents link add other type veth peer name other-end
for link in wire1 other; do ip -n agents link set dev "$link" master lan up; done
ip -n agents link set dev other-end up
configure_link agents lan 10.77.1.2/24

file_for c service 10.77.3.1
start_role far service serve "$work/posts"
wait_for serving a 1

# ---- The host "inner" is masqueraded, and its link silently drops long frames.
host inner
veth far to-inner inner eth0
ip -n far link set dev to-inner mtu 1280
ip -n inner link set dev eth0 gso_max_segs 1 # joined datagrams would pass any MTU of a virtual link
configure_link far to-inner 172.17.1.1/24
configure_link inner eth0 172.17.1.2/24
ip -n inner route add default via 172.17.1.1
in_host far sysctl -qw net.ipv4.ip_forward=1
in_host far nft -f - <<'NFT'
table ip nat {
  chain post { type nat hook postrouting priority 100; ip saddr 172.17.1.0/24 masquerade fully-random; }
}
NFT
for name in large busy idle; do file_for c $name 10.77.3.1; done
start_role inner large once 1000000
collect large
at_most "a megabyte passes a narrow path" "$(report large 'select(.same) | .ms')" 5000 ms

endpoint() { get_of c .endpoint agent show "$(agent "$1")"; }
start_session inner idle serve idle
start_session inner busy ask "$(agent service)"
wait_for logged busy asking
wait_for endpoint idle
idle_before=$(endpoint idle) busy_before=$(endpoint busy)
in_host far conntrack -F 2>"$work/out"
lost_ms=$(now_ms)
wait_for not prints "$busy_before" endpoint busy
end_role busy
at_most "an agent that sends repairs its NAT mapping" "$(report busy .longest_ms)" 2500 ms
wait_for not prints "$idle_before" endpoint idle
at_most "an idle agent does so with its echo after 5 s" $(($(now_ms) - lost_ms)) 8000 ms

# ---- Router a dies without a sign. Programs with a standby at b make each kind of call to the service at c, and one
# keeps 100 requests open. An agent at b sends 500 messages per second to one that has no standby.
listen_at agents tom 10.77.1.1 a
wait_for ask_of b route lookup "$(agent tom)"
options ann 10.77.2.1 1 b
run_as agents ann send "$(agent tom)" "${given[@]}" "${endless[@]}" --rate 500 --notify
wait_flowing 100 forwarded a
service=(/usr/bin/python3 "$source_root/tests/e2e/services/service.py")
file_for c echo 10.77.3.1
start_in far echo "${service[@]}" replica "$work/echo.agent" echo
wait_for ask_of a route lookup "$(agent echo)"
file_for a many 10.77.1.1 10.77.2.1
start_in agents many "${service[@]}" load "$work/many.agent" "$(agent echo)" 100
wait_for logged many 'first answer'
for kind in "${kinds[@]}"; do
  file_for a "$kind" 10.77.1.1 10.77.2.1
  start_role agents "$kind" keep "$kind" "$(agent service)"
done
for kind in "${kinds[@]}"; do wait_for logged "$kind" calling; done
standbys() { prints "$1" get_of b '.agents | length' agent list --origin standby; }
check "all have a standby at router b" wait_for standbys $((${#kinds[@]} + 1))
kill -KILL "${pid_of[a-dp]}"
killed_ms=$(now_ms)
kill9 a-dp 2>/dev/null
kill9 a-cp 2>/dev/null
check "all move there" before_expiry standbys 0
posted_again() { [ "$(wc -l <"$work/posts")" -gt "$1" ]; }
check "single datagrams arrive again" wait_for posted_again "$(($(wc -l <"$work/posts") + 20))"

stop many
tail -n 1 "$work/many.log" >"$work/many.json"
at_most "100 open requests go on" "$(report many 'select(.failed == 0) | .longest_ms')" 5000 ms
for kind in "${kinds[@]}"; do
  end_role "$kind"
  is "$kind: no call fails" "$exit_status" 0
  pause=$(report "$kind" .longest_ms)
  [ "$kind" != post ] || pause=$(awk 'NR > 1 && $1 - t > m { m = $1 - t } { t = $1 } END { printf "%d", m * 1000 }' \
    "$work/posts")
  at_most "$kind: calls go on" "$pause" 3000 ms
done

wait_flowing 200 notices b
wait_for logged b-cp 'event=router_silent router=a '
named=$(sed -n 's/^time=\([^ ]*\) .*event=router_silent router=a .*/\1/p' "$work/b-cp.log" | tail -n 1)
at_most "a neighbour notices the death" $(($(date -d "$named" +%s%3N) - killed_ms)) 900 ms
stop_stream agents ann 10.77.2.1
stop tom
at_most "little is lost without a notice" \
  "$(report ann ".sent - $(report tom .received) - (.notices | add)")" 500 messages
finish
