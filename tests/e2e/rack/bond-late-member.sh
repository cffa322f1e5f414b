#!/usr/bin/env bash
# A late member joins its bond even if it has lower limits than the running member. Only then is the bond reopened.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
# shellcheck source=tests/support/nic.sh
. "$source_root/tests/support/nic.sh"
prepare_nics 2
# bond NAME LATE-NIC OTHER-NIC
bond() {
  echo "  - {name: $1, bond: active-backup, members: ['$(nic_address "$2")', '$(nic_address "$3")'],"
  echo "     addresses: [10.77.$2.1/24, 10.77.$3.1/24]}"
}
states() { get '[.ports[0].bond.members[].state] | sort | join(" ")' port show "$1"; }
reopenings() { grep -c "event=bond_reopening port=$1 " "$work/r-dp.log" || true; }
# lint: allow limit: one try of a poll
pings() { in_host "h$1" ping -q -c 1 -W 1 "10.77.$1.1"; }
either_pings() { pings "$1" || pings "$2"; }
rejections() { grep -c "Failed to inherit descriptor limits" "$work/r-dp.log"; }
rejections_reach() { [ "$(rejections)" -ge "$1" ]; }

for n in 2 4 5 6 8; do add_nic $n ixgbe && bind_nic $n; done
touch /run/nics/5/fails
write_router r <<YAML
ports:
$(bond frames 1 2)
$(bond queues 3 4)
$(bond alike 5 6)
$(bond never 7 8)
$tenants
YAML
start_router r
for n in 2 4 6 8; do check "NIC $n works alone" wait_for pings $n; done

add_nic 1 bnxt
bind_nic 1
becomes "a member with a smaller maximum MTU joins" 'active standby' states frames
check "and its bond works" wait_for either_pings 1 2

nic_queues=1 add_nic 3 ixgbe
bind_nic 3
becomes "a member that accepts fewer queues joins" 'active standby' states queues
check "and its bond works" wait_for either_pings 3 4

mv /run/nics/5/fails{,-once}
becomes "a member that has recovered joins" 'active standby' states alike
is "without an interruption" "$(reopenings alike)" 0

# No ring size suits both this NIC and an ixgbe.
add_nic 7 ixgbe
sed -i 's/\t32\t8192\t/\t8\t16\t/' /run/nics/7/profile
bind_nic 7
check "a bond is reopened for an incompatible member" logged r-dp 'event=device_opened_again port=never$'
becomes "and continues without it" 'active down' states never
check "the other member works" wait_for pings 8
before=$(rejections)
wait_for rejections_reach $((before + 3))
is "no bond is reopened twice" "$(reopenings frames) $(reopenings queues) $(reopenings never)" '1 1 1'

stop r-dp
start_dataplane r
becomes "a bond starts without a member whose rings are too small for it" 'active down' states never
check "and the other member works" wait_for pings 8

stop r-dp
sed -i 's/\t8\t16\t/\t32\t64\t/' /run/nics/7/profile
sed -i 's/\t32\t8192\t/\t128\t8192\t/' /run/nics/8/profile
start_dataplane r
becomes "a bond starts with one of two members that work only separately" 'active down' states never
check "and that is the first one" wait_for pings 7
finish
