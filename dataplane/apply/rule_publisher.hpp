// Joins the rules of all tenants into one set, publishes it to the workers (Tables::rules), and
// reports how often the rules match. A tenant's counters continue when the set is replaced because
// of another tenant. Manager thread only.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "dataplane/apply/event_sender.hpp"
#include "dataplane/pipeline/active_rules.hpp"
#include "dataplane/table/tables.hpp"

namespace sluice::dataplane {

// The compiled rules of one tenant as a part of one rule set, with their counters.
struct TenantVersion {
  struct Counter {
    ScanCounters total;
    std::uint64_t reported = 0;  // messages
  };

  std::uint64_t set = 0;  // see link::RuleCounts
  std::shared_ptr<const RuleSet> compiled;
  std::vector<std::uint32_t> positions;       // of the rules in the set
  std::map<std::uint32_t, Counter> counters;  // by link::RuleCounts::rule
};

class RulePublisher {
 public:
  // Null: the tenant's messages are rejected.
  using Versions = std::map<std::uint16_t, std::shared_ptr<TenantVersion>>;

  // `names` must outlive this object.
  RulePublisher(Tables& tables, const NameMatches& names, EventSender& events)
      : tables_(tables), names_(names), events_(events) {}
  ~RulePublisher() { tables_.rules.store(nullptr, std::memory_order_release); }
  RulePublisher(const RulePublisher&) = delete;
  RulePublisher& operator=(const RulePublisher&) = delete;

  // If it fails, the previous rules stay in use. It cannot fail without compiled rules.
  Status publish(Versions versions, unsigned workers);
  // Makes the next report contain all totals, for a control plane that has just connected.
  void report_all();
  // Frees replaced sets, and reports the counters once a second.
  void turn(std::uint64_t now_ns);

 private:
  struct Published {
    Versions versions;
    std::unique_ptr<const ActiveRules> active;  // null: no tenant has rules
    std::vector<ScanCounters> collected;        // already added to the totals of the versions
    Readers::Token token = 0;                   // passes when no worker uses a replaced set
  };

  static void collect(Published& published);
  void report(const Versions& versions);

  Tables& tables_;
  const NameMatches& names_;
  EventSender& events_;
  Published current_;
  std::deque<Published> replaced_;
  std::uint64_t next_report_ns_ = 0;
};

}  // namespace sluice::dataplane
