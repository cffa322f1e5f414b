#include "config/os/machine.hpp"

#include <fmt/format.h>
#include <net/if.h>
#include <pthread.h>
#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <semaphore>
#include <sstream>
#include <thread>

namespace sluice::config {
namespace {

namespace fs = std::filesystem;

std::optional<std::uint64_t> number(std::string_view text, int base = 10) {
  while (!text.empty() && (text.front() == ' ' || text.front() == '\t'))
    text.remove_prefix(1);
  std::uint64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, base);
  if (error != std::errc{}) return std::nullopt;
  return value;
}

// Returns the rest of the line that begins with `key`.
std::string_view line_of(std::string_view text, std::string_view key) {
  while (!text.empty()) {
    const auto line = text.substr(0, text.find('\n'));
    if (line.starts_with(key)) return line.substr(key.size());
    text.remove_prefix(std::min(text.size(), line.size() + 1));
  }
  return {};
}

}  // namespace

CoreSet parse_core_list(std::string_view text) {
  // Higher than any core number of a real machine, so that a corrupt list cannot exhaust the
  // memory.
  constexpr std::uint64_t kMaxCore = 65535;
  CoreSet cores;
  while (!text.empty()) {
    const auto part = text.substr(0, text.find(','));
    text.remove_prefix(std::min(text.size(), part.size() + 1));
    const auto first = number(part);
    if (!first) continue;
    const auto dash = part.find('-');
    const auto last = dash == std::string_view::npos ? first : number(part.substr(dash + 1));
    if (!last || *last > kMaxCore) continue;
    for (std::uint64_t core = *first; core <= *last; ++core)
      cores.insert(static_cast<std::uint32_t>(core));
  }
  return cores;
}

std::string to_string(const CoreSet& cores) {
  std::string text;
  for (auto at = cores.begin(); at != cores.end();) {
    const auto first = *at;
    auto last = first;
    for (++at; at != cores.end() && *at == last + 1; ++at)
      last = *at;
    text += fmt::format("{}{}", text.empty() ? "" : ",", first);
    if (last != first) text += fmt::format("-{}", last);
  }
  return text.empty() ? "none" : text;
}

// Pins a sleeping thread to each core in turn to find out whether that is allowed. The thread never
// runs there, so it neither disturbs threads that poll on those cores nor waits for them.
CoreSet pinnable_cores(const CoreSet& cores) {
  std::binary_semaphore asked{0};
  std::thread sleeper([&] { asked.acquire(); });
  const auto thread = sleeper.native_handle();
  cpu_set_t before;
  const bool known = ::pthread_getaffinity_np(thread, sizeof before, &before) == 0;
  CoreSet pinnable;
  for (const auto core : cores) {
    if (core >= CPU_SETSIZE) continue;  // DPDK cannot use it either
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET(core, &one);
    if (::pthread_setaffinity_np(thread, sizeof one, &one) == 0) pinnable.insert(core);
  }
  if (known) ::pthread_setaffinity_np(thread, sizeof before, &before);
  asked.release();
  sleeper.join();
  return pinnable;
}

std::string Machine::read(const std::string& file) const {
  std::ifstream in(path(file));
  if (!in) return {};
  std::ostringstream text;
  text << in.rdbuf();
  return text.str();
}

bool Machine::exists(const std::string& file) const {
  return ::access(path(file).c_str(), F_OK) == 0;
}

bool Machine::writable(const std::string& file) const {
  return ::access(path(file).c_str(), W_OK) == 0;
}

std::vector<std::string> Machine::list(const std::string& folder) const {
  std::vector<std::string> names;
  std::error_code error;
  for (fs::directory_iterator at(path(folder), error), end; !error && at != end;
       at.increment(error))
    names.push_back(at->path().filename());
  std::ranges::sort(names);
  return names;
}

std::string Machine::link_name(const std::string& file) const {
  std::error_code error;
  const auto target = fs::read_symlink(path(file), error);
  return error ? std::string() : target.filename().string();
}

CoreSet Machine::online_cores() const {
  return parse_core_list(read("/sys/devices/system/cpu/online"));
}

CoreSet Machine::present_cores() const {
  return parse_core_list(read("/sys/devices/system/cpu/present"));
}

CoreSet Machine::default_cores() const {
  return parse_core_list(line_of(read("/proc/self/status"), "Cpus_allowed_list:"));
}

CoreSet Machine::threads_of_core(std::uint32_t core) const {
  auto threads = parse_core_list(
      read(fmt::format("/sys/devices/system/cpu/cpu{}/topology/thread_siblings_list", core)));
  threads.insert(core);
  return threads;
}

CoreSet Machine::cores_of_node(int node) const {
  return parse_core_list(read(fmt::format("/sys/devices/system/node/node{}/cpulist", node)));
}

CoreSet Machine::cores_of_socket(int node) const {
  const auto socket_of = [this](const CoreSet& cores) -> std::optional<std::uint64_t> {
    if (cores.empty()) return std::nullopt;
    return number(read(
        fmt::format("/sys/devices/system/cpu/cpu{}/topology/physical_package_id", *cores.begin())));
  };
  CoreSet cores = cores_of_node(node);
  const auto socket = socket_of(cores);
  for (const int other : nodes()) {
    if (auto more = cores_of_node(other); socket && socket_of(more) == socket) cores.merge(more);
  }
  return cores;
}

int Machine::node_of_core(std::uint32_t core) const {
  for (const int node : nodes()) {
    if (cores_of_node(node).contains(core)) return node;
  }
  return -1;
}

std::vector<int> Machine::nodes() const {
  std::vector<int> nodes;
  for (const auto& name : list("/sys/devices/system/node")) {
    if (!name.starts_with("node")) continue;
    if (const auto node = number(std::string_view(name).substr(4))) nodes.push_back(int(*node));
  }
  std::ranges::sort(nodes);
  if (nodes.empty()) nodes.push_back(0);
  return nodes;
}

std::uint64_t Machine::available_memory_bytes() const {
  return number(line_of(read("/proc/meminfo"), "MemAvailable:")).value_or(0) * 1024;
}

std::string Machine::huge_pages_folder(int node) const {
  // A kernel without NUMA support, which is common on arm64 boards, has no folders for nodes.
  if (node == 0 && !exists("/sys/devices/system/node")) return "/sys/kernel/mm/hugepages";
  return fmt::format("/sys/devices/system/node/node{}/hugepages", node);
}

std::vector<HugePageSize> Machine::huge_pages(int node) const {
  std::vector<HugePageSize> sizes;
  const auto folder = huge_pages_folder(node);
  for (const auto& name : list(folder)) {
    constexpr std::string_view kPrefix = "hugepages-";
    if (!name.starts_with(kPrefix)) continue;
    const auto kib = number(std::string_view(name).substr(kPrefix.size()));
    const auto free_pages = number(read(folder + "/" + name + "/free_hugepages"));
    if (!kib || !free_pages) continue;
    // Other processes have reserved some free pages, but not used them yet. The kernel counts these
    // only for the whole machine, and can take them from any node.
    const auto whole = "/sys/kernel/mm/hugepages/" + name;
    const auto all = number(read(whole + "/free_hugepages")).value_or(*free_pages);
    const auto reserved = number(read(whole + "/resv_hugepages")).value_or(0);
    sizes.push_back({*kib * 1024, std::min(*free_pages, all - std::min(all, reserved))});
  }
  return sizes;
}

bool Machine::hugetlbfs_mounted(std::uint64_t page_bytes) const {
  const std::uint64_t kib = page_bytes / 1024;
  const std::string option =
      kib >= 1024 ? fmt::format("pagesize={}M", kib / 1024) : fmt::format("pagesize={}K", kib);
  std::istringstream mounts(read("/proc/self/mounts"));
  for (std::string line; std::getline(mounts, line);) {
    if (line.contains(" hugetlbfs ") && (line.contains(option) || !line.contains("pagesize=")))
      return true;
  }
  return false;
}

std::optional<PciDevice> Machine::pci_device(const std::string& address) const {
  const auto folder = "/sys/bus/pci/devices/" + address;
  if (!exists(folder)) return std::nullopt;
  PciDevice device;
  device.address = address;
  const auto id = [&](const char* file) {
    const auto text = read(folder + file);  // such as 0x8086
    return text.starts_with("0x") ? number(std::string_view(text).substr(2), 16).value_or(0) : 0;
  };
  device.vendor = static_cast<std::uint32_t>(id("/vendor"));
  device.model = static_cast<std::uint32_t>(id("/device"));
  device.driver = link_name(folder + "/driver");
  device.interfaces = list(folder + "/net");
  for (const auto& name : list(folder)) {  // the interface of a virtio card is one level deeper
    if (name.starts_with("virtio"))
      device.interfaces = list(fmt::format("{}/{}/net", folder, name));
  }
  if (auto group = link_name(folder + "/iommu_group"); !group.empty()) device.iommu_group = group;
  device.node = static_cast<int>(number(read(folder + "/numa_node")).value_or(UINT64_MAX));
  return device;
}

std::vector<PciDevice> Machine::iommu_group_members(const std::string& group) const {
  std::vector<PciDevice> members;
  for (const auto& address : list("/sys/kernel/iommu_groups/" + group + "/devices")) {
    if (auto device = pci_device(address)) members.push_back(std::move(*device));
  }
  return members;
}

bool Machine::vfio_without_iommu() const {
  const auto setting = read("/sys/module/vfio/parameters/enable_unsafe_noiommu_mode");
  return setting.starts_with('Y') || setting.starts_with('1');
}

bool Machine::has_privilege(Privilege privilege) const {
  const std::string status = read("/proc/self/status");
  const auto held = number(line_of(status, "CapEff:"), 16).value_or(0);
  return (held >> static_cast<unsigned>(privilege) & 1) != 0;
}

// /sys shows the interfaces of the network namespace in which it was mounted.
bool Machine::has_interface(const std::string& name) const {
  return root_.empty() ? ::if_nametoindex(name.c_str()) != 0 : exists("/sys/class/net/" + name);
}

std::optional<unsigned> Machine::tun_flags(const std::string& name) const {
  const auto text = read("/sys/class/net/" + name + "/tun_flags");
  if (!text.starts_with("0x")) return std::nullopt;
  const auto flags = number(std::string_view(text).substr(2), 16);
  return flags ? std::optional(static_cast<unsigned>(*flags)) : std::nullopt;
}

bool Machine::has_carrier(const std::string& name) const {
  return read("/sys/class/net/" + name + "/carrier").starts_with('1');
}

}  // namespace sluice::config
