// Receives content rules from the control plane: lets sluice-rules compile their text, puts them
// into use for the workers, and reports how often they match. After a start of the dataplane, the
// messages of tenants with a drop rule are refused until their rules are compiled. Part of the
// applier; manager thread only, except for load().
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <utility>
#include <vector>

#include "dataplane/apply/event_sender.hpp"
#include "dataplane/apply/object_intake.hpp"
#include "dataplane/pipeline/active_rules.hpp"
#include "dataplane/rules/name_matches.hpp"
#include "dataplane/table/tables.hpp"
#include "sluice/base/rate_limit.hpp"
#include "sluice/link/status.hpp"

namespace sluice::dataplane {

class RuleIntake final : public ObjectKeeper {
 public:
  using Refusal = ObjectIntake::Refusal;

  RuleIntake(Tables& tables, const link::StatusRegion& status, EventSender& events);
  ~RuleIntake() override;

  ObjectIntake& objects() noexcept { return objects_; }
  void offer(const link::ObjectId& id, UniqueFd text);
  Refusal set_match(const link::NameMatch& match, std::uint8_t sync_id);
  // Processes compiled rules, and reports the counters once a second.
  void turn();
  // If the control plane has neither offered nor committed rules in this sync, removes the old ones
  // after a while. Only an older control plane needs this: the present one removes rules
  // explicitly.
  void sweep(std::uint8_t sync_id);
  // Call when the connection ends. The rules in force stay, and the first ones after a start of the
  // dataplane are still compiled, because messages are refused until then.
  void forget();
  // The control plane has rules, but none are in force, because they were refused.
  bool failed() const noexcept { return !in_force_ && counters_.refused != 0; }

  // Functions of ObjectKeeper.
  link::ObjectKind kind() const noexcept override { return link::ObjectKind::kRules; }
  std::string_view name() const noexcept override { return "rules"; }
  LoadResult load(int file, const link::ObjectId& expected,
                  const std::atomic<bool>& cancel) const override;
  std::shared_ptr<LoadedObject> in_force() const override { return in_force_; }
  Refusal put_in_force(std::shared_ptr<LoadedObject> next, std::uint8_t sync_id) override;
  void release(std::shared_ptr<LoadedObject> object) override;
  std::string facts(const LoadedObject& object) const override;

 private:
  struct Rules final : LoadedObject {
    Rules(const link::ObjectId& set, std::unique_ptr<const RuleSet> rules)
        : number(set), active(std::move(rules)), reported(3 * active.set().rules().size()) {}
    const link::ObjectId& id() const noexcept override { return number; }
    std::uint64_t memory_bytes() const noexcept override { return active.set().memory_bytes(); }

    link::ObjectId number;
    ActiveRules active;
    std::vector<std::uint64_t> reported;  // messages: by rule, then scanned and unread by tenant
  };

  bool refuses_all() const noexcept { return in_force_ && in_force_->active.set().refuses_all(); }
  void refuse_until_loaded(int text);
  void report(Rules& rules);
  void tidy_names();

  Tables& tables_;
  const link::StatusRegion& status_;
  EventSender& events_;
  NameMatches names_;
  std::deque<std::pair<Readers::Token, NameMatches::Retired>> retired_names_;
  std::uint8_t names_sweep_ = 0;  // the sync id of a sweep that is still due; 0: none
  std::shared_ptr<Rules> in_force_;
  std::uint8_t sync_id_ = 0;  // of the commit
  std::uint64_t next_report_ns_ = 0;
  std::uint64_t drop_at_ns_ = 0;  // 0: the control plane wants these rules
  bool offered_ = false;          // the connected control plane has rules
  struct {
    std::uint64_t loading = 0;
    std::uint64_t refused = 0;
    std::uint64_t commits = 0;
  } counters_;
  ObjectIntake objects_;  // last, so that it is destroyed first: its thread uses this object
};

}  // namespace sluice::dataplane
