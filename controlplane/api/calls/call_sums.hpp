// The calls to one service, added up from the replies of all routers, and the verdict on them. The
// lists have bounds of their own, because other routers are not trusted. Plain values; any thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "calls.pb.h"
#include "controlplane/delivery/calls/stats_messages.hpp"

namespace sluice::calls {

// What the routers know of the members.
struct KnownAgents {
  struct Agent {
    std::string name;
    std::string router;  // empty: it has gone
    std::optional<bool> reporting;
  };
  void add(const std::string& router, const stats::Reply& reply);
  std::string name_of(const Id& id) const;  // or the id
  bool has_gone(const Id& id) const;

  std::map<Id, Agent> agents;
  bool is_complete = true;  // all routers have answered
};

class ServiceSums {
 public:
  explicit ServiceSums(ServiceKey key) : key_(std::move(key)) {}

  // This router's reply comes first. A router that has another tenant under the same number adds
  // nothing, and false is returned.
  bool add(const stats::Service& from);
  // Lists members that need not have had a call.
  void add_member(const Id& id);
  // The agents that describe() has to know: those that fail, and with `deep` all that it shows.
  std::vector<Id> agents_wanted(bool deep) const;

  // Returns whether it has a problem: its health is bad, and enough calls have failed of late.
  bool describe(const KnownAgents& known, api::ServiceRow& to) const;
  void describe_depth(const KnownAgents& known, std::uint64_t realtime_ns,
                      api::ShowServiceReply& to) const;

 private:
  struct Tool {
    Figures recent;
    Figures total;
  };
  struct Step {
    Rates sums;
    Histogram<std::uint64_t> taken;
  };
  struct Verdict {
    api::ServiceHealth health = api::HEALTH_GOOD;
    std::string problem;
    bool is_proven = false;
  };

  void add_depth(const stats::Service& from);
  Verdict judge(const KnownAgents& known) const;
  std::vector<std::pair<Id, Standing>> shown_members() const;
  void describe_callers(api::ServiceRow& to) const;
  void describe_members(const KnownAgents& known, api::ShowServiceReply& to) const;
  double rate_of(std::uint64_t calls) const;

  ServiceKey key_;
  std::string tenant_name_;
  std::optional<std::uint64_t> member_count_;
  std::set<std::string> served_by_;
  Rates rates_;
  Figures recent_;
  Figures total_;
  Standing faults_;
  Standing absences_;
  std::map<std::string, Standing> callers_;
  std::map<Id, Standing> members_;
  std::uint64_t reached_ = 0;
  bool never_served_ = true;
  std::uint32_t tool_count_ = 0;
  std::map<std::string, Tool> tools_;
  std::vector<stats::Service::Error> errors_;  // latest first
  std::map<std::uint32_t, Step> history_;      // by age
};

}  // namespace sluice::calls
