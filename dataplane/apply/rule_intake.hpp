// Receives content rules from the control plane, and decides for each tenant what applies to its
// messages. A tenant's rules come into use when they are compiled and their set is committed; until
// then, its previous rules stay. After a start of the dataplane there are no previous rules, so a
// tenant with a drop rule has its messages rejected, however long the compilation fails. Part of
// the applier; manager thread only.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "dataplane/apply/event_sender.hpp"
#include "dataplane/apply/rule_compiler.hpp"
#include "dataplane/apply/rule_publisher.hpp"
#include "dataplane/rules/name_matches.hpp"
#include "dataplane/table/tables.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/link/status.hpp"
#include "sluice/link/tenant_rules.hpp"

namespace sluice::dataplane {

class RuleIntake {
 public:
  using Refusal = std::optional<link::RefusedReason>;

  RuleIntake(Tables& tables, const link::StatusRegion& status, EventSender& events,
             RuleCompiler::Compile compile = RuleCompiler::run_program);

  // Reports a link::TenantRuleState for each tenant. Answers with kObjectRefused when all tenants
  // have had an attempt and one has failed, and with kObjectLoaded when all are compiled.
  void offer(const link::ObjectId& id, UniqueFd file);
  Refusal commit(const link::ObjectId& id);
  void drop();  // the control plane has no rules
  Refusal set_match(const link::NameMatch& match, std::uint8_t sync_id);
  void turn(std::uint64_t now_ns);
  // If the control plane has not offered rules in this sync, removes the old ones after a while.
  // Only an older control plane needs this: the present one removes rules explicitly.
  void sweep(std::uint8_t sync_id);
  // Call when the connection ends. The rules in use stay, and compilations continue.
  void forget();
  // During a replacement, the old dataplane applies its rules until this one is complete.
  void stand_by(bool on) noexcept { stands_by_ = on; }
  // Whether every tenant has the rules that were offered last.
  bool is_complete() const;
  // Whether this connection has offered unreadable rules to a dataplane that has none yet. Its sync
  // must not end, because the dataplane does not know which tenants to reject.
  bool has_lost_first_offer() const noexcept { return is_starting_ && has_offer_; }

 private:
  struct Tenant {
    link::TenantRuleText offered;             // no text: the offered set has no rules for it
    std::shared_ptr<const RuleSet> compiled;  // from `offered`
    std::optional<RuleCompiler::Failure> failure;
    std::shared_ptr<TenantVersion> in_use;
    bool is_starting = false;  // it has waited for its rules since the dataplane started
    link::TenantRuleState reported;

    bool has_rules() const noexcept { return !offered.text.empty(); }
    bool is_rejected() const noexcept { return is_starting && offered.has_drop_rule; }
  };
  enum class Answer : std::uint8_t { kNone, kRefused, kLoaded };

  void take_offer(link::RulesByTenant texts);
  void take_outcome(RuleCompiler::Outcome outcome);
  void update(std::uint64_t now_ns);
  void adopt_compiled();
  bool uses_offered(const Tenant& tenant) const;
  link::TenantRuleState state_of(std::uint16_t id, const Tenant& tenant) const;
  bool report_states();
  void answer(std::uint64_t now_ns);
  void refuse(const link::ObjectId& id, link::ObjectRefusal reason);
  void tidy_names();

  Tables& tables_;
  const link::StatusRegion& status_;
  EventSender& events_;
  NameMatches names_;
  std::deque<std::pair<Readers::Token, NameMatches::Retired>> retired_names_;
  std::uint8_t names_sweep_ = 0;  // the sync id of a sweep that is still due; 0: none
  RulePublisher publisher_;
  RuleCompiler compiler_;
  std::map<std::uint16_t, Tenant> tenants_;
  link::ObjectId offered_{};  // zeros: none
  link::ObjectId committed_{};
  std::uint64_t offered_ns_ = 0;
  Answer answer_ = Answer::kNone;  // the last one for offered_
  bool is_starting_ = true;        // no control plane has said yet whether there are rules
  bool has_offer_ = false;         // from the connected control plane
  bool is_unreadable_ = false;     // the last offer could not be read
  bool stands_by_ = false;
  std::optional<std::uint64_t> update_at_ns_;  // when to publish and report changes
  std::optional<std::uint64_t> drop_at_ns_;
};

}  // namespace sluice::dataplane
