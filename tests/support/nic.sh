# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034  # variables are shared with netns.sh and router.sh
# Simulated PCI NICs that carry traffic and behave like a row of drivers.tsv; see simulated_nic.cpp. Include this file
# after tests/e2e/router.sh. It hides the machine's own devices.
#
#   prepare_nics 2    # the number of workers, each of which gets a queue
#   add_nic 1 ice     # 0000:b1:01.0, with a cable to host h1 at 10.77.1.2
#   bind_nic 1

driver_rows() { grep -v '^#' "$source_root/tests/support/drivers.tsv"; }
nic_address() { echo "0000:b1:0$1.0"; }
# nic_has N PROPERTY
nic_has() { grep -qE "[[:space:],]$2(,|$)" "/run/nics/$1/profile"; }

# set_transmitter N [MODE [QUEUE]]: see simulated_transmitter.hpp. Without a mode, the NIC sends everything.
set_transmitter() { printf %s "${*:2}" >"/run/nics/$1/next" && mv "/run/nics/$1/"{next,transmitter}; }

prepare_nics() {
  local name
  needs root tun
  nic_queues=$1
  simulate_cores $((nic_queues + 2)) 1
  default_workers=$(seq -s, 1 "$nic_queues")
  default_sizes=('memory-mb: auto' 'mbufs: auto')
  for name in /sys/bus /sys/kernel /sys/module; do mount -t tmpfs tmpfs "$name"; done
  mkdir -p /sys/bus/pci/{devices,drivers/vfio-pci} /run/nics/{dev/{net,vfio,shm},lib/firmware/intel/ice/ddp,net}
  touch /run/nics/{dev/vfio/vfio,lib/firmware/intel/ice/ddp/ice.pkg}
  mount -t overlay overlay -o lowerdir=/run/nics/lib:/usr/lib /usr/lib
  for name in null zero full random urandom net/tun; do
    touch "/run/nics/dev/$name"
    mount --bind {,/run/nics}"/dev/$name"
  done
  cp -a /dev/{fd,stdin,stdout,stderr} /run/nics/dev
  mount --rbind /run/nics/dev /dev
  # start_dataplane runs the dataplane through this command.
  with_priority+=(env "LD_PRELOAD=$LD_PRELOAD $build/tests/support/libsimulated_nic.so")
}

# add_nic N DRIVER [HOST]: the NIC has its Linux driver and the interface ethN. With HOST, its cable ends at
# wireN of that existing host, without an address.
add_nic() {
  local n=$1 to=${3:-h$1} at linux vendor model fact
  at=/sys/bus/pci/devices/$(nic_address "$n")
  mkdir -p "/run/nics/"{,net/eth}"$n" "$at/net/eth$n" "/sys/kernel/iommu_groups/$n/devices/${at##*/}"
  echo "$nic_queues $(driver_rows | grep -w "^$2")" >"/run/nics/$n/profile"
  read -r _ _ _ linux vendor model _ <"/run/nics/$n/profile"
  mkdir -p "/sys/bus/pci/drivers/$linux"
  ln -s "/sys/bus/pci/drivers/$linux" "$at/driver"
  ln -s "/sys/kernel/iommu_groups/$n" "$at/iommu_group"
  ln -s "$at" "/run/nics/net/eth$n/device"
  for fact in class=0x020000 "vendor=0x$vendor" "device=0x$model" numa_node=0; do
    echo "${fact#*=}" >"$at/${fact%%=*}"
  done
  for fact in flags=0x1003 carrier=1 type=1 mtu=1500 speed=10000; do
    echo "${fact#*=}" >"/run/nics/net/eth$n/${fact%%=*}"
  done
  ip link add "eth$n" type veth peer name "far$n"
  [ -n "${3:-}" ] || host "$to"
  ip link add "nic$n" arp off type veth peer name "wire$n" netns "$to"
  sysctl -qw "net.ipv6.conf.nic$n.disable_ipv6=1"
  ip link set "nic$n" up
  in_host "$to" ethtool -K "wire$n" tx off >/dev/null
  if [ -n "${3:-}" ]; then configure_link "$to" "wire$n"; else configure_link "$to" "wire$n" "10.77.$n.2/24"; fi
}

# with_linux_interfaces COMMAND...: the command sees the NICs' interfaces in sysfs, as setup must.
with_linux_interfaces() { unshare -m sh -c 'mount --bind /run/nics/net /sys/class/net && exec "$@"' - "$@"; }

# bind_nic N: gives the NIC to DPDK. A Mellanox NIC keeps its Linux driver.
bind_nic() {
  local at
  at=/sys/bus/pci/devices/$(nic_address "$1")
  [[ $(readlink "$at/driver") != */mlx5_core ]] || return 0
  rm -r "$at/net"
  ln -sfn /sys/bus/pci/drivers/vfio-pci "$at/driver"
}
