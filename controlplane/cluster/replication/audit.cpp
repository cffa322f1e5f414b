#include "controlplane/cluster/replication/audit.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <tuple>

#include "sluice/base/clock.hpp"
#include "sluice/wire/flow_port.hpp"

namespace sluice::replication {
namespace {

constexpr std::uint64_t kBehindNs = 10 * kNsPerSecond;
constexpr std::int64_t kClockNs = kNsPerSecond;
constexpr std::uint64_t kTwoPlacesNs = 2 * kNsPerSecond;
constexpr std::size_t kMostListed = 10;  // of the same kind; the others are counted

std::string name_of(const Id& id, const std::string& name) {
  return name.empty() ? to_string(id) : name;
}

std::string text_of(const Sealing& sealing) {
  constexpr std::string_view kSeals[] = {"off", "offered", "required"};
  return fmt::format("'seal: {}'{}", kSeals[static_cast<std::size_t>(sealing.seal)],
                     sealing.readable ? " with seal-readable" : "");
}

std::string text_of(const TenantDifference& tenant) {
  switch (tenant.kind) {
    case TenantDifference::Kind::kOtherName:
      return fmt::format(
          "tenant {} is called '{}' on that router and '{}' on this one, with the same key; use "
          "the same name on both",
          tenant.number, tenant.there, tenant.here);
    case TenantDifference::Kind::kOtherKey:
      return fmt::format(
          "tenant {} ({}) has a different key on that router, so an agent's token is valid at only "
          "one of the two routers; use the same token-key",
          tenant.number, tenant.here);
    case TenantDifference::Kind::kOnlyHere:
      return fmt::format(
          "it has no tenant {} ({}), so agents of that tenant cannot register there; configure the "
          "tenant on that router, with the same number and key",
          tenant.number, tenant.here);
    case TenantDifference::Kind::kOnlyThere:
      return fmt::format(
          "it has tenant {} ({}), which this router lacks, so agents of that tenant cannot "
          "register here; configure the tenant on this router, with the same number and key, or "
          "join again with a token of `sluice cluster join-token --tenants`",
          tenant.number, tenant.there);
    case TenantDifference::Kind::kSwappedKeys:
      return fmt::format(
          "the key of tenant {} ({}) is being changed: both routers accept both keys, but make "
          "tokens and passes with different ones; swap the keys on all routers",
          tenant.number, tenant.here);
    case TenantDifference::Kind::kOtherPreviousKey:
      return fmt::format(
          "the key of tenant {} ({}) is being changed, and only one of the two routers accepts the "
          "second key; add or remove previous-token-key on all routers before the next step",
          tenant.number, tenant.here);
    case TenantDifference::Kind::kOtherTokens:
      return fmt::format(
          "tenant {} ({}) accepts tokens at only one of the two routers; set tenants[].tokens to "
          "the same value on all routers",
          tenant.number, tenant.here);
    case TenantDifference::Kind::kOtherSeal:
      return fmt::format(
          "tenant {} ({}) has {} on that router and {} on this one; set the same value on all "
          "routers before the next step",
          tenant.number, tenant.here, text_of(tenant.sealing_there), text_of(tenant.sealing_here));
    case TenantDifference::Kind::kOtherTenant:
      break;
  }
  return fmt::format(
      "tenant {} is '{}' on that router and '{}' on this one, so the tenant's agents on that "
      "router are unreachable; use the same number and key for a tenant on all routers",
      tenant.number, tenant.there, tenant.here);
}

using SettingItem = Settings::Item;

// Either item may be null.
std::string text_of(const SettingItem* here, const SettingItem* there) {
  const SettingItem& item = here != nullptr ? *here : *there;
  const auto policy = [](const SettingItem* one) {
    return one == nullptr ? std::string("the default") : "'" + one->value() + "'";
  };
  const char* how = there == nullptr  ? "is missing on that router"
                    : here == nullptr ? "is missing on this router"
                                      : "is different on that router";
  const std::string tenant = item.tenant() == 0 ? "" : fmt::format(" for tenant {}", item.tenant());
  switch (item.kind()) {
    case SettingItem::POLICY:
      return fmt::format(
          "the policy of '{}'{} is {} on that router and {} on this one, so they choose members "
          "differently; use the same `capabilities:` or `sluice capability add` on all routers",
          item.name(), tenant, policy(there), policy(here));
    case SettingItem::BREAKER:
      return fmt::format(
          "the setting 'circuit-breaker' of '{}'{} is {} on that router and {} on this one, and "
          "each router ejects only its own replicas; use the same `capabilities:` on all routers",
          item.name(), tenant, policy(there), policy(here));
    case SettingItem::RULE:
      return fmt::format("the content rule '{}' of tenant {} {}; give all routers the same rules",
                         item.name(), item.tenant(), how);
    case SettingItem::ORDER:
      return fmt::format(
          "it has the content rules of tenant {} in another order, and only the first rule that "
          "matches is applied; give all routers the same rules",
          item.tenant());
    case SettingItem::ACCESS:
      return fmt::format(
          "the setting '{}' of tenant {} {}, so access depends on an agent's router; use the same "
          "value on all routers",
          item.name(), item.tenant(), how);
    case SettingItem::LIMIT:
      if (item.name().empty())
        return "further tenants differ; compare `sluice config show` of both";
      return fmt::format("the setting '{}' of tenant {} is {} on that router and {} on this one",
                         item.name(), item.tenant(), policy(there), policy(here));
    default:
      return "further content rules or policies differ; compare `sluice config show` of both";
  }
}

struct SettingDifferences {
  std::vector<std::string> faults;
  std::vector<std::string> limits;  // Routers of different sizes may have different limits.
  std::vector<std::string> breakers;
};

SettingDifferences differences_of(const Settings& here, const Settings& there) {
  using Key = std::tuple<int, std::uint32_t, std::string_view>;
  std::map<Key, std::pair<const SettingItem*, const SettingItem*>> items;
  for (const SettingItem& item : here.items())
    items[{item.kind(), item.tenant(), item.name()}].first = &item;
  for (const SettingItem& item : there.items()) {
    if (item.kind() != SettingItem::UNKNOWN && SettingItem::Kind_IsValid(item.kind()))
      items[{item.kind(), item.tenant(), item.name()}].second = &item;
  }
  SettingDifferences texts;
  bool rules_differ = false;  // then their order does, too
  for (const auto& [key, both] : items) {
    const auto [ours, theirs] = both;
    if (ours != nullptr && theirs != nullptr && ours->value() == theirs->value()) continue;
    if (std::get<0>(key) == SettingItem::ORDER && rules_differ) continue;
    rules_differ = rules_differ || std::get<0>(key) == SettingItem::RULE;
    if (std::get<0>(key) > SettingItem::REST && !there.has_tenants()) continue;
    auto& list = std::get<0>(key) == SettingItem::LIMIT     ? texts.limits
                 : std::get<0>(key) == SettingItem::BREAKER ? texts.breakers
                                                            : texts.faults;
    list.push_back(text_of(ours, theirs));
  }
  return texts;
}

std::string text_of(const Namesake& two) {
  if (two.is_own) {
    return fmt::format(
        "another router, at {}, has this router's name '{}', and the cluster listens to only one "
        "of the two; stop the copy, or give it another router.name",
        to_string(two.other), two.name);
  }
  if (two.known.is_unspecified()) {
    return fmt::format(
        "{0}: this router is down, and its copy at {1} is ignored. Stop the copy, or give it "
        "another router.name; or, if it is to take over: sluice node force-leave {0}",
        two.name, to_string(two.other));
  }
  if (two.known == two.other) {
    return fmt::format(
        "{}: two routers have this name and the address {}; stop the copy, or give it another "
        "router.name and other addresses",
        two.name, to_string(two.known));
  }
  return fmt::format(
      "{}: two routers have this name; the one at {} is used, and the one at {} is ignored. Stop "
      "the copy, or give it another router.name",
      two.name, to_string(two.known), to_string(two.other));
}

}  // namespace

std::string_view to_string(FindingKind kind) noexcept {
  constexpr std::string_view kNames[] = {"down",     "obstacle",    "incomplete",  "no_room",
                                         "behind",   "clock",       "tenants",     "two_places",
                                         "restless", "revocations", "double_name", "settings"};
  static_assert(std::size(kNames) == static_cast<std::size_t>(FindingKind::kCount));
  return kNames[static_cast<std::size_t>(kind)];
}

Audit::Audit(const FleetStatus& fleet) {
  // A router that is synchronising has findings about what it waits for.
  if (!fleet.out_of_service.empty() && fleet.out_of_service != "synchronising")
    add(FindingKind::kObstacle,
        "this router is out of service, because it is " + fleet.out_of_service);
  check_members(fleet);
  for (const FleetRouterStatus& status : fleet.routers) {
    check(status);
    check_tenants(status);
    check_flow_ports(status);
    check_settings(status, fleet.settings.get());
    check_revocations(status, fleet.revocations);
    if (status.lacks_passes && fleet.has_passes) {
      add(FindingKind::kTenants, status,
          "its release is too old to support passes, so agents with a pass cannot register there; "
          "upgrade it");
    }
  }
  check_agents(fleet);
}

// The asking router compares each router's tenants and settings with its own.
Findings Audit::for_other_router() const {
  Findings shared;
  for (const auto& [kind, router, text] : findings_) {
    if (kind == FindingKind::kTenants || kind == FindingKind::kSettings) continue;
    if (static_cast<std::size_t>(shared.items_size()) == 10 * kMostListed) break;
    Findings::Item& item = *shared.add_items();
    item.set_kind(std::string(to_string(kind)));
    item.set_router(router);
    item.set_text(text);
  }
  return shared;
}

std::vector<std::string> Audit::only_elsewhere(const std::map<std::string, Findings>& others,
                                               const std::string& own_name) const {
  std::set<std::pair<std::string, std::string>> known;  // kind and router
  for (const Finding& finding : findings_)
    known.emplace(to_string(finding.kind), finding.router);
  std::vector<std::string> texts;
  for (const auto& [reporter, reported] : others) {
    for (const Findings::Item& item : reported.items()) {
      const std::string& about = item.router() == own_name ? reporter : item.router();
      if (!known.contains({item.kind(), about}) && texts.size() < 10 * kMostListed)
        texts.push_back(fmt::format("{} reports: {}", reporter, item.text()));
    }
  }
  return texts;
}

void Audit::check(const FleetRouterStatus& status) {
  if (!status.router.up && status.agents > 0) {
    add(FindingKind::kDown, status,
        fmt::format("its control plane is not responding, so the list of its agents may be out of "
                    "date; if the router will not return: sluice node force-leave {}",
                    status.router.name));
  } else if (!status.router.up && !status.router.left) {
    add(FindingKind::kDown, status,
        fmt::format("it is dead: its control plane is not responding; start it, or if the router "
                    "will not return: sluice node force-leave {}",
                    status.router.name));
  }
  if (!status.obstacle.empty()) add(FindingKind::kObstacle, status, status.obstacle);
  // A router that is far behind compares its copy again and again, and check_lag() names the cause.
  if (status.connected && !status.complete && status.our_lag_ns <= kBehindNs) {
    add(FindingKind::kIncomplete, status, "it has not sent all its agents yet");
  }
  if (status.missing > 0) {
    add(FindingKind::kNoRoom, status,
        fmt::format("this router has no capacity for {} of its agents", status.missing));
  }
  check_lag(status);
  if (std::abs(status.clock_ahead_ns) > kClockNs) {
    add(FindingKind::kClock, status,
        fmt::format("its clock is {:.1f} s {} this router's; synchronise both clocks (NTP)",
                    static_cast<double>(std::abs(status.clock_ahead_ns)) * 1e-9,
                    status.clock_ahead_ns > 0 ? "ahead of" : "behind"));
  }
}

// A router that is slow itself also gets late replies, which must not be blamed on the other
// router.
void Audit::check_lag(const FleetRouterStatus& status) {
  if (!status.router.up) return;
  if (status.our_lag_ns > kBehindNs) {
    add(FindingKind::kBehind, status,
        fmt::format("this router has been receiving its changes late for {} s; this router or the "
                    "connection from {} is too slow",
                    status.our_lag_ns / kNsPerSecond, status.router.name));
  }
  if (status.behind_ns <= kBehindNs || (status.behind == 0 && status.our_lag_ns > kBehindNs))
    return;
  const std::uint64_t seconds = status.behind_ns / kNsPerSecond;
  add(FindingKind::kBehind, status,
      (status.behind == 0 ? fmt::format("it has been responding late for {} s", seconds)
                          : fmt::format("it has been behind for {} s, by {} batches of changes",
                                        seconds, status.behind)) +
          "; the router or the connection to it is too slow");
}

void Audit::check_revocations(const FleetRouterStatus& status, std::uint64_t in_force) {
  if (in_force == 0 || !status.connected) return;
  if (status.ignores_revocations) {
    add(FindingKind::kRevocations, status,
        "its release does not support revocations, so revoked tokens still work there, and through "
        "it in the whole cluster; upgrade that router, or change the tenant's key");
  } else if (!status.revocations_error.empty()) {
    add(FindingKind::kRevocations, status,
        "it cannot confirm the revocations: " + status.revocations_error);
  }
}

void Audit::check_tenants(const FleetRouterStatus& status) {
  for (const TenantDifference& tenant : status.tenants) {
    if (tenant.kind == TenantDifference::Kind::kSwappedKeys) {
      notes_.push_back(status.router.name + ": " + text_of(tenant));
    } else if (tenant.kind == TenantDifference::Kind::kOtherSeal && status.lacks_seal) {
      const std::string text = fmt::format(
          "its release is too old to seal (encrypt) calls, and tenant {} ({}) has {} on this "
          "router; upgrade it",
          tenant.number, tenant.here, text_of(tenant.sealing_here));
      // Until sealing is required, its agents call and are called in clear.
      if (tenant.sealing_here.seal == Seal::kRequired) {
        add(FindingKind::kTenants, status, text);
      } else {
        notes_.push_back(status.router.name + ": " + text);
      }
    } else {
      add(FindingKind::kTenants, status, text_of(tenant));
    }
  }
  if (status.more_tenants > 0) {
    add(FindingKind::kTenants, status, fmt::format("{} more tenants differ", status.more_tenants));
  }
}

// This is only a note, because all messages still arrive.
void Audit::check_flow_ports(const FleetRouterStatus& status) {
  if (!status.blocks_flow_ports) return;
  notes_.push_back(
      fmt::format("{}: flow ports are blocked, so all messages to it use one path and one receive "
                  "queue; allow UDP from source ports {} to {} to its message port",
                  status.router.name, kFirstFlowPort, kFirstFlowPort + kFlowPorts - 1));
}

// Releases differ during every upgrade, and work together.
void Audit::check_settings(const FleetRouterStatus& status, const Settings* own) {
  if (own == nullptr) return;
  const std::string& name = status.router.name;
  if (status.hides_settings) {
    notes_.push_back(
        fmt::format("{}: it runs an older version than this router ({}), which does not report its "
                    "rules and policies, so they are not compared; upgrade it",
                    name, own->release()));
  }
  if (status.settings == nullptr) return;
  if (status.settings->release() != own->release()) {
    notes_.push_back(fmt::format("{}: it runs version {}, and this router {}; finish the upgrade",
                                 name, status.settings->release(), own->release()));
  }
  if (status.settings->sum() == own->sum()) return;
  const auto note = [&](const std::vector<std::string>& all, std::string_view what) {
    for (std::size_t i = 0; i < std::min(all.size(), kMostListed); ++i)
      notes_.push_back(name + ": " + all[i]);
    if (all.size() > kMostListed)
      notes_.push_back(fmt::format("{}: {} more {} differ", name, all.size() - kMostListed, what));
  };
  const auto [texts, limits, breakers] = differences_of(*own, *status.settings);
  note(limits, "limits");
  note(breakers, "circuit breakers");
  for (std::size_t i = 0; i < std::min(texts.size(), kMostListed); ++i)
    add(FindingKind::kSettings, status, texts[i]);
  if (texts.size() > kMostListed) {
    add(FindingKind::kSettings, status,
        fmt::format("{} more rules and policies differ", texts.size() - kMostListed));
  }
}

void Audit::check_members(const FleetStatus& fleet) {
  for (const Namesake& two : fleet.namesakes)
    findings_.push_back({FindingKind::kDoubleName, two.name, text_of(two)});
  for (std::size_t i = 0; i < std::min(fleet.lost.size(), kMostListed); ++i) {
    findings_.push_back(
        {FindingKind::kDown, fleet.lost[i],
         fmt::format("{0}: it was a member before this router started, and has not answered "
                     "since; start it, or if it will not return: sluice node force-leave {0}",
                     fleet.lost[i])});
  }
  if (fleet.lost.size() > kMostListed) {
    add(FindingKind::kDown,
        fmt::format("{} more members have not answered", fleet.lost.size() - kMostListed));
  }
}

void Audit::check_agents(const FleetStatus& fleet) {
  std::size_t more = 0;
  for (const ContestedAgent& agent : fleet.contested) {
    if (agent.for_ns <= kTwoPlacesNs) continue;
    if (++more > kMostListed) continue;
    add(FindingKind::kTwoPlaces,
        fmt::format("agent {} is registered both at this router and at {}, which does not report "
                    "whose registration is the latest; see that router's log",
                    name_of(agent.id, agent.name), agent.router));
  }
  if (more > kMostListed) {
    add(FindingKind::kTwoPlaces,
        fmt::format("{} more agents are registered at two routers", more - kMostListed));
  }
  const std::size_t listed = std::min(fleet.restless.size(), kMostListed);
  for (std::size_t i = 0; i < listed; ++i) {
    const RestlessStatus& status = fleet.restless[i];
    const Move& last = status.agent.last;
    add(FindingKind::kRestless,
        fmt::format("agent {} (tenant {}) keeps moving, {} times so far, between this router ({}) "
                    "and {} ({}): two programs are using its token; stop one of them",
                    name_of(last.id, status.name), last.tenant, status.agent.moves,
                    to_string(last.here), status.router,
                    last.there.port == 0 ? "unknown endpoint" : to_string(last.there)));
  }
  if (listed < fleet.restless.size()) {
    add(FindingKind::kRestless,
        fmt::format("{} more agents keep moving between routers", fleet.restless.size() - listed));
  }
}

}  // namespace sluice::replication
