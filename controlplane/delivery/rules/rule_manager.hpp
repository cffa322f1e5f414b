// Sends the configured content rules to the dataplane, again on each connection, and collects their
// counters. The dataplane receives the rules as text and compiles them itself, and reports for
// each tenant what applies to its messages in the meantime. Control thread only.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "config/config.hpp"
#include "controlplane/delivery/rules/agent_patterns.hpp"
#include "controlplane/delivery/rules/rule_counts.hpp"
#include "controlplane/delivery/rules/tenant_states.hpp"
#include "controlplane/routing/link/link.hpp"
#include "controlplane/routing/tables/programmer.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/link/rule_text.hpp"

namespace sluice::controlplane {

enum class RulesState : std::uint8_t {
  kNone = 0,       // there are no rules
  kWaiting = 1,    // for a dataplane
  kCompiling = 2,  // in the dataplane
  kInUse = 3,
  kRefused = 4,       // the dataplane could not compile some tenant's rules, and tries again
  kNotSupported = 5,  // the dataplane is of an older release
};
constexpr std::string_view to_string(RulesState state) noexcept {
  constexpr std::string_view kNames[] = {"none",   "waiting", "compiling",
                                         "in use", "refused", "not supported"};
  return kNames[static_cast<std::size_t>(state)];
}

// The part of the link that the manager uses.
class RuleLink {
 public:
  virtual ~RuleLink() = default;
  virtual LinkState state() const = 0;
  virtual std::uint32_t features() const = 0;
  virtual std::uint64_t instance() const = 0;  // different for each start of the dataplane
  virtual Status offer(const link::ObjectId& set, int text) = 0;
};

class RuleManager {
 public:
  RuleManager(const AgentTable& agents, RouterSettings& settings, RuleLink& link)
      : patterns_(agents), settings_(settings), link_(link) {}

  // Sets the function for the log, which receives lines of key=value pairs.
  void on_log(std::function<void(const std::string&, bool warn)> log) { log_ = std::move(log); }
  AgentPatterns& patterns() noexcept { return patterns_; }  // must observe the registry

  // Calls `changed` with the name patterns in the rules' `to`, now and whenever they may have
  // changed. Other routers must be asked for these. `from` concerns only this router's agents.
  void on_destinations(std::function<void(const std::set<std::string>&)> changed);
  // Also tracks the agents that match these patterns, for the rules of other routers.
  void watch(std::set<std::string> patterns);

  void set(const config::Config& config);  // at the start and after each reload
  void on_state(LinkState state);
  void on_event(const link::Event& event);
  void tick(std::uint64_t now_ns);

  struct Rule {
    std::string name;
    std::uint16_t tenant;
    config::RuleAction action;
    std::string pattern;
    RuleTotals matched;
  };
  std::vector<Rule> rules() const;                                              // in their order
  const std::map<std::uint16_t, RuleCounter>& scans() const { return scans_; }  // by tenant
  // The messages whose payload was compressed or encrypted; nullopt: the dataplane is too old to
  // count them.
  std::optional<std::uint64_t> unread(std::uint16_t tenant) const;
  RulesState state() const noexcept {
    return patterns_.is_searching() ? RulesState::kCompiling : state_;
  }
  // The tenants whose configured rules the connected dataplane does not use.
  std::vector<PendingTenant> pending_tenants() const;

 private:
  // The names of the rules of a set, by position.
  struct KnownSet {
    std::uint64_t set;
    std::vector<std::string> names;
  };

  struct NamePatterns {
    std::set<std::string> all;
    std::set<std::string> destinations;
  };

  void track_patterns();
  void retire_patterns();
  void make_text();
  void remember_set(const link::RuleText& text);
  void end_set(std::uint64_t set);
  void end_counts();
  void commit_set();
  void use_set();
  void take_state(const link::TenantRuleState& state);
  std::string failure_of(const link::TenantRuleState& state) const;
  void count(const link::RuleCounts& counts);
  void offer();
  void enter(RulesState state);
  void log(const std::string& line, bool warn = false) const {
    if (log_) log_(line, warn);
  }

  AgentPatterns patterns_;
  RouterSettings& settings_;
  RuleLink& link_;
  std::function<void(const std::string&, bool)> log_;
  config::Config config_;  // only the rules and their limit
  NamePatterns needed_;    // by the configured rules, and by earlier ones that may still be in use
  std::set<std::string> watched_;
  std::function<void(const std::set<std::string>&)> on_destinations_;
  bool has_name_table_ = false;  // the dataplane has link::kNameMatches
  link::ObjectId set_{};
  // The set that the dataplane uses; zeros: none. Unknown until this process has sent it one.
  std::optional<link::ObjectId> in_use_;
  std::deque<KnownSet> sets_;  // the latest ones, which may still count
  UniqueFd text_;
  RulesState state_ = RulesState::kNone;
  std::uint64_t dataplane_ = 0;  // instance
  std::uint64_t offered_ns_ = 0;
  std::uint64_t compile_ns_ = 0;  // how long the dataplane took last time
  std::uint64_t pause_ns_ = 0;    // until refused rules are offered again
  // As reported for the last offer. Empty with an older dataplane, which compiles all or nothing.
  std::map<std::uint16_t, link::TenantRuleState> tenant_states_;
  std::map<std::string, RuleCounter> matches_;  // by name of the rule
  std::map<std::uint16_t, RuleCounter> scans_;
  std::map<std::uint16_t, RuleCounter> unread_;
};

}  // namespace sluice::controlplane
