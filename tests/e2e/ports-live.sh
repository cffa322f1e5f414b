#!/usr/bin/env bash
# Ports come, change and go by command while the router forwards through others: those lose nothing. A device that the
# dataplane refuses changes nothing.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

write_router r <<<"$two_ports"
start_router r 1 2
configure() { ask config "$@" >"$work/said" 2>&1 || { cat "$work/said"; return 1; }; }
ports() { get '[.ports[].name] | join(" ")' port list; }

# ---- Traffic on two ports, all the time.
listen_as h2 bob 10.77.2.1
start_stream h1 alice 10.77.1.1 bob --rate 3000

# ---- Another port.
configure add ports.p3 device=net_tap3,iface=wire3 addresses=10.77.3.1/24
check "a port is added while the router runs" configure commit
check "and takes effect at once" grep -qF 'ports: no restart needed' "$work/said"
is "it is listed" "$(ports)" "p1 p2 p3"
plug 3
listen_as h3 carol 10.77.3.1 --count 1000 --timeout 60
send_as h2 dave 10.77.2.1 carol --count 1000 --rate 5000
collect carol
is "messages reach agents behind it" "$(report carol .received)" 1000
send_as h3 erin 10.77.3.1 nobody --count 3 --wait-notices 60
is "and come from there" "$(report erin '.notices | add')" 3

# ---- Changes.
configure set ports.p3.mtu 1400
configure set ports.p3.addresses '[10.77.3.1/24, 10.78.3.1/24]'
check "a port is changed while it runs" configure commit
is "the new MTU is in effect" "$(get '.ports[] | select(.name == "p3") | .mtu' port list)" 1400
becomes "the host interface has it, too" 1400 cat /sys/class/net/sl-p3/mtu
has_address() { ip address show dev sl-p3 | grep -F "$1"; }
check "the host interface has the new address" wait_for has_address 10.78.3.1/24

listen_as h3 frank 10.77.3.1 --timeout 60
configure set ports.p3.addresses '[10.77.3.9/24, 10.78.3.1/24]'
check "an address that agents use is taken away" configure commit
check "which the commit says" grep -qF 'registered at 10.77.3.1, which is no longer an address' "$work/said"
stop frank

# ---- What the dataplane refuses.
before=$(cksum <"$work/r.yaml")
configure add ports.p4 device=net_af_packet4,iface=nowhere
check "a device that does not exist is refused" refused 'no interface nowhere' ask config commit
is "the file is as before" "$(cksum <"$work/r.yaml")" "$before"
is "and so are the ports" "$(ports)" "p1 p2 p3"
configure discard
ip link add spare type veth peer name spare-end
from_h1() { in_host h1 "$sluice" --socket /run/r/api.sock config "$@"; }
from_h1 add ports.p4 device=net_af_packet4,iface=spare addresses=10.77.4.1/24 >"$work/out"
check "a command outside the router's network namespace checks the interfaces inside" from_h1 commit
is "so the port is added" "$(ports)" "p1 p2 p3 p4"
configure delete ports.p4
configure commit

# ---- The port goes. Its place can be used again.
configure delete ports.p3
check "a port is removed while the router runs" configure commit
is "it is gone" "$(ports)" "p1 p2"
check "with its host interface" not test -e /sys/class/net/sl-p3
check "a rollback brings it back" configure rollback
is "it is there again" "$(ports)" "p1 p2 p3"
configure rollback

stop_stream h1 alice 10.77.1.1
stop bob
is "the other ports have lost nothing" "$(report bob .received)" "$sent"
wait_for accounted
becomes "every message is accounted for" 0 unaccounted_of r

# ---- The dataplane is down while a port is added; a key that waits for its next start holds up no other.
stop r-dp
configure add ports.p3 device=net_tap3,iface=wire3 addresses=10.77.3.1/24
check "a port is added while the dataplane is down" configure commit
start_dataplane r
wait_ready r
configure set ports.p1.descriptors 512
for mtu in 1400 1300; do
  configure set ports.p3.mtu $mtu
  check "another key waits for a restart" configure commit
  check "and is named" grep -qF 'ports.p1.descriptors: takes effect after a restart' "$work/said"
  is "the MTU changes at once" "$(get '.ports[] | select(.name == "p3") | .mtu' port list)" $mtu
done
is "the dataplane has kept the port" "$(ports)" "p1 p2 p3"
finish
