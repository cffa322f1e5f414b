#!/usr/bin/env bash
# One member of an LACP bond with a VLAN is congested, paused or hung. Only its own flows suffer, and only for a while.
# shellcheck source=tests/e2e/rack/switch.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/switch.sh"
# shellcheck source=tests/support/nic.sh
. "$source_root/tests/support/nic.sh"
prepare_nics 1
start_switch
add_nic 1 mlx5
for n in 2 3; do add_nic $n mlx5 sw; done
group br0 lag wire2 wire3
attach 2 tag=7
write_router r <<YAML
ports:
  - {name: p1, device: '$(nic_address 1)', addresses: [10.77.1.1/24]}
  - {name: up, members: ['$(nic_address 2)', '$(nic_address 3)'], vlan: 7, addresses: [10.77.2.1/24]}
metrics: {listen: "127.0.0.1:9464"}
$tenants
YAML
start_router r
is_whole() { states_are up 'active active' && switch_uses 2; }
reports() { mentions "$2" get ".problems[] | select(.name == \"$1\") | .message" status; }
resets() { get '.ports[0].resets' port show up; }
sent_by() { get ".ports[0].bond.members[$1].sent_frames" port show up; }
sends() { wait_for gets true ".ports[0].bond.members[$1].sent_frames > $(($(sent_by "$1") + $2))" port show up; }
wait_for is_whole

# The flow to the first agent uses the first member, because all bytes of its addresses and ports XOR to an even number.
listen_as h2 hot 10.77.2.1 --local 10.77.2.2:7700
listen_as h2 quiet 10.77.2.1 --local 10.77.2.2:7701
# The order is checked on the cables. A software switch reads them in turns, so it reorders a flow that moves while the
# switch waits for the CPU.
start_in sw cables tcpdump -Z root -B 16384 -s 256 -Q in -i any -w "$work/cables.pcap" udp dst port 7700
wait_for logged cables 'listening on'
sequence_numbers() {
  tshark -r "$work/cables.pcap" -T fields -e udp.payload |
    grep -E "^.{64}$(report flood .source | tr -d -)" | cut -c 25-32
}
set_transmitter 2 200
start_stream h1 flood 10.77.1.1 hot --rate 1000
check "the congested member is named" wait_for reports member_congested "member $(nic_address 2) is congested"
send_as h1 trickle 10.77.1.1 quiet --count 400 --rate 100
wait_handled h1 10.77.1.1
is "the other member drops nothing" "$(metric 'sluice_nic_congestion_dropped_frames_total{port="up",member="1"}')" 0
is "LACP frames pass it, and it is not taken for hung" "$(members up failures) $(resets)" '0 0 0'

set_transmitter 2 paused
check "a paused member is left" wait_for states_are up 'stalled active'
check "for the right reason" wait_for reports port_stuck "member $(nic_address 2) .* pause frames"
is "which is a metric" "$(metric 'sluice_nic_transmit_stalled{port="up",member="0"}')" 1
check "its flow moves to the other member" sends 1 5000
set_transmitter 2
check "it returns when the pause ends" wait_for is_whole
is "without a reset" "$(resets)" 0
check "and carries its flow again" sends 0 1000
stop_stream h1 flood 10.77.1.1
stop quiet
is "the flow of the other member has lost nothing" "$(report quiet .received)" 400

set_transmitter 3 silent
becomes "an idle member whose LACP frames never leave is reopened" 1 resets
check "and returns" wait_for is_whole
for n in 2 3; do set_transmitter $n hung; done
becomes "so are both members if they hang together" 3 resets
check "the bond recovers" wait_for is_whole
check "it answers" wait_for wait_handled h2 10.77.2.1
stop hot
stop cables
sequence_numbers >"$work/sequence" 2>"$work/out"
check "the capture covers the flow" test "$(wc -l <"$work/sequence")" -ge "$(report hot .received)"
check "the flow that moved was never reordered" sort --check --unique "$work/sequence"
is "or duplicated" "$(report hot .duplicates)" 0
check "every message is accounted for" wait_for accounted
stop r-dp
is "it stops cleanly" "$exit_status" 0
finish
