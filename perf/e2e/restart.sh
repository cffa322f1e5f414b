#!/usr/bin/env bash
# Measures how long messages stop when the dataplane is replaced under traffic, with both real processes, very many
# routes and huge pages. Prints TAP and, for each kind of port, one JSON object.
#
#   KINDS="af_packet tap memif virtio_user"   kinds of ports to measure, one after the other
#   KINDS="e1000e virtio"         the same with network cards of a virtual machine (restart_cards.sh)
#   AGENTS=1000000   routes      HOSTS=10000     number of hosts that the agents run on
#   RATE=1000        messages per second          ROUNDS=3   restarts per kind
#   HOW=restart      how: restart, or replace (sluice dataplane replace), with which AF_PACKET and TAP ports may lose
#                    no message
#   HUGE=on          huge pages: on, off; with on, the script reserves them and gives them back
#   LIMIT_MS=250     the longest pause that passes
#   DATA=DIR         for the agents-file and the router's state; the file is used again
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../../tests/e2e/router.sh"
# shellcheck source=perf/support/release_build.sh
. "$source_root/perf/support/release_build.sh"
how=${HOW:-restart} agents=${AGENTS:-1000000} hosts=${HOSTS:-10000} rate=${RATE:-1000}
kinds=${KINDS:-af_packet tap memif virtio_user} rounds=${ROUNDS:-3} huge=${HUGE:-on} limit_ms=${LIMIT_MS:-250}
data=${DATA:-/var/tmp/sluice-many-$agents}
fleet=$source_root/perf/e2e/agents.py
memory_mb=512
settle_s=2  # after a restart, until messages flow again
patience=$((60 + agents / 100000))
pages=/sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages

# ---- The cables. Each connects port pN of the router to interface wireN of host hN.

# device KIND N: prints the port's device.
device() {
  case $1 in
    af_packet) echo "net_af_packet$2,iface=port$2" ;;
    tap) echo "net_tap$2,iface=tap$2,persist" ;;
    memif) echo "net_memif$2,role=client,socket=/run/memif$2.sock,socket-abstract=no" ;;
    virtio_user) echo "net_virtio_user$2,path=/run/vhost$2.sock" ;;
    *) echo "0000:00:0$(($2 + 1)).0" ;;
  esac
}
cable() {
  host "h$1"
  veth - "port$1" "h$1" "wire$1"
  ip -n "h$1" link set dev "wire$1" address "02:77:00:00:00:0$1" txqueuelen 10000
  configure_link "h$1" "wire$1" "10.77.$1.2/24" "fd77:$1::2/64"
}
# bridge N [OPTION]: a TAP port is plugged into a bridge, where it stays while the dataplane is away.
bridge() {
  [ ! -e "/sys/class/net/bridge$1" ] || ip link delete dev "bridge$1"
  [ ! -e "/sys/class/net/tap$1" ] || ip link delete dev "tap$1"
  ip tuntap add dev "tap$1" mode tap ${2:+"$2"}
  ip link add name "bridge$1" type bridge mcast_snooping 0
  ip link set dev "port$1" master "bridge$1"
  ip link set dev "tap$1" master "bridge$1"
  ip link set dev "bridge$1" up
  ip link set dev "tap$1" up
}
# peer DEVICE1 DEVICE2: the other side of memif and virtio_user ports: testpmd, which passes frames on to the cables.
peer() {
  : >"$work/peer.log"  # of the peer of another kind
  # It polls on the worker's core, so that the rest of the router can work.
  start peer stdbuf -oL dpdk-testpmd --no-huge --no-shconf --no-pci --no-telemetry -m 256 --lcores="0@0,1@$core" \
    --vdev="$1" --vdev=net_af_packet1,iface=port1 --vdev="$2" --vdev=net_af_packet2,iface=port2 \
    -- --port-topology=paired --forward-mode=io --auto-start --total-num-mbufs=16384 --stats-period=3600
  # DPDK's client connects only once, so the server must be ready.
  wait_for 20 logged peer 'start packet forwarding'
}

# ---- The router.

all_in_base() { gets "$((agents + 1))" '.base.entries - .base.deleted + .base.uncovered' status; }
reachable() { ask route lookup fleet/prod/agent/7 | grep 'on port p2, up$'; }
write_configuration() {
  cat >"$work/r.yaml" <<YAML
router: {name: r, run-dir: /run/r, state-dir: $data/state}
dataplane: {workers: [$core], idle: adaptive, huge-pages: $huge, memory-mb: $memory_mb, mbufs: 32768, routes: 1000000}
ports:
  - {name: p1, device: "$(device "$1" 1)", addresses: [10.77.1.1/24, "fd77:1::1/64"]}
  - {name: p2, device: "$(device "$1" 2)", addresses: [10.77.2.1/24, "fd77:2::1/64"]}
tenants: [{id: 1, name: one, token-key: 00112233445566778899aabbccddeeff}]
agents-file: $data/agents
store: {agents: $((agents + 1000))}
metrics: {listen: off}
log: {level: ${LOG:-info}}
YAML
}
# One host, h2, has the addresses of all the agents' hosts. Sets the route to it as soon as the port's interface has its
# address again, as a routing daemon does.
set_route() {
  until ip route replace 10.128.0.0/9 via 10.77.2.2 2>/dev/null; do sleep 0.005; done
}
start_all() {
  write_configuration "$1"
  # A dataplane can be replaced only if it has a service manager to notify.
  NOTIFY_SOCKET=$work/notify start_dataplane r
  start_in - r-cp "$controlplane" --config "$work/r.yaml"
  set_route
  wait_for "$patience" is_ready r
  wait_for "$patience" all_in_base
  wait_for 30 reachable
}

stop_all() {
  stop r-cp
  stop r-dp
}

# ---- The measurement.

# start_fleet HOST NAME COMMAND...: agents.py in the background, what it prints in $work/NAME.json.
start_fleet() {
  local where=$1 name=$2
  shift 2
  : >"$work/$name.log"
  # shellcheck disable=SC2016  # for the inner shell
  start_in "$where" "$name" bash -c 'exec "${@:2}" >"$1"' - "$work/$name.json" "$fleet" "$@"
}
# replace_dataplane: as systemctl restart does it, with the priority of the unit. Does not use stop(), which looks for
# the end only every 50 ms.
replace_dataplane() {
  if [ "$how" = replace ]; then
    ask dataplane replace
    pid_of[r-dp]=$(get .dataplane.pid status)
    return
  fi
  kill "${pid_of[r-dp]}"
  wait "${pid_of[r-dp]}" || bail "the dataplane did not stop in order"
  unset "pid_of[r-dp]"
  start_in - r-dp nice -n -10 "$dataplane" --config "$work/r.yaml"
  set_route
}
# restart_under_load KIND: leaves the longest pause in $pause.
restart_under_load() {
  start_fleet h2 watch watch "$hosts" --count 1000000000 --idle 4
  wait_for 5 logged watch watching
  start_fleet h1 traffic send "$agents" "$hosts" --rate "$rate" --count 1000000000
  sleep 0.7
  replace_dataplane
  sleep "$settle_s"
  stop traffic
  collect watch 30
  pause=$(report watch .longest_gap_ms)
  echo "{\"port\":\"$1\",\"routes\":$agents,\"huge_pages\":\"$huge\",\"dark_ms\":$pause," \
    "\"sent\":$(report traffic .sent),\"received\":$(report watch .right)}" | tee -a "$work/results"
}
within() { [ "${1%.*}" -le "$limit_ms" ]; }

mkdir -p "$data"
[ -s "$data/agents" ] || "$fleet" write "$agents" "$hosts" "$data/agents"
if [ "$huge" = on ]; then
  before=$(cat "$pages")
  trap 'echo "$before" >"$pages"; leave' EXIT
  echo $((before + memory_mb + 32)) >"$pages"  # with HOW=replace for two dataplanes, and a reserve
  mkdir -p /run/huge
  mount -t hugetlbfs hugetlbfs /run/huge
fi
# The cables end in the router's namespace, where the kernel must not answer for the router's addresses.
echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore
cable 1
cable 2
ip -n h2 route replace local 10.128.0.0/9 dev lo
# shellcheck source=perf/e2e/restart_cards.sh
case " $kinds " in *' e1000e '* | *' virtio '*) . "$(dirname "$0")/restart_cards.sh" ;; esac
for kind in $kinds; do
  case $kind in
    tap) bridge 1 multi_queue; bridge 2 multi_queue ;;
    memif)
      peer net_memif1,role=server,socket=/run/memif1.sock,socket-abstract=no \
        net_memif2,role=server,socket=/run/memif2.sock,socket-abstract=no
      ;;
    virtio_user) peer net_vhost1,iface=/run/vhost1.sock net_vhost2,iface=/run/vhost2.sock ;;
  esac
  start_all "$kind"
  for ((round = 1; round <= rounds; round++)); do
    restart_under_load "$kind"
    is "$kind: the last message arrives" "$(report watch .latest)" $(($(report traffic .sent) - 1))
    check "$kind: messages stop for at most $limit_ms ms" within "$pause"
    case $how-$kind in
      replace-af_packet | replace-tap)
        is "$kind: no message is lost" "$(report watch .right)" "$(report traffic .sent)"
        ;;
    esac
  done
  stop_all
  [ -z "${pid_of[peer]:-}" ] || stop peer
done
finish
