# shellcheck shell=bash
# shellcheck disable=SC2154  # netns.sh sets $build and $work
# Simulates a large server inside a scenario's namespaces. tests/e2e/router.sh includes this file. Only sysfs and the
# pinning of threads are simulated: the programs are real, and their threads share the cores of this machine.
#
#   simulate_cores 64 2
#   simulate_nic 0000:b1:00.0 ice 1

# simulate_cores CORES NODES [SOCKETS]: divides the cores evenly among the NUMA nodes, and the nodes among the sockets.
# By default, each node is a socket. The scenario can add files, such as cpu/isolated, to /sys/devices/system.
simulate_cores() {
  local cores=$1 nodes=$2 sockets=${3:-$2} top=/sys/devices/system n other at
  local per_node=$((cores / nodes)) per_socket=$((nodes / sockets)) folders=() distances
  mount -t tmpfs tmpfs "$top"
  for ((n = 0; n < cores; n++)); do
    at=node$((n / per_node))
    folders+=("$top/cpu/cpu$n"/{topology,"$at"} "$top/node/$at"/{"cpu$n",hugepages/hugepages-2048kB})
  done
  mkdir -p "${folders[@]}"
  for at in online present possible; do echo "0-$((cores - 1))" >"$top/cpu/$at"; done
  for ((n = 0; n < cores; n++)); do
    at=$top/cpu/cpu$n/topology
    echo "$n" >"$at/core_id"
    echo "$n" >"$at/thread_siblings_list"
    echo $((n / per_node / per_socket)) >"$at/physical_package_id"
  done
  for ((n = 0; n < nodes; n++)); do
    at=$top/node/node$n
    echo "$((n * per_node))-$(((n + 1) * per_node - 1))" >"$at/cpulist"
    echo 0 | tee "$at/hugepages/hugepages-2048kB/nr_hugepages" >"$at/hugepages/hugepages-2048kB/free_hugepages"
    distances=()
    for ((other = 0; other < nodes; other++)); do
      distances+=($((other == n ? 10 : other / per_socket == n / per_socket ? 12 : 32)))
    done
    echo "${distances[*]}" >"$at/distance"
  done
  # `ip netns exec` mounts a new sysfs, which would show the real cores again.
  mount --mkdir --bind "$top" /run/simulated-system
  # shellcheck disable=SC2034  # netns.sh reads it
  host_wrapper=(sh -c "mount --bind /run/simulated-system $top && exec \"\$@\"" -)
  export LD_PRELOAD=$build/tests/support/libunpinned.so
}

# simulate_nic ADDRESS ice|vfio-pci NODE: makes an Intel E810 with a 100 Gbit/s link the only PCI device. With the
# kernel's driver, its interface is eth1. The NIC exists only in sysfs, so a dataplane cannot open it.
simulate_nic() {
  local at=/sys/bus/pci/devices/$1 interface=/sys/class/net/eth1 folder fact
  for folder in /sys/bus /sys/class/net /sys/kernel; do mount -t tmpfs tmpfs "$folder"; done
  mkdir -p "$at" /sys/bus/pci/drivers/{ice,vfio-pci} "/sys/kernel/iommu_groups/7/devices/$1"
  ln -s "/sys/bus/pci/drivers/$2" "$at/driver"
  ln -s /sys/kernel/iommu_groups/7 "$at/iommu_group"
  for fact in class=0x020000 vendor=0x8086 device=0x1592 "numa_node=$3" {max,current}_link_width=16 \
    {max,current}_link_speed='16.0 GT/s PCIe'; do
    echo "${fact#*=}" >"$at/${fact%%=*}"
  done
  [ "$2" = ice ] || return 0
  ip link show eth1 &>/dev/null || ip link add eth1 type veth peer name far1
  mkdir -p "$at/net/eth1" "$interface"
  ln -s "$at" "$interface/device"
  for fact in flags=0x1003 carrier=1 type=1 speed=100000; do echo "${fact#*=}" >"$interface/${fact%%=*}"; done
}
