# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2154,SC2317  # the guest expands; variables and functions of restart.sh
# For restart.sh, which sources it: the router runs in a virtual machine with two network cards of one kind, e1000e or
# virtio, which DPDK drives through vfio-pci. QEMU emulates the processor in software, so all that needs the CPU takes
# many times longer than on the machine itself. LOG=debug shows the steps of the start with their times.
#
# Needs scripts/install-deps --guest.

settle_s=6

# The state of the control plane, with the route image, is made on this machine, where that is much faster.
if [ ! -d "$data/state/base" ]; then
  start_all af_packet
  stop_all
fi

# shellcheck source=tests/support/guest_router.sh
. "$source_root/tests/support/guest_router.sh"

# card KIND N: prints QEMU's arguments.
card() {
  local model=e1000e
  [ "$1" != virtio ] || model=virtio-net-pci,$virtual_iommu
  printf '%s\n' -netdev "tap,id=n$2,ifname=tap$2,script=no,downscript=no" \
    -device "$model,addr=$(($2 + 1)),netdev=n$2,mac=02:77:00:00:01:0$2,romfile="
}
set_guest_route='until ip route replace 10.128.0.0/9 via 10.77.2.2 2>/dev/null; do usleep 5000; done'
start_all() {
  local cards copies=$work/guest-files/data
  mkdir -p "$copies"
  cp -r "$data/agents" "$data/state" "$copies"
  data=/data write_configuration "$1"
  bridge 1
  bridge 2
  make_guest "$work/r.yaml" "$dataplane" "$controlplane" "$sluice" "$(command -v nice)"
  rm -r "$copies"
  mapfile -t cards < <(card "$1" 1; card "$1" 2)
  start_guest -m 3072 "${cards[@]}"
  [ "$how" = restart ] || guest "echo $memory_mb >/proc/sys/vm/nr_hugepages"  # for two dataplanes
  start_program dp 'env NOTIFY_SOCKET=/run/notify nice -n -10 sluice-dataplane' event=started
  start_program cp sluice-controlplane event=
  wait_for $((10 * patience)) is_ready r
  guest "$set_guest_route"
  wait_for $((10 * patience)) all_in_base
  wait_for 30 reachable
}
stop_all() {
  guest 'cat /run/dp.log' >"$work/guest-dp.log"
  stop_guest
  rm "$work/guest-shell.in"
}
replace_dataplane() {
  [ "$how" = restart ] || { ask dataplane replace; return; }
  guest 'pid=$(cat /run/dp.pid); kill $pid; wait $pid
    setsid nice -n -10 sluice-dataplane --config /etc/r.yaml >>/run/dp.log 2>&1 & echo $! >/run/dp.pid
    '"$set_guest_route"
}
