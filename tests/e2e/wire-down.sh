#!/usr/bin/env bash
# The other end of a port disappears: a host sets its interface down, as during a reboot, and up again; a kernel
# interface under a port loses its carrier; a host's namespace is deleted together with the wire. Each time the port's
# link and the agents behind it must be down, and the dataplane must stay idle.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

link_is() { gets "$2" ".ports[] | select(.name == \"$1\") | .link_up" port list; }
# idle WHAT: without traffic the dataplane must use at most a fifth of a core, measured over two seconds.
ticks() { awk '{print $14 + $15}' "/proc/${pid_of[r-dp]}/stat"; }
idle() {
  local before began_ms used_ms took_ms
  began_ms=$(now_ms) before=$(ticks)
  sleep 2
  used_ms=$((10 * ($(ticks) - before))) took_ms=$(($(now_ms) - began_ms))
  note "$1: $((100 * used_ms / took_ms)) % of a core"
  check "$1: the dataplane is idle" test $((5 * used_ms)) -le "$took_ms"
}

ip link add out3 type veth peer name in3
ip link set dev out3 up
ip link set dev in3 up
write_router r <<YAML
ports:
$(port 1)
$(port 2)
  - {name: p3, device: "net_af_packet0,iface=out3", addresses: [10.77.3.1/24]}
$tenants
YAML
start_router r 1 2
check "all links are up" wait_for gets 3 '[.ports[] | select(.link_up)] | length' port list
listen_as h2 bob 10.77.2.1 --count 10
idle "at first"

# ---- The host's interface is down. The ping leaves a frame that cannot be sent.
ip -n h2 link set dev wire2 down
ping -q -c 1 -W 1 10.77.2.2 >"$work/out" || true
check "the port's link is down when the host's interface is down" wait_for link_is p2 false
has_carrier() { not mentions NO-CARRIER ip link show dev "sl-$1"; }
check "routing daemons see it at the port's interface in the kernel" wait_for not has_carrier p2
check "the dataplane logs it" wait_for logged r-dp 'event=port_link port=p2 link=down'
check "the control plane logs it" wait_for logged r-cp 'event=port_link_down port=p2'
check "the agent on that host is down" before_expiry reach_is bob down
idle "the host's interface is down"
ip -n h2 link set dev wire2 up
check "the link is up again with the host's interface" wait_for link_is p2 true
check "in the kernel, too" wait_for has_carrier p2
check "the agent is up again" wait_for reach_is bob up
send_as h1 alice 10.77.1.1 bob --count 10 --rate 100
collect bob
is "messages are delivered again" "$(report bob .received)" 10

# ---- An interface loses its carrier, which its driver does not report.
ip link set dev in3 down
check "the link is down without a carrier" wait_for link_is p3 false
ip link set dev in3 up
check "the link is up again with a carrier" wait_for link_is p3 true

# ---- The namespace and its wire are deleted.
ip netns delete h2
check "the link is down when the wire is deleted" wait_for link_is p2 false
check "the log says that this is permanent" wait_for logged r-dp 'event=port_gone port=p2 .*restart the dataplane'
ping -q -c 1 -W 1 10.77.2.2 >"$work/out" || true
idle "the wire is gone"
check "the other port works" ping_as h1 alice 10.77.1.1 router/r --count 3 --timeout 60
is "the workers know the layout of this DPDK's hash table" "$(get .dataplane.lookups status)" direct
finish
