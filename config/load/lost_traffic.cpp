#include "config/load/lost_traffic.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <bitset>
#include <map>
#include <unordered_map>

#include "config/load/reachable.hpp"
#include "config/load/rule_lines.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/text.hpp"
#include "sluice/wire/link_local.hpp"

namespace sluice::config {
namespace lost_traffic {
namespace {

using Warnings = std::vector<TrafficWarning>;

// ---- subnets -----------------------------------------------------------------------------------

// A single address takes no hosts from a subnet, and every link has its own link-local subnet.
bool is_shared_subnet(const Prefix& prefix) {
  return prefix.length < (prefix.address.is_v4() ? 32 : 128) && !is_ipv6_link_local(prefix.address);
}

bool lies_within(const Prefix& inner, const Prefix& outer) {
  return is_shared_subnet(inner) && is_shared_subnet(outer) && inner.length >= outer.length &&
         is_in_subnet(outer, inner.address);
}

// The kernel has one routing table for all ports and VLANs, in which the longest prefix wins.
void find_overlaps(const Config& config, std::size_t i, std::size_t a, Warnings& found) {
  const Port& port = config.ports[i];
  const Prefix& own = port.addresses[a];
  for (std::size_t j = 0; j < config.ports.size(); ++j) {
    const Port& other = config.ports[j];
    for (const Prefix& outer : other.addresses) {
      const bool is_same = own.length == outer.length;
      if (j == i || (is_same && j > i) || !lies_within(own, outer)) continue;
      found.push_back(
          {{"ports", i, "addresses", a},
           fmt::format("the subnet of {} on port {} overlaps with that of {} on port {}, so {}; "
                       "give each port its own subnet",
                       to_string(own), port.name, to_string(outer), other.name,
                       is_same ? "hosts are reached through only one of these ports"
                               : fmt::format("hosts on {} are unreachable in the smaller subnet",
                                             other.name))});
      break;
    }
  }
}

void find_diverted_subnet(const Config& config, std::size_t i, Warnings& found) {
  const StaticRoute& route = config.routes[i];
  for (const Port& port : config.ports) {
    const auto is_on_port = [&](const IpAddress& hop) { return has_in_subnet(port, hop); };
    if (route.port.empty() ? std::ranges::any_of(route.via, is_on_port) : route.port == port.name)
      continue;
    for (const Prefix& own : port.addresses) {
      if (route.to.length == own.length || !lies_within(route.to, own)) continue;
      found.push_back({{"routes", i, "to"},
                       fmt::format("the route to {0} overlaps with the subnet of {1} on port {2}, "
                                   "so hosts on {2} are unreachable in that range",
                                   to_string(route.to), to_string(own), port.name)});
      return;
    }
  }
}

// ---- allow -------------------------------------------------------------------------------------

void find_one_way_entries(const Config& config, Warnings& found) {
  std::map<std::uint16_t, const Tenant*> tenants;
  for (const Tenant& tenant : config.tenants)
    tenants.emplace(tenant.id, &tenant);
  for (std::size_t i = 0; i < config.tenants.size() && found.size() < kMaxDiagnostics; ++i) {
    const Tenant& caller = config.tenants[i];
    for (std::size_t a = 0; a < caller.allow.size(); ++a) {
      const auto known = tenants.find(caller.allow[a].tenant);
      const auto first = std::ranges::find(caller.allow, caller.allow[a].tenant, &Allowed::tenant);
      if (known == tenants.end() || &*first != &caller.allow[a]) continue;
      const Tenant& callee = *known->second;
      if (std::ranges::count(callee.allow, caller.id, &Allowed::tenant) != 0) continue;
      found.push_back(
          {{"tenants", i, "allow", a},
           fmt::format("calls from tenant {0} to tenant {1} time out, because {1} has no allow "
                       "entry for the replies; run sluice config add tenants.{1}.allow '{{tenant: "
                       "{2}, capabilities: []}}'",
                       caller.name, callee.name, caller.id)});
    }
  }
}

// ---- rules -------------------------------------------------------------------------------------

using RuleSet = std::bitset<link::kMaxRulesPerTenant>;  // by position among a tenant's rules

// Finds the rules whose `from` or `to` covers a list, without comparing each pair of rules.
class AgentCover {
 public:
  void add(std::size_t rule, const std::vector<std::string>& agents) {
    if (agents.empty()) for_all_.set(rule);
    for (const std::string& agent : agents)
      by_entry_[key_of(agent)].set(rule);
  }

  RuleSet covering(const std::vector<std::string>& agents) const {
    RuleSet rules;
    if (!agents.empty()) rules.set();
    for (auto agent = agents.begin(); agent != agents.end() && rules.any(); ++agent)
      rules &= covering_one(*agent);
    return rules | for_all_;
  }

 private:
  // An agent can be given by its name or by its id.
  static std::string key_of(const std::string& agent) {
    if (agent.starts_with('@') || agent.contains('*')) return agent;
    return sluice::to_string(parse_id(agent).value_or(id_of_name(agent)));
  }

  RuleSet listing(const std::string& key) const {
    const auto found = by_entry_.find(key);
    return found != by_entry_.end() ? found->second : RuleSet();
  }

  RuleSet covering_one(const std::string& agent) const {
    constexpr unsigned kParts = 4;
    RuleSet rules = listing(key_of(agent));
    if (agent.starts_with('@') || !agent.contains('/')) return rules;
    for (unsigned wildcards = 1; wildcards < 1U << kParts; ++wildcards) {
      std::string pattern;
      std::string_view rest = agent;
      for (unsigned part = 0; part < kParts; ++part) {
        const std::string_view word = cut(rest, '/');
        pattern.append(part == 0 ? "" : "/").append((wildcards >> part & 1) != 0 ? "*" : word);
      }
      rules |= listing(pattern);
    }
    return rules;
  }

  RuleSet for_all_;
  std::unordered_map<std::string, RuleSet> by_entry_;
};

struct ComparedRule {
  const ContentRule* rule = nullptr;
  std::string_view text;  // that a payload must contain; empty if the pattern is more complex
};

ComparedRule compared(const ContentRule& rule) {
  if (!rule.literal.empty()) return {&rule, rule.literal};
  const bool is_plain = rule.match.find_first_of("\\^$.|?*+()[]{}") == std::string::npos;
  return {&rule, is_plain ? std::string_view(rule.match) : std::string_view()};
}

bool covers_payloads(const ComparedRule& earlier, const ComparedRule& later) {
  const ContentRule& first = *earlier.rule;
  const ContentRule& second = *later.rule;
  if (first.match.empty() && first.literal.empty()) return !first.unreadable || second.unreadable;
  if (first.bytes < second.bytes) return false;
  if (!earlier.text.empty()) return later.text.contains(earlier.text);
  // `$`, \b and \z can match at the end of the scanned bytes.
  return first.match == second.match &&
         (first.bytes == second.bytes || first.match.find_first_of("$\\") == std::string::npos);
}

struct TenantRules {
  std::vector<ComparedRule> rules;
  AgentCover from;
  AgentCover to;

  // Appends a rule, and returns the first earlier rule that hides it.
  const ContentRule* append(const ContentRule& rule) {
    const std::size_t position = rules.size();
    if (position == link::kMaxRulesPerTenant) return nullptr;
    const RuleSet candidates = from.covering(rule.from) & to.covering(rule.to);
    rules.push_back(compared(rule));
    from.add(position, rule.from);
    to.add(position, rule.to);
    for (std::size_t i = 0, end = candidates.any() ? position : 0; i < end; ++i)
      if (candidates[i] && covers_payloads(rules[i], rules.back())) return rules[i].rule;
    return nullptr;
  }
};

}  // namespace
}  // namespace lost_traffic

std::vector<TrafficWarning> unreachable_agents(const Config& config) {
  std::vector<TrafficWarning> found;
  for (std::size_t i = 0; i < config.ports.size(); ++i) {
    for (std::size_t a = 0; a < config.ports[i].addresses.size(); ++a)
      lost_traffic::find_overlaps(config, i, a, found);
  }
  for (std::size_t i = 0; i < config.routes.size(); ++i)
    lost_traffic::find_diverted_subnet(config, i, found);
  lost_traffic::find_one_way_entries(config, found);
  return found;
}

std::vector<TrafficWarning> hidden_rules(const Config& config) {
  std::vector<TrafficWarning> found;
  std::map<std::uint16_t, lost_traffic::TenantRules> tenants;
  for (std::size_t i = 0; const ContentRule* const rule = rule_at(config, i); ++i) {
    const ContentRule* const earlier = tenants[rule->tenant].append(*rule);
    if (earlier == nullptr) continue;
    found.push_back(
        {{"rules"},
         fmt::format("'{}' never applies, because the earlier rule '{}' matches all of its "
                     "messages; {}",
                     rule->name, earlier->name,
                     i < config.rules.size()
                         ? fmt::format("run sluice config move rules.{} --before {}", rule->name,
                                       earlier->name)
                         : "it is in the rules file, and must come before that rule")});
  }
  return found;
}

}  // namespace sluice::config
