#!/usr/bin/env bash
# The router's own addresses change while agents are registered: one is added, a virtual one is added and removed, and
# all are removed. An agent accepts messages only from the address that it registered at, and registers only once. The
# metrics and the cluster listen on addresses of ports, which the control plane sets only after its start. In the end
# IPv6 is disabled and enabled again.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

# With this lease no agent sends a renewal for ten minutes.
write_router r <<YAML
$two_ports
leases: {default-s: 3600}
metrics: {listen: "10.77.1.1:9464"}
cluster: {bind: 10.77.1.1, encryption: false}
YAML
start_router r 1 2
# lint: allow limit: the server waits 5 s for a silent client
has_metrics() { curl -sf -m 4 http://10.77.1.1:9464/metrics >"$work/metrics"; }
check "metrics can have the address of a port" wait_for has_metrics
listens() { ss -Hln "$1" src 10.77.1.1:7946 | grep -q 7946; }
check "the cluster can have it, too" wait_for listens -u
listen_as h2 bob '[fd77:2::1]'
listen_as h2 carol 10.77.2.1

addresses() { get '[.ports[] | select(.name == "p2") | .addresses[]] | join(" ")' port list; }
has() { [[ " $(addresses) " == *" $1 "* ]]; }
has_not() { not mentions "(^| )$1( |$)" addresses; }
hears() { ping_as h1 alice 10.77.1.1 "$1" --count "${2:-3}" --timeout "${3:-60}" >"$work/out" 2>&1; }
hears_again() { poll hears "$1" 3 2; }

exec {silent}<>/dev/tcp/10.77.1.1/9464
check "a silent connection does not block the metrics" has_metrics
exec {silent}>&-

# ---- A host gets an address of the router.
ip -n h2 address add 10.77.2.1/32 dev wire2
in_host h2 ping -q -c 1 -W 1 -I 10.77.2.1 10.77.2.77 >"$work/out" || true
check "another machine with an address of the router is logged" \
  wait_for logged r-cp 'event=address_conflict interface=sl-p2 address=10.77.2.1 mac=02:77:00:00:00:02'
ip -n h2 address del 10.77.2.1/32 dev wire2

# ---- One more address, which the kernel now prefers.
check "an agent registered at the IPv6 address gets messages" hears bob
ip address add fd77:2::3/64 dev sl-p2 nodad
wait_for has fd77:2::3/64
ip -6 route get fd77:2::2 >"$work/route"
check "the kernel prefers the new address" grep -q 'src fd77:2::3' "$work/route"
check "the agent registered at the old address still gets messages, for a second" hears bob 50

# ---- A virtual address, and agents of both on one host.
ip address add 10.77.2.100/32 dev sl-p2
wait_for has 10.77.2.100/32
listen_as h2 dave 10.77.2.100
check "an agent registered at the virtual address gets messages" hears dave
check "an agent of the same host at the other address gets messages, too" hears carol

# ---- The control plane restarts.
kill9 r-cp
start_controlplane r
for one in bob carol dave; do check "after a restart $one gets messages" hears "$one"; done

# ---- Addresses are removed and restored.
ip address del fd77:2::1/64 dev sl-p2
check "the loss of a configured address is logged" \
  before_expiry logged r-cp 'event=address_restored interface=sl-p2 address=fd77:2::1/64'
check "it is set again" before_expiry has fd77:2::1/64
check "its agent gets messages" hears_again bob
ip address flush dev sl-p2
wait_for has_not 10.77.2.100/32
check "all configured addresses are set again after a flush" before_expiry has 10.77.2.1/24
ip address add 10.77.2.100/32 dev sl-p2
for one in bob carol dave; do check "with all addresses back, $one gets messages" hears_again "$one"; done

# ---- IPv6 is disabled: the kernel refuses its addresses. Then it is enabled again.
sysctl -qw net.ipv6.conf.sl-p2.disable_ipv6=1
check "the log says what to do about refused addresses" \
  wait_for logged r-cp 'add-address interface=sl-p2 address=fd77:2::1/64.*remedy="IPv6 is disabled'
check "with IPv6 disabled, agents of IPv4 get messages" hears carol
sysctl -qw net.ipv6.conf.sl-p2.disable_ipv6=0
check "the addresses are set again when IPv6 is enabled" before_expiry has fd77:2::1/64
check "an agent of IPv6 gets messages again" hears_again bob

check "every message is accounted for" wait_for accounted
finish
