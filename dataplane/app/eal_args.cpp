#include "dataplane/app/eal_args.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "dataplane/io/device.hpp"

namespace sluice::dataplane {
namespace {

// DPDK options that must not be set in dataplane.eal-args, each with the configuration key that
// controls it.
struct OwnedOption {
  std::string_view option;
  std::string_view instead;
};
constexpr std::array kOwned = {
    OwnedOption{"-l", "dataplane.workers"},
    OwnedOption{"-c", "dataplane.workers"},
    OwnedOption{"--lcores", "dataplane.workers"},
    OwnedOption{"--main-lcore", "dataplane.manager-core"},
    OwnedOption{"-s", "dataplane.workers"},
    OwnedOption{"-S", "dataplane.workers"},
    OwnedOption{"-m", "dataplane.memory-mb"},
    OwnedOption{"--socket-mem", "dataplane.memory-mb"},
    OwnedOption{"--numa-mem", "dataplane.memory-mb"},
    OwnedOption{"--memory-size", "dataplane.memory-mb"},
    OwnedOption{"--no-huge", "dataplane.huge-pages"},
    OwnedOption{"--in-memory", "dataplane.huge-pages"},
    OwnedOption{"--no-shconf", "router.run-dir"},
    OwnedOption{"--file-prefix", "router.run-dir"},
    OwnedOption{"--proc-type", "the dataplane, which is always a primary process"},
    OwnedOption{"-a", "ports[].device"},
    OwnedOption{"-b", "ports[].device"},
    OwnedOption{"--allow", "ports[].device"},
    OwnedOption{"--block", "ports[].device"},
    OwnedOption{"--vdev", "ports[].device"},
    OwnedOption{"--no-pci", "ports[].device"},
};

// DPDK uses all cards unless it is given a list of them, so the list has one that does not exist.
constexpr std::string_view kNoCard = "--allow=ffff:ff:1f.7";

Status check_extra(const std::vector<std::string>& extra) {
  for (const auto& argument : extra) {
    const auto option = std::string_view(argument).substr(0, argument.find('='));
    for (const auto& owned : kOwned) {
      // Short options may carry their value: "-m512".
      const bool short_form =
          owned.option.size() == 2 && !option.starts_with("--") && option.starts_with(owned.option);
      if (option != owned.option && !short_form) continue;
      return fail(ErrorCode::kInvalidArgument,
                  fmt::format("dataplane.eal-args: {} cannot be set here; it is controlled by {}",
                              argument, owned.instead),
                  ErrorSource::kConfig);
    }
  }
  return {};
}

void add_cores(std::vector<std::string>& out, const config::Config& config,
               const CoreSet& manager) {
  auto lcores = fmt::format("{}@({})", kManagerLcore, fmt::join(manager, ","));
  const auto& workers = config.dataplane.workers;
  for (unsigned i = 0; i < workers.size(); ++i)
    lcores += fmt::format(",{}@{}", lcore_of_worker(i), workers[i]);
  out.push_back("--lcores=" + lcores);
  out.push_back(fmt::format("--main-lcore={}", kManagerLcore));
}

void add_memory(std::vector<std::string>& out, const MemoryPlan& memory, bool shares_memory) {
  const auto mib = memory.reserve_bytes / kMebibyte;
  if (!memory.huge_pages) {
    const auto padded = mib + (memory.padding_bytes + kMebibyte - 1) / kMebibyte;
    // --in-memory would be simpler, but DPDK 22.11 refuses to combine it with --no-huge.
    out.insert(out.end(),
               {"--no-huge", fmt::format("-m{}", padded * memory.nodes.size()), "--no-shconf"});
    return;
  }
  if (!shares_memory) {
    // Leaves nothing in hugetlbfs, however the process ends. DPDK allocates pages when it needs
    // them (huge_reserve.hpp).
    out.push_back("--in-memory");
    return;
  }
  std::vector<std::uint64_t> nodes(static_cast<std::size_t>(memory.nodes.back()) + 1, 0);
  for (const int node : memory.nodes)
    nodes[static_cast<std::size_t>(node)] = mib;
  // Another process maps our memory, but accepts only a few descriptors, so the memory must consist
  // of a few files, and must not grow.
  out.insert(out.end(), {fmt::format("--socket-mem={}", fmt::join(nodes, ",")),
                         "--single-file-segments", "--no-shconf"});
}

// A name that the machine does not know yet can turn out to be a NIC.
bool may_be_nic(const std::string& text) {
  const auto device = parse_device(text);
  return !device || device->is_pci();
}

std::string argument_for(const Device& device) {
  return fmt::format("--{}={}{}{}", device.is_pci() ? "allow" : "vdev", device.name,
                     device.arguments.empty() ? "" : ",", device.arguments);
}

void set_iova_mode(std::vector<std::string>& arguments, bool physical) {
  constexpr std::string_view kAddresses = "--iova-mode=";
  const auto is_set = [&](const auto& argument) { return argument.starts_with(kAddresses); };
  if (std::ranges::none_of(arguments, is_set))
    arguments.push_back(fmt::format("{}{}", kAddresses, physical ? "pa" : "va"));
}

}  // namespace

std::string file_prefix(const std::string& run_dir, pid_t process) {
  std::string prefix = process == 0 ? "sluice" : fmt::format("sluice{}", process);
  for (const char c : run_dir)
    prefix += c == '/' ? '-' : c;
  return prefix;
}

std::vector<std::string> drivers_to_load(const config::Config& config) {
  // The option -d can name any driver, so all files are loaded.
  if (!config.dataplane.eal_args.empty()) return {""};
  std::vector<std::string> drivers = {"librte_mempool_ring."};  // for the buffers
  for (const auto& port : config.ports) {
    // The members of a bond are either all cards or all of one driver.
    const auto device = parse_device(devices_of(port).front());
    if (!device || device->is_pci())
      return {"librte_bus_", "librte_common_", "librte_mempool_", "librte_net_"};
    drivers.push_back(std::string(device->driver->library));
  }
  return drivers;
}

Result<std::vector<std::string>> eal_arguments(const config::Config& config,
                                               const MemoryPlan& memory, const CoreSet& manager) {
  const auto& extra = config.dataplane.eal_args;
  if (auto ok = check_extra(extra); !ok) return std::unexpected(ok.error());
  std::vector<std::string> out = {"sluice-dataplane",
                                  "--file-prefix=" + file_prefix(config.router.run_dir)};
  add_cores(out, config, manager);

  std::vector<std::string> devices;
  bool pci = false;
  for (const auto& port : config.ports) {
    for (const auto& text : devices_of(port)) {
      const auto device = parse_device(text);
      if (!device) return fail(device.error(), "port " + port.name);
      pci = pci || device->is_pci();
      devices.push_back(argument_for(*device));
    }
  }
  add_memory(out, memory, memory.shared);
  if (!pci) out.push_back("--no-pci");
  out.insert(out.end(), devices.begin(), devices.end());
  if (std::ranges::find(extra, "--telemetry") == extra.end()) out.push_back("--no-telemetry");
  out.insert(out.end(), extra.begin(), extra.end());
  return out;
}

void expect_nics(std::vector<std::string>& arguments, const config::Config& config, bool physical) {
  const auto has_nic = [](const auto& port) {
    return std::ranges::any_of(devices_of(port), may_be_nic);
  };
  const auto no_pci = std::ranges::find(arguments, std::string_view("--no-pci"));
  if (no_pci == arguments.end() || std::ranges::none_of(config.ports, has_nic)) return;
  *no_pci = kNoCard;
  if (physical) set_iova_mode(arguments, true);
}

void keep_mac_addresses(std::vector<std::string>& arguments, const Machine& machine) {
  constexpr std::string_view kInterface = ",iface=";
  for (auto& argument : arguments) {
    const auto at = argument.find(kInterface);
    if (!argument.starts_with("--vdev=net_tap") || at == std::string::npos ||
        argument.contains(",mac="))
      continue;
    const auto name = argument.substr(at + kInterface.size());
    const auto mac = machine.read("/sys/class/net/" + name.substr(0, name.find(',')) + "/address");
    if (!mac.empty()) argument += ",mac=" + mac.substr(0, mac.find('\n'));
  }
}

void use_stand_ins(std::vector<std::string>& arguments, const config::Config& config,
                   bool physical) {
  bool cards = false;
  for (const auto& port : config.ports) {
    const auto device = parse_device(devices_of(port).front());
    if (!device || !is_exclusive(port)) continue;
    std::ranges::replace(arguments, argument_for(*device), "--vdev=" + stand_in(port.name));
    for (const auto& member : port.members)
      if (const auto other = parse_device(member)) std::erase(arguments, argument_for(*other));
    cards = cards || device->is_pci();
  }
  if (!cards) return;
  arguments.emplace_back(kNoCard);
  set_iova_mode(arguments, physical);
}

}  // namespace sluice::dataplane
