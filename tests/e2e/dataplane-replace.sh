#!/usr/bin/env bash
# A dataplane is replaced by a new one while messages flow, and none is lost: from a TAP port, whose cable a host has,
# to an AF_PACKET port, also after an upgrade, after a port was removed, and while the control plane restarts. The
# service manager accepts the new one. If the new one cannot take over, or is killed, the old one goes on.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"
host h2
veth - port2 h2 wire2
configure_link h2 wire2 10.77.2.2/24 fd77:2::2/64
# The kernel must not answer for the router's addresses.
echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore
write_router r <<YAML
ports:
$(port 0)
$(port 1)
  - {name: p2, device: "net_af_packet2,iface=port2", addresses: [10.77.2.1/24, "fd77:2::1/64"]}
$tenants
YAML
built=$dataplane dataplane=$work/installed/sluice-dataplane
install -D "$built" "$dataplane"
start systemd "$source_root/tests/e2e/service_manager.py" "$work/notify"
wait_for logged systemd listening
NOTIFY_SOCKET=$work/notify start_dataplane r
plug 1
ip -n h1 link set dev wire1 down
ip -n h1 link set dev wire1 name eth0 up
start_controlplane r
listen_as h2 bob 10.77.2.1
start_send h1 alice 10.77.1.1 bob "${endless[@]}" --rate 1000
wait_for gets true '.ports[1].counters.forwarded > 500' stats
ip address add 10.99.0.1/32 dev sl-p1

pid() { get .dataplane.pid status; }
flows() { gets true '[.ports[].counters.forwarded] | add > 300' stats; }
# start_replacement N: returns when the N-th new dataplane of the scenario starts.
start_replacement() {
  start replace "$sluice" --socket /run/r/api.sock dataplane replace
  wait_for eval "[ \"\$(grep -c event=replacement_started '$work/r-dp.log')\" = $1 ]"
}
first=$(pid)
cable=$(cat /sys/class/net/wire0/address)

start_replacement 1
kill -KILL "$(sed -n 's/.*event=replacement_started pid=//p' "$work/r-dp.log")"
collect replace
check "a new one that is killed does not replace the old one" logged replace "the running dataplane continues"
is "the old one goes on" "$exit_status $(pid)" "1 $first"
check "with its control plane" wait_ready r

cp "$built" "$dataplane.new"
mv "$dataplane.new" "$dataplane"
check "the installed one replaces the old one" ask dataplane replace
second=$(pid)
check "it is another process" [ "$first" != "$second" ]
is "of the new file" "$(readlink "/proc/$second/exe")" "$dataplane"
check "messages flow through it" poll flows
is "a cable keeps its MAC address" "$(cat /sys/class/net/wire0/address)" "$cable"
ask config delete ports.p0 >"$work/out"
check "its ports can change" ask config commit
start_replacement 3
kill9 r-cp
start_controlplane r
collect replace
is "it can be replaced, too, while the control plane restarts" "$exit_status" 0
third=$(pid)
check "which agrees with the new one on the ports" not logged r-cp event=ports_differ
is "by one with the other ports" "$(get '[.ports[].name] | join(" ")' port list)" "p1 p2"
check "messages flow again" poll flows
check "the host interfaces are the same as before" ip address show dev sl-p1 to 10.99.0.1
is "the service manager knows each" "$(grep -v listening "$work/systemd.log" | tr '\n' ' ')" \
  "main $first main $second main $third "

sed -i 's/\bp2\b/p3/' "$work/r.yaml"
check "one with other ports cannot take over" refused "continues: the configuration file has other ports" \
  ask dataplane replace
sed -i 's/\bp3\b/p2/; s/name: r,/name: other,/' "$work/r.yaml"
check "nor one of a router with another name" refused "another router.name" ask dataplane replace
is "the last one goes on" "$(pid)" "$third"

stop_stream h1 alice 10.77.1.1
check "all messages are accounted for" poll accounted
stop bob
note "$sent messages, $(report bob .duplicates) of them twice"
is "no message was lost" "$(report bob '.received - .duplicates')" "$sent"
is "none is missing in a sequence" "$(report bob .lost)" 0
pid_of[r-dp]=$third
stop r-dp
wait_for logged r-dp event=stopped
finish
