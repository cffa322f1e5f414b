#include "controlplane/cli/setup/configuration.hpp"

#include <fmt/format.h>

#include <filesystem>
#include <tuple>

#include "config/change/edit.hpp"
#include "config/change/rewrite.hpp"
#include "config/load/memory_need.hpp"
#include "config/os/device.hpp"
#include "config/os/read_file.hpp"
#include "config/port_devices.hpp"
#include "controlplane/cli/setup/sizing.hpp"
#include "controlplane/cli/setup/workers.hpp"

namespace sluice::cli::setup {
namespace {

using config::is_local_device;
using config::Value;
using Values = std::vector<Value>;

constexpr std::string_view kHeading =
    "# Written by `sluice setup`. Change it with `sluice config` or with an editor; see\n"
    "# sluice.yaml(5). After a change of NICs or memory, run `sluice setup` again.\n";

template <class T>
Value scalar(const std::string& key, const T& value) {
  return {.kind = Value::Kind::kBare, .text = fmt::format("{}", value), .key = key};
}

template <class List>
Value list(std::string key, const List& items) {
  Value value{.kind = Value::Kind::kList, .key = std::move(key)};
  for (const auto& item : items)
    value.children.push_back(scalar({}, item));
  return value;
}

Value map(std::string key, Values keys) {
  return {.kind = Value::Kind::kMap, .key = std::move(key), .children = std::move(keys)};
}

// Leaves out the places, which are in a text that the user has not seen.
Result<config::Config> checked(const std::string& text, const std::string& file) {
  auto result = config::check_text(text, file);
  if (result.ok()) return std::move(result.config);
  std::string message = "these options result in an invalid configuration:";
  for (const auto& wrong : result.diagnostics)
    message += fmt::format("\n{}: {}", wrong.key, wrong.message);
  return fail(ErrorCode::kInvalidArgument, std::move(message));
}

Status adopt(Configuration& configuration, Result<std::string> text, const std::string& file) {
  auto config = text ? checked(*text, file) : std::unexpected(text.error());
  if (!config) return std::unexpected(config.error());
  configuration.text = std::move(*text);
  configuration.config = std::move(*config);
  return {};
}

Status add_port(Configuration& configuration, std::string_view yaml, const std::string& file) {
  config::Report report{file};
  auto port = config::parse_yaml(yaml, report);
  auto document = config::parse_yaml(configuration.text, report);
  if (!port || !document) return fail(ErrorCode::kInvalidArgument, "it is not valid YAML");
  for (config::Node& section : document->children)
    if (section.key == "ports") section.children.push_back(*port);
  return adopt(configuration, config::rewrite(configuration.text, *document), file);
}

Value gateway_port(const config::Port& port) {
  Words addresses;
  for (const auto& prefix : port.addresses)
    addresses.push_back(config::to_string(prefix));
  Values keys{scalar("name", port.name), scalar("device", "local"), scalar("gateway", true),
              list("addresses", addresses)};
  if (port.mtu != config::Port().mtu) keys.push_back(scalar("mtu", port.mtu));
  return map({}, std::move(keys));
}

bool names_mtu(const PortWish& port) {
  return std::ranges::any_of(port.keys, [](const auto& key) { return key.first == "mtu"; });
}

class Composer {
 public:
  Composer(const System& system, const Cards& cards, const Wishes& wishes)
      : system_(system), cards_(cards), wishes_(wishes), ports_(wishes.ports) {
    if (std::ranges::none_of(ports_,
                             [](const auto& port) { return is_local_device(port.devices[0]); }))
      ports_.push_back({"local", {"local"}, {"169.254.1.1/24"}, {}});
    for (auto& port : ports_) {
      for (auto& device : port.devices) {
        const Card* card = find_card(cards_, device);
        if (card == nullptr || !card->pci) continue;
        has_cards_ = has_cards_ || !wishes.kernel_driver;
        // A name alone would make the next `sluice setup` take the card.
        if (wishes.kernel_driver)
          device = fmt::format("net_af_packet{},iface={}", card - cards_.data(), card->name);
      }
    }
  }

  const Words& notes() const { return workers_.notes; }  // about the last composed text

  // Names the ports of an existing file whose MTU is larger than setup would choose.
  Words mtu_notes(const config::Config& old) const {
    Words found;
    for (const PortWish& wish : wishes_.ports) {
      const auto port = std::ranges::find(old.ports, wish.name, &config::Port::name);
      const auto mtu = inherited_mtu(wish, &old);
      if (port == old.ports.end() || names_mtu(wish) || port->mtu <= mtu) continue;
      found.push_back(fmt::format(
          "Port {} has the MTU {}, but its interface has only {}. To use the "
          "smaller one, repeat this command with --replace, and add mtu={} to the port.",
          wish.name, port->mtu, mtu, mtu));
    }
    return found;
  }

  // Sets cores, ports and what follows from them in `text`, which has the configuration `old`.
  // Without one, makes a whole text.
  Result<std::string> compose(std::string text, const config::Config* old) {
    workers_ = plan_workers(system_, cards_, wishes_, old);
    if (old == nullptr) {
      text =
          std::string(kHeading) +
          config::lines_of({map("dataplane", {list("workers", workers_.cores)}), ports(nullptr)});
    }
    Status ok;
    const auto set = [&](const config::Steps& where, const Values& keys) {
      if (!ok) return;
      auto next = config::set_keys(text, where, keys);
      if (next) text = std::move(*next);
      if (!next) ok = fail(next.error(), "cannot change " + wishes_.file);
    };
    set({}, {ports(old)});
    set({"dataplane"}, dataplane(old == nullptr));
    if (!wishes_.default_next_hops.empty())
      set({"router"}, {list("gateways", wishes_.default_next_hops)});
    if (old == nullptr || old->tenants.empty()) set({}, {tenants()});
    if (!ok) return std::unexpected(ok.error());
    auto config = checked(text, wishes_.file);
    if (!config) return std::unexpected(config.error());
    if (!config::size_advice(*config).empty()) {
      set({"dataplane"}, {scalar("memory-mb", "auto"), scalar("mbufs", "auto")});
    } else if (config->dataplane.automatic.memory_mb && has_little_memory(system_)) {
      constexpr std::uint64_t kSmallRouterMb = 256;  // half of the smallest automatic size
      if (config::memory_need(*config).bytes() <= kSmallRouterMb << 20)
        set({"dataplane"}, {scalar("memory-mb", kSmallRouterMb)});
    }
    if (!ok) return std::unexpected(ok.error());
    return text;
  }

 private:
  // Returns 0 if the MTU is unknown. Once a NIC has left the kernel, only `old` has its MTU.
  std::uint32_t mtu_of(const std::string& device, const config::Config* old) const {
    const auto name = interface_or_device(device);
    const Card* card = find_card(cards_, name);
    if (card == nullptr || card->link != Link::kUnknown)
      return number_in(
          system_.line("/sys/class/net/" + (card != nullptr ? card->name : name) + "/mtu"));
    if (old == nullptr) return 0;
    for (const config::Port& port : old->ports) {
      for (const auto& other : config::devices_of(port))
        if (find_card(cards_, other) == card) return port.mtu;
    }
    return 0;
  }

  // A small MTU is a limit of the network, as in Google Cloud. Jumbo frames remain the user's
  // choice.
  std::uint32_t inherited_mtu(const PortWish& port, const config::Config* old) const {
    std::uint32_t smallest = config::Port().mtu;
    for (const auto& device : port.devices)
      if (const auto mtu = mtu_of(device, old); mtu != 0) smallest = std::min(smallest, mtu);
    return smallest;
  }

  // The ports of gateways stay, because no option describes them.
  Value ports(const config::Config* old) const {
    Value all{.kind = Value::Kind::kList, .key = "ports"};
    for (const auto& port : ports_) {
      Values keys{scalar("name", port.name),
                  port.devices.size() == 1 ? scalar("device", port.devices[0])
                                           : list("members", port.devices),
                  list("addresses", port.addresses)};
      for (const auto& [key, value] : port.keys)
        keys.push_back(scalar(key, value));
      if (const auto mtu = inherited_mtu(port, old); mtu != config::Port().mtu && !names_mtu(port))
        keys.push_back(scalar("mtu", mtu));
      if (const auto own = workers_.of_port.find(port.name); own != workers_.of_port.end())
        keys.push_back(list("workers", own->second));
      all.children.push_back(map({}, std::move(keys)));
    }
    for (std::size_t i = 0; old != nullptr && i < old->ports.size(); ++i) {
      const config::Port& port = old->ports[i];
      if (port.gateway && std::ranges::count(ports_, port.name, &PortWish::name) == 0)
        all.children.push_back(gateway_port(port));
    }
    return all;
  }

  Values dataplane(bool is_new) const {
    Values keys{list("workers", workers_.cores),
                scalar("idle", workers_.polls ? "poll" : "adaptive"),
                scalar("huge-pages", has_cards_ ? "auto" : "off")};
    if (is_new && has_cards_) keys.push_back(scalar("routes", choose_routes(system_)));
    return keys;
  }

  Value tenants() const {
    const std::string name = wishes_.tenant.empty() ? "main" : wishes_.tenant;
    return {.kind = Value::Kind::kList,
            .key = "tenants",
            .children = {
                map({}, {scalar("id", 1), scalar("name", name),
                         scalar("token-key-file", name + ".key"), scalar("seal", "offered")})}};
  }

  const System& system_;
  const Cards& cards_;
  const Wishes& wishes_;
  std::vector<PortWish> ports_;
  WorkerPlan workers_;
  bool has_cards_ = false;  // that DPDK drives itself
};

// Whether the configuration has all that the user has named. What setup would choose by itself does
// not count, so that the same command can be repeated after the file was tuned.
bool fulfils(const config::Config& old, const config::Config& wanted, const Wishes& wishes) {
  const auto named = [](const config::Port& p) {
    return std::tie(p.name, p.device, p.members, p.addresses, p.vlan, p.role, p.bond, p.lacp_rate);
  };
  for (std::size_t i = 0; i < wishes.ports.size(); ++i) {
    const auto same = [&](const auto& port) {
      return named(port) == named(wanted.ports[i]) &&
             (names_mtu(wishes.ports[i]) ? port.mtu == wanted.ports[i].mtu
                                         : port.mtu <= config::Port().mtu);
    };
    if (std::ranges::none_of(old.ports, same)) return false;
  }
  return (!wishes.ports.empty() || local_port_of(old) != nullptr) &&
         (wishes.workers.empty() || old.dataplane.workers == wanted.dataplane.workers) &&
         (wishes.default_next_hops.empty() || old.router.gateways == wanted.router.gateways);
}

Result<std::string> text_for(Composer& composer, const Wishes& wishes,
                             const std::optional<std::string>& before) {
  auto fresh = composer.compose({}, nullptr);
  if (!fresh || !before) return fresh;
  const auto old = config::parse(*before, wishes.file);
  if (!old) return wishes.replace ? fresh : Result<std::string>(*before);
  if (!wishes.tenant.empty() && !old->tenants.empty() &&
      std::ranges::find(old->tenants, wishes.tenant, &config::Tenant::name) == old->tenants.end()) {
    return fail(ErrorCode::kAlreadyExists,
                fmt::format("{} already has tenants; add another with: sluice config add "
                            "tenants.{}",
                            wishes.file, wishes.tenant));
  }
  if (wishes.replace) return composer.compose(*before, &*old);
  const auto wanted = checked(*fresh, wishes.file);
  if (!wanted) return std::unexpected(wanted.error());
  if (fulfils(*old, *wanted, wishes)) return *before;
  return fail(
      ErrorCode::kAlreadyExists,
      fmt::format("{} already describes another router. To replace its ports and cores, and keep "
                  "all other settings, add --replace. To use it as it is, run: sluice setup",
                  wishes.file));
}

}  // namespace

bool Configuration::is_from_setup() const {
  return text.starts_with(kHeading);
}

Result<Configuration> configure(const System& system, const Cards& cards, const Wishes& wishes) {
  // The dataplane would refuse only when the cards have already left the kernel.
  const auto cores = system.machine().online_cores();
  for (const auto core : wishes.workers) {
    if (cores.contains(core)) continue;
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("--workers: this machine has no core {}; it has {}", core,
                            config::to_string(cores)));
  }
  Configuration result;
  if (system.machine().exists(wishes.file) || !wishes.names_ports()) {
    auto text = config::read_file(system.machine().path(wishes.file), config::kMaxFileBytes);
    if (!text) return std::unexpected(text.error());
    result.before = result.text = std::move(*text);
  }
  if (wishes.names_ports()) {
    Composer composer(system, cards, wishes);
    auto text = text_for(composer, wishes, result.before);
    if (!text) return std::unexpected(text.error());
    result.text = std::move(*text);
    if (result.is_changed()) {
      result.notes = composer.notes();
    } else if (const auto old = config::parse(result.text, wishes.file)) {
      result.notes = composer.mtu_notes(*old);
    }
  }
  auto config = result.is_changed() ? checked(result.text, wishes.file)
                                    : config::parse(result.text, wishes.file);
  if (!config && !result.is_changed()) {
    return fail(ErrorCode::kInvalidArgument,
                config.error().message() +
                    "\ncorrect the file, or start over with: sluice setup --replace --port ...",
                ErrorSource::kConfig);
  }
  if (!config) return std::unexpected(config.error());
  result.config = std::move(*config);
  return result;
}

Status add_gateway_port(Configuration& configuration, const std::string& file) {
  if (std::ranges::any_of(configuration.config.ports, &config::Port::gateway)) return {};
  const auto ok =
      add_port(configuration,
               "{name: gateway, device: local, gateway: true, addresses: [169.254.2.1/29]}", file);
  return ok ? ok : fail(ok.error(), "cannot add the gateway's port to " + file);
}

Status enable_jobs(Configuration& configuration, std::size_t tenant_index,
                   const std::string& file) {
  const config::Tenant tenant = configuration.config.tenants[tenant_index];
  if (tenant.seal == Seal::kOff) {
    return fail(ErrorCode::kUnsupported,
                fmt::format("jobs need encryption, but tenant {0} has 'seal: off'; first run: "
                            "sluice config set tenants.{0}.seal offered && sluice config commit",
                            tenant.name));
  }
  Status ok;
  if (local_port_of(configuration.config) == nullptr)
    ok = add_port(configuration, "{name: jobs, device: local, addresses: [169.254.3.1/29]}", file);
  if (ok && !tenant.jobs) {
    ok = adopt(
        configuration,
        config::set_keys(configuration.text, {"tenants", tenant_index}, {scalar("jobs", true)}),
        file);
  }
  return ok ? ok : fail(ok.error(), "cannot enable jobs in " + file);
}

std::string beside(const std::string& file, const std::string& name) {
  return std::filesystem::path(file).parent_path() / name;
}

const config::Port* local_port_of(const config::Config& config) {
  const auto port = std::ranges::find_if(
      config.ports, [](const auto& one) { return is_local_device(one.device) && !one.gateway; });
  return port == config.ports.end() ? nullptr : &*port;
}

}  // namespace sluice::cli::setup
