#!/usr/bin/env bash
# An agent is behind a gateway whose next link has an MTU of 1380. The router turns the gateway's ICMP errors into its
# notice "too big", over IPv4 and IPv6, and forgets them when the path changes.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
write_router r <<<"$two_ports"
start_router r 1 2
host far
veth h2 tunnel far eth0
configure_link h2 tunnel 10.88.0.1/24 fd88::1/64
configure_link far eth0 10.88.0.2/24 fd88::2/64
in_host h2 sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
ip -n h2 address add 10.77.2.3/24 dev wire2
ip -n h2 address add fd77:2::3/64 dev wire2 nodad
ip -n far route add default via 10.88.0.1
ip -n far route add default via fd88::1
passes() { ping_as h1 alice 10.77.1.1 "$1" --count 1 --size "$2" "${@:3}"; }

# try NAME ROUTER-ADDRESS NETWORK GATEWAY OTHER-GATEWAY LARGEST-PAYLOAD
try() {
  ip -n h2 link set dev tunnel mtu 1380
  ip route add "$3" via "$4" dev sl-p2
  listen_as far "$1" "$2"
  check "$1: a message that fits arrives" wait_for passes "$1" "$6"
  check "$1: the sender of a larger one gets the notice" wait_for refused 'too big' passes "$1" $(($6 + 1))
  check "$1: the log names the path" wait_for logged r-cp "event=path_narrowed to=${3%[0:]/*}.* mtu=1380"
  check "$1: the largest message still arrives" passes "$1" "$6" --timeout 60
  ip -n h2 link set dev tunnel mtu 1500
  ip route replace "$3" via "$5" dev sl-p2
  check "$1: over another gateway, large messages pass again" wait_for passes "$1" $(($6 + 100))
}
try four 10.77.2.1 10.88.0.0/24 10.77.2.2 10.77.2.3 $((1380 - 28 - 64))
try six fd77:2::1 fd88::/64 fd77:2::2 fd77:2::3 $((1380 - 48 - 64))
check "the drops are counted" [ "$(dropped too_big)" -ge 2 ]
finish
