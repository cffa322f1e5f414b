#!/usr/bin/env bash
# A dataplane is replaced whose devices only one process at a time can use: a memif to another router, and a port for
# programs of this host. The new one opens them when the old one has closed them. If it cannot, the old one opens them
# again.
# shellcheck source=tests/e2e/router.sh disable=SC2317,SC2016  # functions are called by name; inner shells expand
. "$(dirname "$0")/router.sh"
host place
place_of[s]=place
memif='net_memif0,socket=/run/trunk/memif.sock,socket-abstract=no,queues=1'
mkdir /run/trunk
write_router s <<YAML
ports:
$(port 2)
  - {name: core, device: "$memif,role=server", role: trunk, addresses: [192.0.2.2/30]}
$tenants
agents:
  - {name: $(agent bob), tenant: 1, endpoint: "10.77.2.2:7700"}
cluster: {dead-after-ms: 3000}
peers:
  - {name: r, address: 192.0.2.1}
YAML
# A link setting must not be applied to the null device that takes the place of the memif during a replacement.
write_router r <<YAML
ports:
$(port 1)
  - {name: own, device: local, addresses: [10.77.9.1/24]}
  - {name: core, device: "$memif,role=client", role: trunk, addresses: [192.0.2.1/30], pause: on}
$tenants
cluster: {dead-after-ms: 3000}
peers:
  - {name: s, address: 192.0.2.2, agents: [{name: $(agent bob), tenant: 1}]}
YAML
built=$dataplane installed=$work/installed/sluice-dataplane
install -D "$built" "$installed"
start systemd "$source_root/tests/e2e/service_manager.py" "$work/notify"
wait_for logged systemd listening
start_dataplane s
dataplane=$installed
NOTIFY_SOCKET=$work/notify start_dataplane r
plug 1 r
plug 2 s
start_controlplane s
start_controlplane r

pid() { get .dataplane.pid status; }
drivers() { get '[.dataplane.ports[].driver] | join(" ")' status; }
both_up() { gets 'true true true' '[.dataplane.ports[].link_up | tostring] | join(" ")' status; }
# Ten messages cross the memif.
reach() {
  wait_for both_up
  wait_for gets up '.peers[0].reachability' peer list
  : >"$work/bob.log"
  options bob 10.77.2.1 1 s
  run_as h2 bob listen "${given[@]}" --no-register --local 10.77.2.2:7700 --count 10 --timeout 60
  wait_for logged bob listening
  send_as h1 alice 10.77.1.1 bob --count 10 --rate 1000
  collect bob
  [ "$(report bob .received)" = 10 ]
}
# install_script LINE: the installed program becomes a shell script, which gets the program as its first argument.
install_script() {
  printf '#!/bin/sh\nset -- %s "$@"\n%s\n' "$built" "$1" >"$installed.new"
  chmod +x "$installed.new"
  mv "$installed.new" "$installed"
}
first=$(pid)
all_drivers=$(drivers)
mac=$(cat /sys/class/net/sl-core/address)
check "messages cross the memif" reach

check "the dataplane is replaced" ask dataplane replace
second=$(pid)
check "by another process" [ "$first" != "$second" ]
is "which uses the same devices" "$(drivers)" "$all_drivers"
check "all links are up" wait_for both_up
check "messages cross the memif again" reach
is "the port has the same MAC address" "$(cat /sys/class/net/sl-core/address)" "$mac"
check "the new one can be replaced, too" ask dataplane replace
third=$(pid)
check "messages cross the memif after that" reach

# The new dataplane does not see the memif's socket.
install_script 'exec unshare --mount sh -c '\''mount -t tmpfs none /run/trunk && exec "$@"'\'' - "$@"'
check "one that cannot open a device does not replace the old one" \
  refused "the running dataplane continues: .*port core .*role=server must be started first" ask dataplane replace
is "the old one goes on" "$(pid)" "$third"
is "with its devices" "$(drivers)" "$all_drivers"
check "all its links are up again" wait_for both_up
check "messages cross the memif as before" reach

# A program of an earlier release does not know that it must wait for the devices.
install_script 'exec env SLUICE_PREDECESSOR=0 "$@"'
check "one of an earlier release does not touch them" refused "is from an earlier release" ask dataplane replace
check "messages still cross the memif" reach

# The device is gone for both.
install_script 'mv /run/trunk /run/away; exec "$@"'
check "if the old one cannot open a device again, the command says so" \
  refused "port core .* cannot open the device either, and tries again" ask dataplane replace
check "that port has no link meanwhile" wait_for gets false '.dataplane.ports[2].link_up' status
mv /run/away /run/trunk
check "it opens the device when that is possible" wait_for both_up
check "and forwards" reach
is "it is the same one" "$(pid)" "$third"

install "$built" "$installed.new"
mv "$installed.new" "$installed"
check "later it can be replaced" ask dataplane replace
check "with all messages accounted for" poll accounted
pid_of[r-dp]=$(pid)
stop r-dp
wait_for logged r-dp event=stopped
finish
