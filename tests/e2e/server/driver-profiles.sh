#!/usr/bin/env bash
# The life of a port on each driver of tests/support/drivers.tsv: setup, start, traffic, an MTU change, disable and
# enable, and a restart. One router has a simulated NIC for each row.
# shellcheck source=tests/e2e/server/ports.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/ports.sh"
# shellcheck source=tests/support/nic.sh
. "$source_root/tests/support/nic.sh"
prepare_nics 2
mapfile -t drivers < <(driver_rows | cut -f1)
# each FUNCTION: calls it with $n and $name of every NIC.
each() { for n in "${!drivers[@]}"; do name=${drivers[n]} && "$1"; done; }
state() { cat "/run/nics/$n/$1"; }

# The port is the one that setup plans, with the settings that the driver has, and an awkward ring size.
set_up() {
  add_nic "$n" "$name"
  with_linux_interfaces "$sluice" --json setup --config "$work/new.yaml" --dry-run \
    --port "$name=eth$n,10.77.$n.1/24" >"$work/plan"
  query '.changes[].content' "$work/plan" | sed -n "/^  - name: $name$/,/^ \{0,2\}[^ ]/p" | sed '$d' >"$work/port"
  check "$name: setup plans the port" grep "device: .*eth$n" "$work/port"
  bind_nic "$n"
  {
    sed "s/device: .*/device: '$(nic_address "$n")'/; /workers:/d" "$work/port"
    echo '    descriptors: 800'
    ! nic_has "$n" fec || echo '    fec: baser'
    ! nic_has "$n" pause || echo '    pause: rx'
  } >>"$work/ports"
}
each set_up
write_router r <<YAML
ports:
$(cat "$work/ports")
$tenants
YAML
start_router r
listen_as h0 echo 10.77.0.1

works() {
  local fec='' pause=''
  ! nic_has "$n" fec || fec=baser
  ! nic_has "$n" pause || pause=rx
  becomes "$name: $when, the port has its link, queues and settings" "true 2 0 $fec $pause" \
    shown "$name" '"\(.link_up) \(.rx_queues) \(.resets) \(.nics[0].fec) \(.nics[0].pause)"'
  check "$name: and forwards" wait_for ping_as "h$n" "asker$n" "10.77.$n.1" echo --count 1
}
when='after the start'
each works

is_fast() {
  is "$name: the NIC has vector receive" "$(state receive)" vector
  nic_has "$n" own-key || is "$name: and a fixed RSS key" "$(state rss-key)" given
  nic_has "$n" burst-mode || return 0
  check "$name: the burst mode is shown" grep -E '^RX burst mode +Vector' <(ask port show "$name")
}
each is_fast

exceed_mtu() {
  local most
  most=$(cut -f8 "/run/nics/$n/profile")
  [ "$most" -lt 9600 ] || return 0
  check "$name: an MTU above $most is rejected" rejects "to $most" set "ports.$name.mtu" $((most + 1))
}
each exceed_mtu

set_all() {
  for name in "${drivers[@]}"; do ask config set "ports.$name.$1" "$2" >"$work/out"; done
  check "$1 is set to $2" ask config commit
}
has_live_mtu() {
  is "$name: the MTU changes at once if the driver allows it" "$(state mtu)" \
    "$(nic_has "$n" live-mtu && echo 1400 || echo 1500)"
}
set_all mtu 1400
each has_live_mtu

is_disabled() {
  becomes "$name: the port is down" false shown "$name" .link_up
  ! nic_has "$n" link || becomes "$name: and its link is off" off state link
}
set_all enabled false
each is_disabled
set_all enabled true
is_reopened() {
  ! nic_has "$n" link || check "$name: the NIC is reopened" wait_for logged r-dp "device_opened_again port=$name"
}
each is_reopened
when='after enabling'
each works

stop r-dp
is "the dataplane stops cleanly" "$exit_status" 0
start_dataplane r
wait_ready r
when='after a restart'
each works
has_mtu() { is "$name: the NIC has the new MTU" "$(state mtu)" 1400; }
each has_mtu
finish
