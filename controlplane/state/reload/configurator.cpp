#include "controlplane/state/reload/configurator.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "config/jobs.hpp"
#include "controlplane/registry/renewals.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/traits.hpp"
#include "sluice/route/capacity.hpp"
#include "sluice/route/limits.hpp"

namespace sluice::controlplane {

namespace {

// Whether the configuration itself contains the agent. Ignores agents from files, which the loader
// has checked.
bool has_agent(const config::Config& config, const Id& id) {
  const auto in = [&id](const std::vector<config::StaticAgent>& agents) {
    return std::ranges::find(agents, id, &config::StaticAgent::id) != agents.end();
  };
  return in(config.agents) ||
         std::ranges::any_of(config.peers, [&](const auto& peer) { return in(peer.agents); });
}

// Calls `take` for each agent of the configuration. Includes agents from files while the texts of
// the files are in memory.
void for_each_agent(const config::Config& config,
                    const std::function<void(const config::StaticAgent&)>& take) {
  const auto in = [&take](const std::vector<config::StaticAgent>& agents,
                          const config::FileAgents& more) {
    std::ranges::for_each(agents, take);
    more.for_each([&take](const config::StaticAgent& agent) {
      take(agent);
      return true;
    });
  };
  in(config.agents, config.file_agents);
  for (const auto& peer : config.peers)
    in(peer.agents, peer.file_agents);
}

// Returns the maximum rate of requests from one sender: half of the rate that the dataplane allows,
// so that other senders are still served.
std::uint32_t requests_per_sender(const config::Config& config) {
  return std::max(config.limits.punts_per_second / 2, 1u);
}

// A local port gives its programs the addresses that follow its own in its network, 64 at most.
std::vector<IpAddress> gateway_addresses(const config::Config& config) {
  std::vector<IpAddress> addresses;
  for (const config::Port& port : config.ports) {
    for (const config::Prefix& prefix : port.addresses) {
      if (!port.gateway || !prefix.address.is_v4() || prefix.length >= 32) continue;
      const std::uint32_t own = prefix.address.v4_part().get();
      const std::uint32_t left = (own | UINT32_MAX >> prefix.length) - own;
      for (std::uint32_t i = 1; i <= std::min(left, 64U); ++i)
        addresses.push_back(IpAddress::v4(Big32(own + i)));
    }
  }
  return addresses;
}

RenewalPolicy renewal_policy_of(const config::Config& config) {
  RenewalPolicy policy{.ticket_s = config.leases.ticket_s,
                       .heartbeats_per_second = config.limits.heartbeats_per_second,
                       .requests_per_second = config.limits.punts_per_second};
  for (const auto& tenant : config.tenants) {
    const std::string& key = tenant.previous_token_key;
    if (key.empty() || key == tenant.token_key) continue;
    policy.previous_keys.emplace_back(
        tenant.id, agent::key_id({reinterpret_cast<const std::uint8_t*>(key.data()), key.size()}));
  }
  std::ranges::sort(policy.previous_keys);
  policy.wants_error_texts = config.metrics.error_texts;
  policy.seal_terms = seal_terms_of(tenants_of(config));
  return policy;
}

const config::Peer* find_peer(const config::Config& config, const std::string& name) {
  const auto at = std::ranges::find(config.peers, name, &config::Peer::name);
  return at == config.peers.end() ? nullptr : &*at;
}

// Whether a configured peer is missing from the new configuration, or has a different address in
// it.
bool is_outdated(const PeerInfo& known, const config::Config& next) {
  const config::Peer* wanted = find_peer(next, known.name);
  return known.configured && (wanted == nullptr || wanted->address != known.address);
}

std::vector<std::uint16_t> allowed_by(const config::Tenant& tenant) {
  std::vector<std::uint16_t> others;
  others.reserve(tenant.allow.size());
  for (const auto& allowed : tenant.allow)
    others.push_back(allowed.tenant);
  if (others.size() > kMaxAllowedPerTenant)
    others.resize(kMaxAllowedPerTenant);  // the loader warns
  return others;
}

// Returns the entries of `allow` that are not for all capabilities.
std::map<std::uint16_t, std::vector<std::string>> limits_of_allowed(const config::Tenant& tenant) {
  std::map<std::uint16_t, std::vector<std::string>> limits;
  for (const auto& [other, capabilities] : tenant.allow)
    if (capabilities && !covers(*capabilities, "**")) limits.emplace(other, *capabilities);
  return limits;
}

void configure_shares(const config::Config& config, Shares& shares) {
  const config::Dataplane& sizes = config.dataplane;
  const std::uint32_t percent = config.limits.reserved_percent;
  std::vector<std::uint16_t> tenants;
  tenants.reserve(config.tenants.size());
  for (const auto& tenant : config.tenants)
    tenants.push_back(tenant.id);
  shares.groups.configure(group_capacity(sizes.groups), percent, tenants);
  shares.slots.configure(group_slot_capacity(sizes.group_memory_mb), percent, tenants);
  shares.routes.configure(config.store.base ? room_for_new_routes(sizes.routes) : sizes.routes,
                          percent, tenants);
  shares.members.configure(sizes.members, percent, tenants);
  shares.hosts.configure(sizes.adjacencies, percent, tenants);
  shares.time.set_limited(percent != 0 && tenants.size() > 1);
}

void add_bindings(const config::ContentRule& rule, TenantInfo& tenant) {
  const bool steers = rule.action == config::RuleAction::kSteer;
  const auto add = [&](const Id& destination) {
    agent::Binding& binding = tenant.bindings[destination];
    binding = std::max(binding, steers ? agent::Binding::kSteered : agent::Binding::kBound);
  };
  // The other actions have the same effect on every route that a call can take.
  if (rule.to.empty() && (steers || rule.action == config::RuleAction::kMirror)) add(Id{});
  for (const std::string& to : rule.to) {
    if (to.starts_with('@')) add(id_of_name(std::string_view(to).substr(1)));
    if (const auto id = parse_id(to)) add(*id);
  }
}

}  // namespace

Tenants tenants_of(const config::Config& config) {
  Tenants tenants;
  for (const auto& tenant : config.tenants) {
    tenants[tenant.id] = {tenant.name,  tenant.token_key, allowed_by(tenant), tenant.rate,
                          tenant.burst, tenant.addresses, tenant.selectors};
    tenants[tenant.id].agents = tenant.agents;
    tenants[tenant.id].names = tenant.names;
    tenants[tenant.id].allow_only = limits_of_allowed(tenant);
    tenants[tenant.id].previous_token_key = tenant.previous_token_key;
    tenants[tenant.id].tokens = tenant.tokens;
    tenants[tenant.id].seal = tenant.seal;
    tenants[tenant.id].seal_readable = tenant.has_readable_payloads();
    tenants[tenant.id].jobs = tenant.jobs;
  }
  for (const auto* rules : {&config.rules, &config.file_rules}) {
    for (const config::ContentRule& rule : *rules)
      if (tenants.contains(rule.tenant)) add_bindings(rule, tenants[rule.tenant]);
  }
  return tenants;
}

std::vector<std::pair<Expression, AddressUse>> addresses_of(const config::Config& config) {
  using Place = config::CapabilityPlace;
  static_assert(
      static_cast<int>(config::CapabilityPolicy::kHash) == static_cast<int>(GroupPolicy::kHash) &&
      static_cast<int>(config::CapabilityPolicy::kRange) == static_cast<int>(GroupPolicy::kRange));
  std::vector<std::pair<Expression, AddressUse>> uses;
  for (const auto& capability : config.capabilities) {
    const auto prefers = [&](Place place) {
      return std::ranges::find(capability.prefer, place) != capability.prefer.end();
    };
    const Nearness near = prefers(Place::kZone)    ? Nearness::kZone
                          : prefers(Place::kLocal) ? Nearness::kRouter
                                                   : Nearness::kAny;
    const AddressSettings settings{.policy = static_cast<GroupPolicy>(capability.policy),
                                   .prefer = near,
                                   .drain_s = capability.drain_s};
    // The loader has checked the address.
    uses.emplace_back(*Expression::parse(capability.address),
                      AddressUse{.tenant = static_cast<std::uint16_t>(
                                     capability.tenant.value_or(AddressUse::kAllTenants)),
                                 .origin = AddressOrigin::kConfiguration,
                                 .settings = settings,
                                 .expires_ns = 0,
                                 .sets_policy = capability.sets_policy});
  }
  return uses;
}

constexpr std::uint16_t kFlaggedPerSecond = 10;

link::Settings settings_of(const config::Config& config) {
  link::Settings settings{};
  settings.hold_per_id = config.hold.per_id;
  settings.hold_total = config.hold.total;
  settings.hold_ms = config.hold.time_ms;
  settings.negative_cache_ms = config.limits.negative_cache_ms;
  settings.notices_per_second = config.limits.notices_per_second;
  settings.punts_per_second = config.limits.punts_per_second;
  settings.discoveries_per_second = config.limits.discoveries_per_second;
  settings.message_port = config.router.message_port;
  settings.flagged_per_second = kFlaggedPerSecond;
  return settings;
}

Status Configurator::check(const config::Config& next) const {
  if (has_agent(next, config::router_id(next))) {
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("agents: id {} belongs to this router itself",
                            to_string(config::router_id(next))),
                ErrorSource::kConfig);
  }
  if (auto ok = absent_tenants_.check(tenants_of(next)); !ok) return ok;
  if (auto ok = check_peers(next); !ok) return ok;
  if (auto ok = check_reserved_names(tenants_of(next)); !ok) return ok;
  return check_room(next);
}

// Checks the agents that were added with a command, if a tenant is enabling jobs.
Status Configurator::check_reserved_names(const Tenants& next) const {
  const auto enables_jobs = [this](const Tenants::value_type& one) {
    return one.second.jobs && !has_jobs(tenants_, one.first);
  };
  if (std::ranges::none_of(next, enables_jobs)) return {};
  const AgentTable& agents = registry_.agents();
  for (auto slot = agents.next_listed(0); slot < agents.slots_end();
       slot = agents.next_listed(slot + 1)) {
    const Agent& agent = agents.at(slot);
    if (agent.is_configured() || !has_jobs(next, agent.tenant)) continue;
    const std::string error = config::reserved_name_error(
        agent.name_view(), agents.capabilities().names_of(agent.capabilities));
    if (error.empty()) continue;
    return fail(
        ErrorCode::kAlreadyExists,
        fmt::format("tenants: {}; first delete the agent that uses it: sluice agent delete {}",
                    error, to_string(agent.id)),
        ErrorSource::kConfig);
  }
  return {};
}

// Checks that the peers of `next` and those added with a command do not conflict and do not exceed
// the limit.
Status Configurator::check_peers(const config::Config& next) const {
  std::size_t others = 0;
  for (const auto number : peers_.all()) {
    const PeerInfo& known = peers_.at(number);
    if (known.configured) continue;
    ++others;
    for (const auto& peer : next.peers) {
      if (peer.name == known.name || peer.address.address == known.address.address) {
        return fail(ErrorCode::kAlreadyExists,
                    fmt::format("peers: '{}' ({}) conflicts with peer '{}', which was added with a "
                                "command; delete that peer first: sluice peer delete {}",
                                peer.name, to_string(peer.address), known.name, known.name),
                    ErrorSource::kConfig);
      }
    }
  }
  if (next.peers.size() + others <= kMaxPeers) return {};
  return fail(
      ErrorCode::kExhausted,
      fmt::format(
          "peers: {} in the configuration and {} added with commands exceed the limit of {}",
          next.peers.size(), others, kMaxPeers),
      ErrorSource::kConfig);
}

// Checks that the agents of `next` and the other remaining agents do not exceed the limit. An agent
// does not count twice if the configuration takes it over, and not at all if it is removed with the
// old configuration, its tenant or its peer.
Status Configurator::check_room(const config::Config& next) const {
  const std::uint64_t configured = agents_in(next);
  if (configured + registry_.agents().size() <= next.store.agents) return {};
  const Tenants tenants = tenants_of(next);
  const auto stays = [&](const Agent& agent) {
    if (agent.is_configured() || !tenants.contains(agent.tenant)) return false;
    return agent.peer == kNoIndex || !is_outdated(peers_.at(agent.peer), next);
  };
  const AgentTable& agents = registry_.agents();
  std::uint64_t others = 0;
  for (const auto& [id, tenant] : tenants)
    others += agents.counts().of(id);
  for (auto slot = agents.next_listed(0); slot < agents.slots_end();
       slot = agents.next_listed(slot + 1)) {
    if (tenants.contains(agents.at(slot).tenant) && !stays(agents.at(slot))) --others;
  }
  if (configured + others <= next.store.agents) return {};
  for_each_agent(next, [&](const config::StaticAgent& agent) {
    const auto slot = registry_.agents().find(agent.id);
    if (slot != kNoIndex && stays(registry_.agents().at(slot))) --others;
  });
  if (configured + others <= next.store.agents) return {};
  return fail(
      ErrorCode::kExhausted,
      fmt::format("agents: {} in the configuration and {} that have registered or were added "
                  "with a command exceed the limit of store.agents ({}); set it to at "
                  "least {}, or remove agents first",
                  configured, others, next.store.agents, configured + others),
      ErrorSource::kConfig);
}

Status Configurator::apply(config::Config& next, Time now) {
  generation_ = static_cast<std::uint8_t>(generation_ % 255 + 1);
  drained_before_ = std::exchange(drained_, {});
  registry_.directory.admission().set_limit(next.store.agents);
  registry_.leases.set_policy({.default_s = next.leases.default_s,
                               .min_s = next.leases.min_s,
                               .max_s = next.leases.max_s,
                               .grace_s = next.leases.grace_s});
  inband_.credentials().set_require_token(next.registration.require_token);
  inband_.credentials().set_gateways(gateway_addresses(next));
  inband_.set_public_addresses(next.router.public_addresses);
  inband_.set_request_limit(requests_per_sender(next));
  inband_.renewals().configure(renewal_policy_of(next));
  programmer_.router().set(settings_of(next));
  apply_tenants(next);
  inband_.credentials().review();
  drop_outdated_peers(next);
  if (auto ok = apply_peers(next); !ok) return ok;
  drop_outdated_agents(next);
  if (auto ok = apply_agents(next, now); !ok) return ok;
  drop_agents_of_older_configurations();
  return {};
}

void Configurator::apply_tenants(const config::Config& next) {
  Tenants wanted = tenants_of(next);
  for (const auto& [id, tenant] : tenants_)
    if (!wanted.contains(id)) programmer_.tenants().remove(id);
  // Handles the registered agents of tenants that are removed from the configuration. Configured
  // agents of these tenants are removed with the old configuration.
  absent_tenants_.change(tenants_, wanted);
  tenants_ = std::move(wanted);
  Admission& admission = registry_.directory.admission();
  configure_shares(next, admission.shares());
  if (admission.set_tenants(tenants_)) drop_misnamed_agents();
  for (const auto& tenant : next.tenants) {
    // Cannot fail, because the loader has checked the ranges.
    [[maybe_unused]] const auto ok =
        programmer_.tenants().set(tenant.id, {.rate_per_second = tenant.rate,
                                              .burst = tenant.burst,
                                              .allowed = allowed_by(tenant),
                                              .keeps_dead_letters = tenant.dead_letters != 0});
  }
}

void Configurator::drop_misnamed_agents() {
  const Admission& admission = registry_.directory.admission();
  if (!admission.has_names()) return;
  registry_.sweep.start(Denial::kTenantNames,
                        {.concerns = [](const Credential&) { return true; },
                         .ends =
                             [&admission](const Agent& agent, const Credential&) {
                               return !admission.check_name(agent.tenant, agent.name_view());
                             }});
}

// Removes peers that are no longer configured or have another address. A peer with a new address is
// added again with all its agents; until then, messages for these agents wait in the hold queue.
void Configurator::drop_outdated_peers(const config::Config& next) {
  for (const auto number : peers_.all()) {
    const PeerInfo known = peers_.at(number);
    if (!is_outdated(known, next)) continue;
    registry_.directory.remove_listed_if(
        [number](const Agent& agent) { return agent.peer == number; });
    [[maybe_unused]] const auto ok = peers_.remove(known.name);
  }
}

// Removes agents that are no longer configured before the new ones are added, but only if there is
// no room for both. Otherwise they are removed after the new ones were added, so that the files are
// read only once.
void Configurator::drop_outdated_agents(const config::Config& next) {
  if (agents_in(next) + registry_.agents().size() <= registry_.directory.admission().limit())
    return;
  absent_tenants_.finish_leaving();
  for_each_agent(next, [this](const config::StaticAgent& agent) {
    registry_.directory.keep_configured(agent.id, generation_);
  });
  drop_agents_of_older_configurations();
}

Status Configurator::apply_peers(const config::Config& next) {
  for (const auto& peer : next.peers) {
    if (peers_.find(peer.name) != kNoIndex) continue;
    const auto added = peers_.add(peer.name, peer.address, true);
    if (!added) return std::unexpected(added.error());
  }
  return {};
}

void Configurator::drop_agents_of_older_configurations() {
  registry_.directory.remove_listed_if([this](const Agent& agent) {
    return agent.is_configured() && agent.generation != generation_;
  });
}

// Whether an operator is draining the agent with `sluice agent drain`, which a reload must not end.
bool Configurator::is_still_drained(const config::StaticAgent& agent) {
  if (std::ranges::find(agent.capabilities, kDrainingName) != agent.capabilities.end()) {
    drained_.insert(agent.id);
    return false;
  }
  const std::uint32_t slot = registry_.agents().find(agent.id);
  return slot != kNoIndex && is_draining(registry_.agents(), slot) &&
         !drained_before_.contains(agent.id);
}

// Adds or updates an agent. The name is valid, because the loader has checked it.
Status Configurator::put(const config::StaticAgent& agent, std::uint32_t peer, Time now) {
  std::vector<std::string> with_drain;
  if (is_still_drained(agent)) {
    with_drain = agent.capabilities;
    with_drain.emplace_back(kDrainingName);
  }
  const auto granted = registry_.directory.claim(
      {.id = agent.id,
       .name = agent.name,
       .tenant = agent.tenant,
       .kind = peer != kNoIndex ? AgentKind::kPeer : AgentKind::kStatic,
       .endpoint = agent.endpoint,
       .capabilities = with_drain.empty() ? agent.capabilities : with_drain,
       .peer = peer,
       .generation = generation_},
      ClaimSource::kConfiguration, static_cast<std::uint32_t>(now.realtime_ns / kNsPerSecond));
  if (!granted) return std::unexpected(granted.error());
  return {};
}

Status Configurator::apply_agents(config::Config& next, Time now) {
  const auto put_all = [&](const std::vector<config::StaticAgent>& agents, config::FileAgents& more,
                           std::uint32_t peer) -> Status {
    Status ok;
    const auto put_one = [&](const config::StaticAgent& agent) {
      ok = put(agent, peer, now);
      return ok.has_value();
    };
    if (std::ranges::all_of(agents, put_one)) more.consume(put_one);
    return ok;
  };
  if (auto ok = put_all(next.agents, next.file_agents, kNoIndex); !ok) return ok;
  for (auto& peer : next.peers) {
    const std::uint32_t number = peers_.find(peer.name);
    if (auto ok = put_all(peer.agents, peer.file_agents, number); !ok) return ok;
  }
  return {};
}

}  // namespace sluice::controlplane
