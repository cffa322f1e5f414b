#include "controlplane/app/cluster.hpp"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <map>
#include <set>

#include "config/load/rule_lines.hpp"
#include "config/process/log.hpp"
#include "controlplane/cluster/membership/key_file.hpp"
#include "controlplane/delivery/capabilities/address_book.hpp"
#include "replication.pb.h"
#include "sluice/base/bytes.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/random.hpp"

namespace sluice::controlplane {
namespace {

constexpr std::string_view kProtocolVersion = "1";

membership::Tags tags_of(const config::Config& config) {
  membership::Tags tags{{std::string(membership::kSluiceTag), std::string(kProtocolVersion)},
                        {"id", to_string(config::router_id(config))},
                        {"port", std::to_string(config.router.message_port)}};
  if (config.cluster.sync_port != 0) {
    tags.emplace_back("sync", std::to_string(config.cluster.sync_port));
  }
  if (!config.cluster.zone.empty()) tags.emplace_back("zone", config.cluster.zone);
  return tags;
}

Result<membership::WireSettings> wire_of(const config::Cluster& cluster) {
  membership::WireSettings wire;
  wire.label = cluster.label;
  wire.compress = cluster.compression;
  wire.verify_incoming = cluster.verify_incoming;
  wire.verify_outgoing = cluster.verify_outgoing;
  if (!cluster.encryption) return wire;
  const auto keys = membership::load_keys(cluster.keys_file);
  // The start-up check (config/load/check_machine.cpp) reports missing keys.
  if (!keys) return std::unexpected(keys.error());
  auto ring = membership::keyring_of(*keys);
  if (!ring) return std::unexpected(ring.error());
  wire.keyring = std::move(*ring);
  return wire;
}

std::string state_file_of(const config::Config& config) {
  return config.router.state_dir + "/cluster.state";
}

void set_ms(const std::optional<std::uint32_t>& from, std::uint64_t& to_ns) {
  if (from) to_ns = *from * kNsPerMs;
}
void set_s(const std::optional<std::uint32_t>& from, std::uint64_t& to_ns) {
  if (from) to_ns = *from * kNsPerSecond;
}
void set(const std::optional<std::uint32_t>& from, std::uint32_t& to) {
  if (from) to = *from;
}

using SettingItem = replication::Settings::Item;

constexpr std::size_t kMostSettingBytes = 512 << 10;  // half a frame

std::string hash_text(std::string_view text) {
  return to_string(id_of_name(text));
}

// Empty for the default. How long an agent drains concerns only its own router.
std::string policy_text(const AddressSettings* settings) {
  constexpr std::string_view kPolicies[] = {"turn", "hash", "least", "range"};
  constexpr std::string_view kPlaces[] = {"", ", prefer local", ", prefer zone"};
  if (settings == nullptr) return {};
  if (settings->policy == GroupPolicy::kRoundRobin && settings->prefer == Nearness::kAny) return {};
  return fmt::format("{}{}", kPolicies[static_cast<std::size_t>(settings->policy)],
                     kPlaces[static_cast<std::size_t>(settings->prefer)]);
}

// Other releases must come to the same text for the same rule.
std::string rule_text(const config::ContentRule& rule) {
  const std::set<std::string> from(rule.from.begin(), rule.from.end());
  const std::set<std::string> to(rule.to.begin(), rule.to.end());
  return fmt::format("{}\n{}\n{}\n{}\n{}\n{} {} {} {} {} {} {}", rule.match, rule.literal,
                     fmt::join(from, " "), fmt::join(to, " "), rule.address, rule.bytes,
                     static_cast<int>(rule.action), rule.traffic_class, rule.rate, rule.burst,
                     rule.every, rule.unreadable);
}

class SettingsWriter {
 public:
  void add(SettingItem::Kind kind, std::uint16_t tenant, const std::string& name,
           const std::string& value) {
    const auto line = fmt::format("{} {} {} {}\n", static_cast<int>(kind), tenant, name, value);
    all_ += line;
    // The items of release 0.4.0 come first, and must leave the same rest as there.
    if (all_.size() > kMostSettingBytes) {
      (kind > SettingItem::REST ? tenants_rest_ : rest_) += line;
      return;
    }
    SettingItem& item = *settings_.add_items();
    item.set_kind(kind);
    item.set_tenant(tenant);
    item.set_name(name);
    item.set_value(value);
  }

  replication::Settings finish(const std::string& release) {
    if (!rest_.empty()) {
      SettingItem& item = *settings_.add_items();
      item.set_kind(SettingItem::REST);
      item.set_value(hash_text(rest_));
    }
    if (!tenants_rest_.empty()) {
      SettingItem& item = *settings_.add_items();
      item.set_kind(SettingItem::LIMIT);
      item.set_value(hash_text(tenants_rest_));
    }
    settings_.set_has_tenants(true);
    settings_.set_release(release);
    settings_.set_sum(hash_text(all_));
    return std::move(settings_);
  }

 private:
  replication::Settings settings_;
  std::string all_;
  std::string rest_;
  std::string tenants_rest_;
};

std::string sorted_text(const std::vector<std::string>& words) {
  const std::set<std::string> sorted(words.begin(), words.end());
  return fmt::format("[{}]", fmt::join(sorted, " "));
}

// A tenant's name, keys, `tokens` and `seal` are compared in tenant_match.hpp.
void add_tenant_settings(const config::Tenant& tenant, SettingsWriter& writer) {
  std::vector<std::string> allowed;
  for (const auto& [other, capabilities] : tenant.allow)
    allowed.push_back(std::to_string(other) + (capabilities ? sorted_text(*capabilities) : ""));
  if (!allowed.empty())
    writer.add(SettingItem::ACCESS, tenant.id, "allow", hash_text(sorted_text(allowed)));
  if (!tenant.names.empty())
    writer.add(SettingItem::ACCESS, tenant.id, "names", hash_text(sorted_text(tenant.names)));
  if (tenant.jobs) writer.add(SettingItem::ACCESS, tenant.id, "jobs", "true");
  constexpr std::pair<const char*, std::uint32_t config::Tenant::*> kTenantLimits[] = {
      {"rate", &config::Tenant::rate},
      {"burst", &config::Tenant::burst},
      {"dead-letters", &config::Tenant::dead_letters},
      {"dead-letters-mb", &config::Tenant::dead_letters_mb},
      {"addresses", &config::Tenant::addresses},
      {"selectors", &config::Tenant::selectors},
      {"agents", &config::Tenant::agents}};
  const config::Tenant defaults;
  for (const auto& [name, limit] : kTenantLimits) {
    if (tenant.*limit != defaults.*limit)
      writer.add(SettingItem::LIMIT, tenant.id, name, std::to_string(tenant.*limit));
  }
}

// An entry for a tenant counts only if it differs from the one for all tenants.
void add_circuit_breakers(const std::vector<config::Capability>& entries, SettingsWriter& writer) {
  std::map<std::string, std::map<std::uint16_t, bool>> addresses;
  for (const config::Capability& entry : entries) {
    const auto tenant = static_cast<std::uint16_t>(entry.tenant.value_or(AddressUse::kAllTenants));
    if (const auto address = Expression::parse(entry.address))
      addresses[address->text()][tenant] = entry.circuit_breaker;
  }
  for (auto& [address, tenants] : addresses) {
    const bool is_on_for_all = tenants[AddressUse::kAllTenants];
    for (const auto& [tenant, is_on] : tenants) {
      if (tenant == AddressUse::kAllTenants ? is_on : is_on != is_on_for_all)
        writer.add(SettingItem::BREAKER, tenant, address, is_on ? "true" : "false");
    }
  }
}

}  // namespace

replication::Settings settings_to_compare(const config::Config& config, const AddressBook& book,
                                          const std::string& release) {
  SettingsWriter writer;
  for (const auto& [id, booked] : book.all()) {
    std::set<std::uint16_t> tenants;
    for (const AddressUse& use : booked.uses) {
      if ((use.origin == AddressOrigin::kConfiguration && use.sets_policy) ||
          use.origin == AddressOrigin::kCommand)
        tenants.insert(use.tenant);
    }
    for (const std::uint16_t tenant : tenants) {
      const std::string policy = policy_text(book.settings(id, tenant));
      const std::string usual = tenant == AddressUse::kAllTenants
                                    ? ""
                                    : policy_text(book.settings(id, AddressUse::kAllTenants));
      if (policy == usual) continue;
      writer.add(SettingItem::POLICY, tenant, booked.expression.text(),
                 policy.empty() ? "turn" : policy);
    }
  }
  std::map<std::uint16_t, std::string> orders;
  for (std::size_t i = 0; const auto* rule = config::rule_at(config, i); ++i) {
    writer.add(SettingItem::RULE, rule->tenant, rule->name, hash_text(rule_text(*rule)));
    orders[rule->tenant] += rule->name + " ";
  }
  for (const auto& [tenant, names] : orders)
    writer.add(SettingItem::ORDER, tenant, {}, hash_text(names));
  std::map<std::uint16_t, const config::Tenant*> by_id;
  for (const config::Tenant& tenant : config.tenants)
    by_id[tenant.id] = &tenant;
  for (const auto& [id, tenant] : by_id)
    add_tenant_settings(*tenant, writer);
  add_circuit_breakers(config.capabilities, writer);
  return writer.finish(release);
}

membership::Profile profile_of(const config::Cluster& cluster) {
  auto profile = membership::lan_profile();
  if (cluster.profile == config::ClusterProfile::kWan) profile = membership::wan_profile();
  if (cluster.profile == config::ClusterProfile::kLocal) profile = membership::local_profile();
  set_ms(cluster.probe_interval_ms, profile.probe_interval_ns);
  set_ms(cluster.probe_timeout_ms, profile.probe_timeout_ns);
  // Only one of them was set. Without time after the first, other routers would not be asked.
  if (profile.probe_timeout_ns >= profile.probe_interval_ns)
    profile.probe_timeout_ns = profile.probe_interval_ns / 2;
  set(cluster.indirect_checks, profile.indirect_checks);
  set(cluster.suspicion_mult, profile.suspicion_mult);
  set(cluster.retransmit_mult, profile.retransmit_mult);
  set_ms(cluster.gossip_interval_ms, profile.gossip_interval_ns);
  set(cluster.gossip_nodes, profile.gossip_nodes);
  set_s(cluster.gossip_to_dead_s, profile.gossip_to_the_dead_ns);
  set_s(cluster.push_pull_interval_s, profile.push_pull_interval_ns);
  set_ms(cluster.tcp_timeout_ms, profile.tcp_timeout_ns);
  return profile;
}

Result<std::unique_ptr<membership::Membership>> make_membership(const config::Config& config,
                                                                std::function<void()> on_change) {
  const auto& cluster = config.cluster;
  if (!cluster.bind) return nullptr;
  auto wire = wire_of(cluster);
  if (!wire) return std::unexpected(wire.error());
  if (!wire->keyring) {
    spdlog::warn(
        "event=cluster_not_encrypted effect=\"any host that reaches {} can join and send forged "
        "messages\"",
        to_string(*cluster.bind));
  }
  membership::MembershipOptions options;
  auto& driver = options.driver;
  driver.name = config.router.name;
  driver.bind = *cluster.bind;
  if (cluster.advertise) driver.advertise = *cluster.advertise;
  for (const auto& text : cluster.join) {
    auto target = membership::parse_join_target(text, membership::kDefaultPort);
    if (!target) return fail(std::move(target.error()), "cluster.join: " + text);
    driver.join.push_back(std::move(*target));
  }
  if (wire->keyring) options.keys_file = cluster.keys_file;
  driver.wire = std::move(*wire);
  driver.profile = profile_of(cluster);
  driver.tags = tags_of(config);
  driver.seed = load<std::uint64_t>(random_bytes<8>().data());
  options.state_file = state_file_of(config);
  driver.saved = membership::load_state_or_set_aside(
      options.state_file, [](const std::string& line) { spdlog::warn("{}", harmless(line)); });
  options.on_log = [](const std::string& line, bool warn) {
    spdlog::log(warn ? spdlog::level::warn : spdlog::level::info, "{}", harmless(line));
  };
  options.on_change = std::move(on_change);
  return membership::Membership::create(std::move(options));
}

std::size_t expected_routers(const config::Config& config) {
  const auto saved = membership::load_state(state_file_of(config));
  return std::max<std::size_t>(saved ? saved->peers.size() : 0, !config.cluster.join.empty());
}

}  // namespace sluice::controlplane
