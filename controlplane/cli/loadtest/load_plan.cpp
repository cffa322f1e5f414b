#include "controlplane/cli/loadtest/load_plan.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <optional>

#include "config/config.hpp"
#include "sluice/wire/link_local.hpp"

namespace sluice::cli {
namespace {

constexpr std::uint32_t kUsualHosts = 250;
// A hash assigns each sender to a worker. With this many, a worker's share varies by about 9 %.
constexpr std::size_t kSendersPerWorker = 128;

struct PortFacts {
  std::string name;
  std::string interface;
  std::string mac;  // empty: not known
  std::uint16_t vlan = 0;
  std::vector<std::string> addresses;  // with prefix length
  std::size_t workers = 0;
};

struct RouterFacts {
  std::vector<PortFacts> ports;
  std::uint16_t message_port = kDefaultMessagePort;
  std::uint16_t tenant = 0;  // the first one; 0: none
};

Result<RouterFacts> ask_router(Context& c) {
  const auto ports = c.client.call(api::ListPortsRequest{});
  if (!ports) return std::unexpected(ports.error());
  const auto status = c.client.call(api::StatusRequest{});
  if (!status) return std::unexpected(status.error());
  const auto tenants = c.client.call(api::ListTenantsRequest{});
  if (!tenants) return std::unexpected(tenants.error());
  RouterFacts facts;
  for (const auto& port : ports->ports()) {
    if (port.device() == "local" && ports->ports_size() > 1) continue;  // no generator reaches it
    facts.ports.push_back({port.name(),
                           port.host_interface(),
                           port.mac(),
                           static_cast<std::uint16_t>(port.vlan()),
                           {port.addresses().begin(), port.addresses().end()},
                           static_cast<std::size_t>(port.workers_size())});
  }
  facts.message_port = static_cast<std::uint16_t>(status->message_port());
  if (!tenants->tenants().empty())
    facts.tenant = static_cast<std::uint16_t>(tenants->tenants(0).id());
  return facts;
}

Result<RouterFacts> read_configuration(const Context& c) {
  const std::string path =
      c.args.has("config") ? c.args.text("config") : c.environment.default_config;
  const auto config = config::load(path, config::Files::kSkip);
  if (!config) return fail(config.error(), path);
  RouterFacts facts{.message_port = config->router.message_port};
  for (const auto& port : config->ports) {
    if (port.device == "local" && config->ports.size() > 1) continue;
    PortFacts& to = facts.ports.emplace_back(port.name, port.host_interface, c.args.text("mac"),
                                             static_cast<std::uint16_t>(port.vlan));
    to.workers = port.workers.size();
    for (const auto& prefix : port.addresses)
      to.addresses.push_back(config::to_string(prefix));
  }
  if (!config->tenants.empty()) facts.tenant = config->tenants[0].id;
  return facts;
}

std::vector<IpAddress> addresses_of(const PortFacts& port) {
  std::vector<IpAddress> addresses;
  for (const std::string& text : port.addresses) {
    if (const auto address = parse_ip(text.substr(0, text.find('/'))))
      addresses.push_back(*address);
  }
  return addresses;
}

// Returns the port's first subnet of that family with room for hosts.
std::optional<loadtest::Hosts> subnet_of(const PortFacts& port, Family family) {
  const unsigned bits = family == Family::kIpv4 ? 32 : 128;
  for (const std::string& text : port.addresses) {
    const auto slash = text.find('/');
    const auto address = parse_ip(text.substr(0, slash));
    if (slash == std::string::npos || !address || address->family() != family) continue;
    unsigned length = 0;
    std::from_chars(text.data() + slash + 1, text.data() + text.size(), length);
    if (length < 8 || length > bits - 3 || is_ipv6_link_local(*address)) continue;
    loadtest::Hosts hosts(*address, bits - length, addresses_of(port));
    if (hosts.count() != 0) return hosts;
  }
  return std::nullopt;
}

// Returns a subnet for each of the families. Without any: IPv4 if the port has it, else IPv6.
Result<std::vector<loadtest::Hosts>> subnets_of(const PortFacts& port,
                                                std::vector<Family> families) {
  if (families.empty()) {
    const bool only_ipv6 = !subnet_of(port, Family::kIpv4) && subnet_of(port, Family::kIpv6);
    families = {only_ipv6 ? Family::kIpv6 : Family::kIpv4};
  }
  std::vector<loadtest::Hosts> subnets;
  for (const Family family : families) {
    auto subnet = subnet_of(port, family);
    const bool v4 = family == Family::kIpv4;
    if (!subnet) {
      return fail(
          ErrorCode::kInvalidArgument,
          fmt::format("port {} has no IPv{} address with a prefix length of 8 to {}; add "
                      "one in ports[].addresses, such as {}",
                      port.name, v4 ? 4 : 6, v4 ? 29 : 125, v4 ? "10.0.2.1/24" : "fd00:2::1/64"),
          ErrorSource::kConfig);
    }
    subnets.push_back(*std::move(subnet));
  }
  return subnets;
}

struct LoadFamilies {
  std::vector<Family> senders;  // empty: that of the port
  std::vector<Family> agents;
};

Result<LoadFamilies> families_of(const Context& c) {
  using enum Family;
  if (!c.args.has("family")) return LoadFamilies{};
  const std::string word = c.args.text("family");
  if (word == "ipv4") return LoadFamilies{{kIpv4}, {kIpv4}};
  if (word == "ipv6") return LoadFamilies{{kIpv6}, {kIpv6}};
  if (word == "both") return LoadFamilies{{kIpv4, kIpv6}, {kIpv4, kIpv6}};
  if (word == "ipv4-to-ipv6") return LoadFamilies{{kIpv4}, {kIpv6}};
  if (word == "ipv6-to-ipv4") return LoadFamilies{{kIpv6}, {kIpv4}};
  return wrong_usage("--family: must be ipv4, ipv6, both, ipv4-to-ipv6 or ipv6-to-ipv4");
}

std::uint64_t usual_senders(const PortFacts& port, const LoadFamilies& families, Spread spread) {
  if (spread == Spread::kAllWorkers && port.workers > 1) return port.workers * kSendersPerWorker;
  return std::max<std::size_t>(families.senders.size(), 1);
}

Result<const PortFacts*> find_port(const Context& c, const RouterFacts& facts, const char* option,
                                   std::size_t usual) {
  if (facts.ports.empty())
    return fail(ErrorCode::kUnavailable,
                "the dataplane is not connected, so its ports are unknown");
  if (!c.args.has(option)) return &facts.ports[std::min(usual, facts.ports.size() - 1)];
  const auto port = std::ranges::find(facts.ports, c.args.text(option), &PortFacts::name);
  if (port == facts.ports.end())
    return wrong_usage(fmt::format("--{}: there is no port '{}'", option, c.args.text(option)));
  return &*port;
}

std::optional<MacAddress> mac_of(std::string_view text) {
  MacAddress mac{};
  if (text.size() != 3 * mac.size() - 1) return std::nullopt;
  for (std::size_t i = 0; i < mac.size(); ++i) {
    const char* digits = text.data() + 3 * i;
    if (std::from_chars(digits, digits + 2, mac[i], 16).ptr != digits + 2) return std::nullopt;
  }
  return mac;
}

// The agents or the senders, as the options describe them.
struct LoadSide {
  const char* count_option;
  const char* hosts_option;
  std::uint64_t count;
  std::uint64_t usual_hosts;  // in all subnets together; fewer if they have no room
  std::uint16_t first_port;
};

Result<loadtest::Places> places_of(const Context& c, const PortFacts& port,
                                   const std::vector<Family>& families, const LoadSide& side) {
  auto subnets = subnets_of(port, families);
  if (!subnets) return std::unexpected(subnets.error());
  const std::uint64_t ways = subnets->size();
  if (side.count < ways)
    return wrong_usage(
        fmt::format("--{}: must be at least 2 to use both IPv4 and IPv6", side.count_option));
  const std::uint64_t room = std::ranges::min(*subnets, {}, &loadtest::Hosts::count).count() * ways;
  const bool given = c.args.has(side.hosts_option);
  const std::uint64_t hosts =
      given ? c.args.number(side.hosts_option) : std::min(side.usual_hosts, room);
  if (hosts > room) {
    return wrong_usage(
        fmt::format("--{}: the subnet has room for {} hosts", side.hosts_option, room));
  }
  loadtest::Places places(*std::move(subnets),
                          static_cast<std::uint32_t>((hosts + ways - 1) / ways), side.first_port);
  const std::uint64_t most = std::min<std::uint64_t>(places.capacity(), UINT32_MAX);
  if (side.count > most) {
    return wrong_usage(fmt::format(
        "--{0}: {1} hosts have room for {2} {0}; use a port with a larger subnet, or more --{3}",
        side.count_option, places.hosts(), most, side.hosts_option));
  }
  return places;
}

}  // namespace

Result<LoadPlan> load_plan(Context& c, Spread spread) {
  const auto facts = c.args.has("mac") ? read_configuration(c) : ask_router(c);
  if (!facts) return std::unexpected(facts.error());
  const auto from = find_port(c, *facts, "from", 0);
  if (!from) return std::unexpected(from.error());
  const auto to = find_port(c, *facts, "to", 1);
  if (!to) return std::unexpected(to.error());
  const auto families = families_of(c);
  if (!families) return std::unexpected(families.error());
  const std::uint64_t agents = c.args.number("agents");
  const bool has_senders = c.args.has("senders");
  const std::uint64_t senders =
      has_senders ? c.args.number("senders") : usual_senders(**from, *families, spread);
  const std::uint64_t sender_hosts =
      has_senders ? senders : std::min<std::uint64_t>(senders, kUsualHosts);
  using loadtest::Places;
  auto sender_places =
      places_of(c, **from, families->senders,
                {"senders", "sender-hosts", senders, sender_hosts, Places::kFirstSenderPort});
  if (!sender_places) return std::unexpected(sender_places.error());
  auto agent_places = places_of(c, **to, families->agents,
                                {"agents", "hosts", agents, kUsualHosts, Places::kFirstAgentPort});
  if (!agent_places) return std::unexpected(agent_places.error());
  const auto mac = mac_of((*from)->mac);
  if (!mac) return wrong_usage("--mac: must be a MAC address such as 02:00:00:00:00:05");
  const std::uint16_t tenant =
      c.args.has("tenant") ? static_cast<std::uint16_t>(c.args.number("tenant")) : facts->tenant;
  if (tenant == 0) return wrong_usage("the router has no tenant; specify one with --tenant");
  return LoadPlan{.link = {.port_mac = *mac,
                           .message_port = facts->message_port,
                           .vlan = (*from)->vlan,
                           .tenant = tenant},
                  .agent_places = *std::move(agent_places),
                  .sender_places = *std::move(sender_places),
                  .addresses = addresses_of(**from),
                  .agents = static_cast<std::uint32_t>(agents),
                  .senders = static_cast<std::uint32_t>(senders),
                  .from_interface = (*from)->interface,
                  .to_interface = (*to)->interface};
}

std::vector<std::string> load_capabilities(const Context& c) {
  std::vector<std::string> names;
  const std::uint64_t count = c.args.has("capabilities") ? c.args.number("capabilities") : 0;
  for (std::uint64_t i = 0; i < count; ++i)
    names.push_back(fmt::format("loadtest/{}", i));
  return names;
}

}  // namespace sluice::cli
