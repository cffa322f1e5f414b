// Describes this machine to the dataplane's preflight and to `sluice setup`: cores, memory, PCI
// devices, interfaces, privileges. All facts except the usable cores come from files below a root
// directory, so that tests can simulate a machine. No DPDK. One thread; nothing is cached.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace sluice::config {

using CoreSet = std::set<std::uint32_t>;

// Parses a list of cores as the kernel writes it, such as "0-3,8". Skips invalid parts.
CoreSet parse_core_list(std::string_view text);
std::string to_string(const CoreSet& cores);

// Returns those of `cores` to which a thread of this process can be pinned. Tries each one: the
// process's own mask lacks isolated cores (isolcpus), although threads can be pinned to them. Only
// a cpuset (cgroup) keeps a thread away from a core.
CoreSet pinnable_cores(const CoreSet& cores);

struct PciDevice {
  std::string address;
  std::uint32_t vendor = 0;
  std::uint32_t model = 0;  // "device" in sysfs
  std::string driver;       // bound kernel driver; empty: none
  std::vector<std::string> interfaces;
  std::optional<std::string> iommu_group;
  int node = -1;

  // Whether its driver keeps vfio from using the other devices of its IOMMU group.
  bool blocks_group() const {
    return !driver.empty() && driver != "vfio-pci" && driver != "pci-stub" && driver != "pcieport";
  }
  // Whether DPDK uses it beside its kernel driver, which keeps the interface.
  bool is_bifurcated() const { return driver == "mlx5_core" || driver == "mlx4_core"; }
};

struct HugePageSize {
  std::uint64_t bytes = 0;
  std::uint64_t free_pages = 0;
};

enum class Privilege : std::uint8_t { kNetAdmin = 12, kNetRaw = 13, kIpcLock = 14, kSysAdmin = 21 };

class Machine {
 public:
  using CoreProbe = std::function<CoreSet(const CoreSet& cores)>;
  explicit Machine(std::string root = "", CoreProbe probe = pinnable_cores)
      : root_(std::move(root)), probe_(std::move(probe)) {}

  CoreSet online_cores() const;
  CoreSet present_cores() const;
  // Returns the cores to which a thread can be pinned.
  CoreSet allowed_cores() const { return probe_(online_cores()); }
  bool allows(std::uint32_t core) const { return !probe_({core}).empty(); }
  // Returns the cores on which a thread runs if it is not pinned: without isolated cores, and
  // without those that taskset or CPUAffinity= excludes.
  CoreSet default_cores() const;
  CoreSet threads_of_core(std::uint32_t core) const;  // the core and its sibling hyperthreads
  CoreSet cores_of_node(int node) const;
  // Returns the cores of the socket that contains the node. Sub-NUMA clustering divides a socket
  // into several nodes.
  CoreSet cores_of_socket(int node) const;
  int node_of_core(std::uint32_t core) const;
  std::vector<int> nodes() const;  // always includes node 0

  std::uint64_t available_memory_bytes() const;
  std::string huge_pages_folder(int node) const;  // It contains one folder for each page size.
  std::vector<HugePageSize> huge_pages(int node) const;
  bool hugetlbfs_mounted(std::uint64_t page_bytes) const;

  std::optional<PciDevice> pci_device(const std::string& address) const;
  std::vector<PciDevice> iommu_group_members(const std::string& group) const;
  bool vfio_without_iommu() const;

  bool has_privilege(Privilege privilege) const;
  bool has_interface(const std::string& name) const;
  // Returns the flags with which the interface was created (IFF_TAP, IFF_MULTI_QUEUE, ...); nullopt
  // if it is neither a TUN nor a TAP interface.
  std::optional<unsigned> tun_flags(const std::string& name) const;
  // Returns whether a process has this TAP interface open. Always false while the interface is
  // down.
  bool has_carrier(const std::string& name) const;
  // Returns the interfaces through which this machine is administered: those of default routes and
  // ssh sessions.
  std::set<std::string> lifelines() const;

  bool exists(const std::string& path) const;
  bool writable(const std::string& path) const;
  std::string read(const std::string& path) const;  // empty if the file cannot be read
  std::vector<std::string> list(const std::string& folder) const;
  std::string link_name(const std::string& path) const;  // last part of a symbolic link's target
  std::string path(std::string_view path) const { return root_ + std::string(path); }

 private:
  std::string root_;
  CoreProbe probe_;
};

}  // namespace sluice::config
