# shellcheck shell=bash
# shellcheck disable=SC2034  # variables are for scenarios
# Functions for scenarios with bonds; includes router.sh. Open vSwitch runs in host sw, with its datapath in user space.
# Cable N leads from the router's interface mN to the switch's sN, through a bridge in host duct, where it can be cut.

# shellcheck source=tests/e2e/router.sh
. "$(dirname "${BASH_SOURCE[0]}")/../router.sh"

export OVS_RUNDIR=$work OVS_LOGDIR=$work OVS_DBDIR=$work OVS_SYSCONFDIR=$work
vsctl() { ovs-vsctl --timeout=60 "$@"; }

start_switch() {
  local where
  for where in sw duct; do
    host "$where"
    in_host "$where" sysctl -qw net.ipv6.conf.default.disable_ipv6=1
  done
  ovsdb-tool create
  start_in sw ovsdb ovsdb-server --remote="punix:$work/db.sock"
  wait_for vsctl --no-wait init
  # The switch stands for hardware. On a busy machine, it needs the dataplane's priority and large buffers.
  start_in sw vswitchd "${with_priority[@]}" env "LD_PRELOAD=$build/tests/support/libdeep_buffers.so" \
    ovs-vswitchd --pidfile --disable-system
  add_switch br0
}
add_switch() { vsctl add-br "$1" -- set bridge "$1" datapath_type=netdev; }

# group SWITCH NAME INTERFACE... [COLUMN=VALUE]...: a group of ports with LACP at the fast rate. Rebalancing is off,
# because it moves running flows to another cable, where their frames overtake those that are still queued.
group() {
  vsctl add-bond "$@" lacp=active bond_mode=balance-tcp other_config:{lacp-time=fast,bond-rebalance-interval=0}
}
# How many ports the switch uses by LACP.
switch_uses() { [ "$(ovs-appctl bond/show | grep -c '^member .*: enabled')" = "$1" ]; }

cable() {
  local end
  veth - "m$1" duct "a$1"
  veth sw "s$1" duct "b$1"
  ip -n duct link add "cable$1" up type bridge mcast_snooping 0
  for end in "a$1" "b$1"; do
    ip -n duct link set dev "$end" master "cable$1"
    ip -n duct link set dev "$end" type bridge_slave learning off group_fwd_mask 4 # 4: LACP
  done
}
# set_cable N up|down: both ends get or lose their link.
set_cable() { printf 'link set dev %s %s\n' "a$1" "$2" "b$1" "$2" | ip -n duct -batch -; }
# set_passage N up|down: frames pass or vanish, while both ends keep their link.
set_passage() { ip -n duct link set dev "cable$1" "$2"; }

# attach N [COLUMN=VALUE]...: host hN on switch br0.
attach() {
  local n=$1
  shift
  host "h$n"
  veth "h$n" eth0 sw "to$n"
  in_host "h$n" ethtool -K eth0 tx off >"$work/out" # the switch does not complete checksums
  configure_link "h$n" eth0 "10.77.$n.2/24" "fd77:$n::2/64"
  vsctl add-port br0 "to$n" "$@"
}

# members PORT FIELD: the values of all members, separated by spaces.
members() { get "[.ports[0].bond.members[].$2 | tostring] | join(\" \")" port show "$1"; }
states_are() {
  local got
  got=$(members "$1" state)
  echo "got '$got', wanted '$2'"
  [ "$got" = "$2" ]
}
