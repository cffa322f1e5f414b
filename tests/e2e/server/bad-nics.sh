#!/usr/bin/env bash
# The router starts without NICs and bond members that are missing or fail, reports them, and opens them later.
# shellcheck source=tests/e2e/server/ports.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/ports.sh"
# shellcheck source=tests/support/nic.sh
. "$source_root/tests/support/nic.sh"
prepare_nics 2
reports() { mentions "$1" get '.problems[].message' status; }
# lint: allow limit: one try of a poll
pings() { in_host "h$1" ping -q -c 1 -W 1 "10.77.$1.1"; }
nic_port() { echo "  - {name: p$1, device: '$(nic_address "$1")', addresses: [10.77.$1.1/24]}"; }
for n in 1 2 5 7 8; do add_nic $n ixgbe && bind_nic $n; done
add_nic 4 bnxt
bind_nic 4
add_nic 6 gve
bind_nic 6
write_router r <<YAML
ports:
$(for n in 1 2 3; do nic_port $n; done)
  - {name: both, bond: active-backup, members: ['$(nic_address 5)', '$(nic_address 4)'], addresses: [10.77.5.1/24]}
  - {name: p7, device: '$(nic_address 7)', addresses: [10.77.7.1/24], rx-queues: 4}
  - {name: p8, device: '0000:b2:00.0', addresses: [10.77.8.1/24]}
  - {name: vhost, device: 'net_vhost0,iface=/run/in-the-way'}
  - {name: named, device: late}
  - {name: local, device: local, addresses: [169.254.1.1/24]}
$tenants
YAML

check "--check fails for a missing NIC" refused 'WARN +port p3' "$dataplane" --check --config "$work/r.yaml"
touch /run/nics/{1,2,4,5}/fails /run/in-the-way
check "the start fails if no network port opens" refused 'start_failed.*port p1 .*cannot start' \
  "${with_priority[@]}" "$dataplane" --config "$work/r.yaml"
mv /run/nics/1/fails{,-once}
rm /run/nics/5/fails
start systemd "$source_root/tests/e2e/service_manager.py" "$work/notify"
wait_for logged systemd listening
NOTIFY_SOCKET=$work/notify start_dataplane r
start_controlplane r
check "the healthy port works" wait_for pings 1
is "one failed attempt has cost it no queue" "$(shown p1 .rx_queues)" 2
check "the bond works with its other member" wait_for pings 5
check "status names the failing NIC" wait_for reports "$(nic_address 2) .*cannot start"
check "the missing NIC" wait_for reports "no PCI device $(nic_address 3)"
check "the missing interface" wait_for reports "no interface or NIC 'late'"
check "and the failing member" wait_for reports "member $(nic_address 4) is missing or cannot be opened"
check "a file in the way of a socket affects only its port" wait_for reports 'in-the-way exists and is not a socket'
is "doctor names a missing NIC once" "$(grep -c "no PCI device $(nic_address 3)" <(ask doctor))" 1
check "config check passes" ask config check
check "with a warning" grep 'would start without a device of port p3' <(ask config check 2>&1)
stop r-cp
start_controlplane r
check "the dataplane is replaced although ports are not open" ask dataplane replace
wait_ready r
pid_of[r-dp]=$(get .dataplane.pid status)
for n in 1 5; do check "NIC $n works afterwards" wait_for pings $n; done
check "and the new dataplane tries the others" wait_for reports "$(nic_address 2) .*cannot start"

# The simulated driver blocks while it writes its new MTU to a pipe.
old=${pid_of[r-dp]}
mkfifo "$work/pipe"
ln -f "$work/pipe" /run/nics/1/mtu
sed -i 's/name: p1,/& mtu: 1400,/' "$work/r.yaml"
start reloading ask config reload
is_blocked() { grep -qE 'wait_for_partner|fifo_open' "/proc/$old"/task/*/wchan; }
wait_for is_blocked
kill -USR2 "$old"
wait_for grep -qE '^ShdPnd:\s+0+$' "/proc/$old/status"
rm /run/nics/1/mtu
cat "$work/pipe" >"$work/out"
collect reloading
check "a replacement waits for a change of the ports" wait_for gets true ".dataplane.pid > $old" status
wait_ready r
pid_of[r-dp]=$(get .dataplane.pid status)
commit set ports.p1.mtu 1500 >"$work/out"

check "a port that is not open can be disabled" ask port disable p2
check "which ends its problem" wait_for not reports "$(nic_address 2)"
check "and enabled" ask port enable p2
check "a commit rejects another missing NIC" rejects 'no PCI device' set ports.p1.device "$(nic_address 9)"
ask config set ports.p1.mtu 9000 >"$work/out"
check "an MTU that the port's next NIC lacks" rejects 'to 8896' set ports.p1.device "$(nic_address 6)"
ask config delete ports.both >"$work/out"
check "and deleting the last ports that open" rejects 'next start would fail' delete ports.p1

check "a commit corrects the queues of a port that is not open" commit set ports.p7.rx-queues 2
check "and the device of another one" commit set ports.p8.device "$(nic_address 8)"
for n in 7 8; do check "p$n then opens" wait_for pings $n; done
check "an open port's new device waits for a restart" commit set ports.p8.device "$(nic_address 6)"
touch /run/nics/{6/broken,7/fails}
check "if that NIC breaks meanwhile, other ports can still be changed" ask port disable p7
rm /run/nics/6/broken
becomes "the link of the disabled port is off" off cat /run/nics/7/link
ask port enable p7 >"$work/out"
check "its NIC fails when it is enabled" wait_for reports "$(nic_address 7) .*cannot start"
check "but its limits remain known" rejects 'has only 16' set ports.p7.rx-queues 17

rm /run/nics/{2,4,7}/fails /run/in-the-way
add_nic 3 ice
bind_nic 3
veth - late - far-end
for n in 2 3; do check "p$n opens without a restart" wait_for pings $n; done
becomes "so does the interface" true shown named .link_up
becomes "the member joins its bond" 2 shown both '.nics | length'
check "no problem remains" wait_for not reports 'cannot be opened'

# The first member accepts the MTU before the second one rejects it.
commit set ports.both.mtu 1400 >"$work/out"
is "if one member needs a restart for a new MTU, all keep the old one" "$(sort -u /run/nics/{4,5}/mtu)" 1500

ask port disable both >"$work/out"
becomes "a disabled bond turns its links off" off sort -u /run/nics/{4,5}/link
ask port enable both >"$work/out"
becomes "and returns with both members" 'active standby' shown both '[.bond.members[].state] | sort | join(" ")'

# The simulated NICs accept only two queues.
commit set dataplane.workers '[1, 2, 3]' >"$work/out"
stop r-dp
check "the dataplane stops cleanly" wait_for logged r-dp event=stopped
start_dataplane r
wait_ready r
is "one worker more than queues does not cause dispatch" "$(shown p1 '"\(.rx_queues) \(.dispatch)"')" '2 false'
advises() { grep -E "$1" <(ask doctor); }
check "doctor names the rejected queues" wait_for advises 'port p1: the device rejected more than 2 queues'
check "and the surplus worker" wait_for advises 'port p1: .* leaves 1 worker without traffic'
finish
