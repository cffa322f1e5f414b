#include "controlplane/cli/setup/wishes.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <array>
#include <cctype>

#include "config/config.hpp"
#include "config/os/core_list.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::cli::setup {
namespace {

constexpr std::array<std::string_view, 12> kPortKeys = {
    "vlan",      "mtu",         "bond",       "lacp-rate", "role",  "routers",
    "rx-queues", "descriptors", "speed-mbps", "fec",       "pause", "segmentation-offload"};

// Adds what follows the cards; returns what is wrong with it.
std::string add_part(const std::string& part, PortWish& port) {
  const auto equals = part.find('=');
  const auto key = part.substr(0, equals);
  if (equals != std::string::npos && std::ranges::find(kPortKeys, key) != kPortKeys.end()) {
    port.keys.emplace_back(key, part.substr(equals + 1));
  } else if (parse_ip(part)) {
    return fmt::format("the address needs a prefix length, such as {}/{}", part,
                       part.contains(':') ? 64 : 24);
  } else if (equals == std::string::npos && part.contains('/')) {
    port.addresses.push_back(part);
  } else if (!part.empty() && port.devices.size() == 1 &&
             (port.devices[0].starts_with("net_") || key == "control_path_poll_interval")) {
    port.devices[0] += "," + part;  // an argument for DPDK, such as iface=wire0
  } else {
    return fmt::format("'{}' is neither an address nor a value for one of the keys {}", part,
                       fmt::join(kPortKeys, ", "));
  }
  return {};
}

std::string as_shell_word(const std::string& text) {
  const auto is_plain = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view("+,-./:=_").contains(c);
  };
  if (std::ranges::all_of(text, is_plain)) return text;
  return fmt::format("'{}'", fmt::join(split(text, '\''), "'\\''"));
}

}  // namespace

std::string command_for(const Wishes& wishes) {
  std::string command = "sluice setup";
  const auto add = [&](std::string_view option, const std::string& value) {
    if (!value.empty()) command += fmt::format(" --{} {}", option, as_shell_word(value));
  };
  if (wishes.file != config::kDefaultPath) add("config", wishes.file);
  for (const PortWish& port : wishes.ports) {
    auto text = fmt::format("{}={},{}", port.name, fmt::join(port.devices, "+"),
                            fmt::join(port.addresses, ","));
    for (const auto& [key, value] : port.keys)
      text += fmt::format(",{}={}", key, value);
    add("port", text);
  }
  for (const auto& next_hop : wishes.default_next_hops)
    add("default-route", next_hop);
  add("tenant", wishes.tenant);
  if (!wishes.workers.empty()) add("workers", config::to_string(wishes.workers));
  for (const auto& name : wishes.forced)
    add("force", name);
  if (wishes.local && wishes.ports.empty()) command += " --local";
  if (wishes.with_gateway) command += " --gateway";
  if (wishes.with_jobs) command += " --jobs";
  if (wishes.replace) command += " --replace";
  if (wishes.boot_loader) command += " --boot-loader";
  if (wishes.no_iommu) command += " --no-iommu";
  if (wishes.kernel_driver) command += " --kernel-driver";
  return command;
}

Result<PortWish> parse_port(std::string_view text) {
  const auto wrong = [&](std::string_view why) {
    return fail(ErrorCode::kInvalidArgument, fmt::format("--port {}: {}", text, why));
  };
  const Words parts = split(text, ',');
  const Words sides = split(parts[0], '=');
  if (sides.size() != 2 || sides[0].empty())
    return wrong("must be NAME=NIC,ADDRESS, such as agents=eth1,10.0.0.1/24");
  PortWish port{.name = sides[0], .devices = split(sides[1], '+')};
  if (has(port.devices, "")) return wrong("a NIC is missing");
  for (std::size_t i = 1; i < parts.size(); ++i) {
    if (const auto why = add_part(parts[i], port); !why.empty()) return wrong(why);
  }
  if (port.addresses.empty())
    return wrong(fmt::format("the router's address is missing, as in {},10.0.0.1/24", parts[0]));
  return port;
}

Result<config::CoreSet> parse_workers(std::string_view text) {
  if (auto cores = config::parse_strict_core_list(text); !cores.empty()) return cores;
  return fail(ErrorCode::kInvalidArgument,
              fmt::format("--workers {}: must be a list of cores, such as 2,3 or 2-5", text));
}

}  // namespace sluice::cli::setup
