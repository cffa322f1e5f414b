#!/usr/bin/env bash
# NICs whose transmitters hang are reopened: a plain port, one queue of two, and the members of an active-backup bond.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
# shellcheck source=tests/support/nic.sh
. "$source_root/tests/support/nic.sh"
prepare_nics 2
for n in 1 2 4; do add_nic $n mlx5; done
touch /run/nics/4/one-queue # as port p4 configures it
add_nic 3 mlx5 h2
ip -n h2 link add switch up type bridge
ip -n h2 address flush dev wire2
for n in 2 3; do ip -n h2 link set dev "wire$n" master switch; done
configure_link h2 switch 10.77.2.2/24
in_host h2 ethtool -K switch tx off >"$work/out"
write_router r <<YAML
ports:
  - {name: p1, device: '$(nic_address 1)', addresses: [10.77.1.1/24]}
  - {name: both, bond: active-backup, members: ['$(nic_address 2)', '$(nic_address 3)'], addresses: [10.77.2.1/24]}
  - {name: p4, device: '$(nic_address 4)', addresses: [10.77.4.1/24], rx-queues: 1, workers: [1]}
$tenants
YAML
start_router r
states() { get '[.ports[0].bond.members[].state] | join(" ")' port show both; }
resets() { get '.ports[0].resets' port show "$1"; }
stuck() { get '.problems[] | select(.name == "port_stuck") | .message' status; }
wait_for prints 'active standby' states
for n in 2 4; do start_in "h$n" "pings$n" ping -q -i 0.1 "10.77.$n.1"; done

set_transmitter 2 hung
becomes "a bond fails over, and reopens its hung member" 'standby active' states
check "the log says why" logged r-dp 'event=device_reset port=both member=.* reason="its transmitter hangs"'
check "the bond answers" wait_for wait_handled h2 10.77.2.1
check "it has kept its link" not logged r-dp 'event=port_link port=both link=down'
touch /run/nics/3/fails
set_transmitter 3 hung
becomes "a member that cannot be reopened stays out" 'active down' states
set_transmitter 2 hung
becomes "the last member is reopened, too" 3 resets both
check "and the bond answers again" wait_for wait_handled h2 10.77.2.1

# The only worker of p4 has its first queue.
check "a port with one receive queue answers" wait_for wait_handled h4 10.77.4.1
set_transmitter 4 broken 0
becomes "a port with one hung queue is reopened" 1 resets p4
check "a hang that returns is reported" \
  wait_for mentions '1 of its 2 transmit queues, because the transmitter hangs' stuck
check "and is treated later" logged r-dp 'event=transmit_stalled port=p4 .*reopened in 8 s'
set_transmitter 4 hung 0
check "the port answers after the next reset" wait_for wait_handled h4 10.77.4.1
becomes "which ends the problem" '' stuck

is "an idle port was never reset" "$(resets p1)" 0
stop r-dp
is "it stops cleanly" "$exit_status" 0
finish
