#include "config/load/check_seal.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "config/seal.hpp"
#include "sluice/base/names.hpp"

namespace sluice::config {
namespace {

class SealChecks {
 public:
  SealChecks(const Node& document, Config& config, Seal at_least, Report& report)
      : document_(document), config_(config), at_least_(at_least), report_(report) {
    for (Tenant& tenant : config.tenants)
      tenants_.emplace(tenant.id, &tenant);
  }

  void run(const std::vector<RuleSource>& sources) {
    find_static_agents(sources);
    for (const RuleSource& source : sources)
      for (const ContentRule& rule : source.rules)
        make_readable_for(rule);
    for (std::size_t i = 0; i < config_.tenants.size(); ++i) {
      if (seal_of(config_.tenants[i]) == Seal::kRequired) check_required(i);
      check_allowed(i);
    }
    for (const RuleSource& source : sources)
      for (std::size_t rule = 0; rule < source.rules.size(); ++rule)
        check_rule(source, rule);
  }

 private:
  struct StaticAgents {
    std::uint64_t count = 0;
    std::string first;
  };

  static bool has_key(const Tenant& tenant) {
    return !tenant.token_key.empty() || !tenant.token_key_file.empty() ||
           !tenant.previous_token_key.empty() || !tenant.previous_token_key_file.empty();
  }
  static Id id_of(const std::string& agent) { return parse_id(agent).value_or(id_of_name(agent)); }

  Seal seal_of(const Tenant& tenant) const { return std::max(tenant.seal, at_least_); }
  // Without a key there are no passes.
  bool seals(const Tenant& tenant) const {
    return seal_of(tenant) != Seal::kOff && has_key(tenant);
  }
  Tenant* find(std::uint16_t id) const {
    const auto known = tenants_.find(id);
    return known == tenants_.end() ? nullptr : known->second;
  }
  std::string with_seal(const Tenant& tenant) const {
    return fmt::format("with 'seal: {}' of tenant {}", to_string(seal_of(tenant)), tenant.name);
  }
  void warn(const Steps& where, std::string message) {
    report_.warn(mark_of(document_, where), text_of(where), std::move(message));
  }

  // Reads the agents file again only if that can matter, because it may have millions.
  void find_static_agents(const std::vector<RuleSource>& sources) {
    std::set<Id> named;
    for (const RuleSource& source : sources) {
      for (const ContentRule& rule : source.rules) {
        if (const Tenant* tenant = find(rule.tenant); tenant == nullptr || !seals(*tenant))
          continue;
        for (const auto* agents : {&rule.from, &rule.to})
          for (const std::string& agent : *agents)
            named.insert(id_of(agent));
      }
    }
    const auto is_required = [&](const Tenant& one) { return seal_of(one) == Seal::kRequired; };
    if (named.empty() && std::ranges::none_of(config_.tenants, is_required)) return;
    const auto take = [&](const StaticAgent& agent) {
      if (named.contains(agent.id)) static_in_rules_.insert(agent.id);
      StaticAgents& agents = static_of_[agent.tenant];
      if (agents.count++ == 0)
        agents.first = agent.name.empty() ? sluice::to_string(agent.id) : agent.name;
      return true;
    };
    std::ranges::for_each(config_.agents, take);
    config_.file_agents.for_each(take);
  }

  void check_required(std::size_t i) {
    const Tenant& tenant = config_.tenants[i];
    const Steps where{"tenants", i, "seal"};
    const auto wrong = [&](std::string message) {
      report_.add(mark_of(document_, where), text_of(where), std::move(message));
    };
    if (!has_key(tenant)) {
      wrong(fmt::format("{}, its agents need passes, but it has no key; set token-key-file",
                        with_seal(tenant)));
    }
    if (const StaticAgents& agents = static_of_[tenant.id]; agents.count != 0) {
      wrong(fmt::format(
          "{}, the static agent {}{} cannot be called; give static agents a tenant of their own, "
          "or set 'seal: offered'",
          with_seal(tenant), agents.first,
          agents.count == 1 ? "" : fmt::format(" and {} more", agents.count - 1)));
    }
    if (tenant.dead_letters != 0) {
      warn({"tenants", i, "dead-letters"},
           fmt::format("{}, no payload is kept as a dead letter, because a message is sent only "
                       "once its receiver has answered; remove this key",
                       with_seal(tenant)));
    }
  }

  void check_allowed(std::size_t i) {
    const Tenant& tenant = config_.tenants[i];
    for (std::size_t a = 0; a < tenant.allow.size(); ++a) {
      const Tenant* other = find(tenant.allow[a].tenant);
      if (other == nullptr) continue;
      const bool is_stricter = seal_of(tenant) == Seal::kRequired;
      const Tenant& strict = is_stricter ? tenant : *other;
      const Tenant& lax = is_stricter ? *other : tenant;
      if (seal_of(strict) != Seal::kRequired || seal_of(lax) != Seal::kOff) continue;
      warn({"tenants", i, "allow", a},
           fmt::format("{}, its agents and those of tenant {} cannot call each other; set 'seal: "
                       "offered' for tenant {}",
                       with_seal(strict), lax.name, lax.name));
    }
  }

  // Static agents never seal, nor does anybody towards them.
  bool is_about_static_agents(const ContentRule& rule) const {
    const auto all_static = [&](const std::vector<std::string>& agents) {
      return !agents.empty() && std::ranges::all_of(agents, [&](const std::string& agent) {
        return static_in_rules_.contains(id_of(agent));
      });
    };
    return all_static(rule.from) || all_static(rule.to);
  }

  static bool reads_payloads(const ContentRule& rule) {
    return !rule.match.empty() || !rule.literal.empty();
  }

  // `offered` does not promise encryption, so a rule takes precedence there.
  void make_readable_for(const ContentRule& rule) {
    Tenant* tenant = find(rule.tenant);
    if (tenant == nullptr || !seals(*tenant) || seal_of(*tenant) != Seal::kOffered) return;
    if (tenant->has_readable_payloads() || !reads_payloads(rule) || is_about_static_agents(rule))
      return;
    tenant->readable_for_rules = true;
    report_.warn({}, "rules",
                 fmt::format("the rule {0} reads payloads, so all payloads of tenant {1} are "
                             "authenticated but not encrypted; remove the rule, or confirm this by "
                             "setting tenants.{1}.seal-readable to true",
                             cited(rule.name), tenant->name));
  }

  // A channel is readable only if the tenants of both ends say so.
  const Tenant* unreadable_partner(const Tenant& tenant) const {
    for (const Allowed& allowed : tenant.allow) {
      const Tenant* other = find(allowed.tenant);
      if (other != nullptr && seals(*other) && !other->has_readable_payloads()) return other;
    }
    return nullptr;
  }

  void check_rule(const RuleSource& source, std::size_t index) {
    const ContentRule& rule = source.rules[index];
    const Tenant* tenant = find(rule.tenant);
    if (tenant == nullptr || !seals(*tenant) || is_about_static_agents(rule)) return;
    const std::string about = fmt::format("{}, the rule {}", with_seal(*tenant), cited(rule.name));
    const bool has_pattern = reads_payloads(rule);
    if (rule.action == RuleAction::kSteer || rule.action == RuleAction::kMirror) {
      report_rule(report_, source, index, "action",
                  fmt::format("{} cannot {} sealed calls, which only their receiver can decrypt; "
                              "remove it, or set tenants.{}.seal to off",
                              about, to_string(rule.action), tenant->name));
    } else if (has_pattern && !tenant->has_readable_payloads()) {
      report_rule(
          report_, source, index, rule.match.empty() ? "literal" : "match",
          fmt::format("{} cannot read payloads, which are encrypted; set tenants.{}.seal-readable "
                      "to true, so that payloads are authenticated but not encrypted",
                      about, tenant->name));
    } else if (const Tenant* other = has_pattern ? unreadable_partner(*tenant) : nullptr) {
      report_.warn({}, "rules",
                   fmt::format("{} cannot read calls to tenant {}; set tenants.{}.seal-readable to "
                               "true",
                               about, other->name, other->name));
    } else if (rule.unreadable && !tenant->has_readable_payloads() &&
               rule.action != RuleAction::kCount) {
      report_.warn({}, std::string(),
                   fmt::format("{} applies its action '{}' to sealed calls, too, because they are "
                               "encrypted; remove it, or set tenants.{}.seal-readable to true",
                               about, to_string(rule.action), tenant->name));
    }
  }

  const Node& document_;
  const Config& config_;
  Seal at_least_;
  Report& report_;
  std::map<std::uint16_t, Tenant*> tenants_;
  std::map<std::uint16_t, StaticAgents> static_of_;  // by tenant
  std::set<Id> static_in_rules_;
};

}  // namespace

void check_seal(const Node& document, const std::vector<RuleSource>& sources, Config& config,
                Seal at_least, Report& report) {
  SealChecks(document, config, at_least, report).run(sources);
}

}  // namespace sluice::config
