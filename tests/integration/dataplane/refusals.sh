#!/usr/bin/env bash
# The dataplane refuses an unusable configuration before it starts anything, with the reason, the remedy and status 1.
# A mistake on the command line gives status 2. Each case is a small change to a configuration that works.
# shellcheck source=tests/support/netns.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../../support/netns.sh"
needs root tun

dataplane=$(program sluice-dataplane)

# write_config WORKERS EXTRA_OF_DATAPLANE DEVICE
write_config() {
  cat >"$work/router.yaml" <<YAML
router: {name: r1, run-dir: ${run_dir:-/run/sluice}}
dataplane:
  workers: $1
  huge-pages: ${huge_pages:-off}
  memory-mb: 192
  mbufs: 16384
  routes: 16384
$2
ports:
  - {name: p0, device: "$3"}
YAML
}

# start_fails NAME REASON REMEDY: the output must contain the reason and the remedy.
start_fails() {
  local status=0
  timeout 60 "$dataplane" --config "$work/router.yaml" >"$work/out" 2>&1 || status=$?
  is "$1: status" "$status" 1
  check "$1: reason" grep -qF -- "$2" "$work/out"
  check "$1: remedy" grep -qF -- "$3" "$work/out"
  check "$1: no host interface is left" not test -e /sys/class/net/sl-p0
}

usage() {
  local status=0
  "$dataplane" "$@" >"$work/out" 2>&1 || status=$?
  is "$*: status" "$status" 2
}
usage --nonsense
usage --config
usage stray
check "--help" "$dataplane" --help
check "--version" grep -E '^sluice-dataplane [0-9.]+ \(commit [0-9a-z-]+\)$' <<<"$("$dataplane" --version)"

good='net_tap0,iface=wire0'
write_config '[1]' '' "$good"
check "the unchanged configuration is accepted" "$dataplane" --config "$work/router.yaml" --check

write_config '[63]' '' "$good"
start_fails "no such core" "no core 63" "dataplane.workers"

write_config '[1, 1]' '' "$good"
start_fails "two workers on a core" "router.yaml:" "1"

write_config '[1]' '  manager-core: 1' "$good"
start_fails "manager on a worker's core" "router.yaml:" "manager-core"

write_config '[1]' '' 'net_magic0'
start_fails "unknown driver" "net_magic0" "net_tap"

write_config '[1]' '' '0000:ff:1f.7'
start_fails "no such device" "no PCI device 0000:ff:1f.7" "dpdk-devbind.py"

write_config '[1]' '' 'net_af_packet0,iface=nowhere'
start_fails "no such interface" "no interface nowhere" "ip link"

ip link add name up0 type veth peer name up1
ip address add 192.0.2.2/24 dev up0
ip link set dev up0 up
ip route add default via 192.0.2.1
write_config '[1]' '' 'net_af_packet0,iface=up0'
start_fails "interface of the default route" "up0 carries this machine's default route" "another device"
ip link delete up0

huge_pages=on write_config '[1]' '' "$good"
if "$dataplane" --config "$work/router.yaml" --check >/dev/null; then
  note "this machine has huge pages, so the case without them is not tested"
else
  huge_pages=on
  start_fails "huge pages missing" "of huge pages needed on node 0" "nr_hugepages"
  huge_pages=off
fi

write_config '[1]' '  eal-args: ["--file-prefix=x"]' "$good"
start_fails "reserved DPDK argument" "--file-prefix=x cannot be set here" "router.run-dir"

echo x >/run/file
run_dir=/run/file write_config '[1]' '' "$good"
start_fails "run directory is a file" "/run/file is not a directory" "router.run-dir"

write_config '[1]' '' 'net_tap0,iface=a-name-that-is-far-too-long-for-linux'
start_fails "interface name too long" "ports[0].device" "15"
# Only the driver can check these device arguments. The message contains DPDK's error.
write_config '[1]' '' 'net_tap0,mac=nonsense'
start_fails "arguments refused by the driver" "port p0" "net_tap0"

write_config '[1]' '' "$good"
mkdir "$work/without-tun"
mount --bind "$work/without-tun" /dev/net
start_fails "no tun device" "/dev/net/tun is missing" "modprobe tun"
umount /dev/net

status=0
setpriv --bounding-set=-net_admin --inh-caps=-net_admin "$dataplane" --config "$work/router.yaml" \
  >"$work/out" 2>&1 || status=$?
is "without privileges: status" "$status" 1
check "without privileges: reason" grep -q 'CAP_NET_ADMIN is missing' "$work/out"

# make_cpuset: creates a cgroup, $cpuset, whose processes may use only core 0; fails without a cpuset controller.
make_cpuset() {
  local top=$work/cgroup kind
  mkdir "$top"
  if mount -t cgroup -o cpuset cpuset "$top" 2>/dev/null; then
    kind=1
  elif mount -t cgroup2 cgroup2 "$top" && grep -qw cpuset "$top/cgroup.subtree_control"; then
    kind=2
  else
    return 1
  fi
  cpuset=$top/sluice-refusals
  mkdir -p "$cpuset"
  echo 0 >"$cpuset/cpuset.cpus"
  [ "$kind" = 2 ] || cat "$top/cpuset.mems" >"$cpuset/cpuset.mems"
}
if [ "$(nproc)" -ge 2 ]; then
  # The CPU mask of a process never contains isolated cores, and it is no limit: a process may still choose such a core.
  start masked taskset -c 0 "$dataplane" --config "$work/router.yaml"
  wait_for logged masked 'event=started'
  worker=$(grep -l 'worker' "/proc/${pid_of[masked]}"/task/*/comm | head -n 1)
  is "a worker can run on a core outside of the mask" \
    "$(sed -n 's/^Cpus_allowed_list:\t//p' "$(dirname "$worker")/status")" 1
  stop masked
  if make_cpuset; then
    # shellcheck disable=SC2016  # for the inner shell
    in_cpuset=(bash -c 'echo $$ >"$0/cgroup.procs" && exec "$@"' "$cpuset")
    status=0
    "${in_cpuset[@]}" "$dataplane" --config "$work/router.yaml" >"$work/out" 2>&1 || status=$?
    is "core not allowed: status" "$status" 1
    check "core not allowed: reason" grep -q 'may not use core 1; its cpuset (cgroup) allows only 0' "$work/out"
    rmdir "$cpuset"
  else
    note "no cpuset controller: only the unit tests cover a core that is not allowed"
  fi
fi

status=0
"$dataplane" --config /nowhere.yaml >"$work/out" 2>&1 || status=$?
is "no configuration: status" "$status" 1
check "no configuration: the output contains its path" grep -q /nowhere.yaml "$work/out"
finish
