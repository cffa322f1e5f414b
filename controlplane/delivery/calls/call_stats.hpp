// This is the entry point of the call statistics. It takes the reports of this router's agents, and
// answers queries (stats.proto) about their calls and about the replicas (members) of services. The
// work for an answer is bounded, whatever the number of agents or capabilities. Only the control
// thread uses it.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/delivery/calls/call_table.hpp"
#include "controlplane/registry/address_leases.hpp"
#include "controlplane/registry/call_reports.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/registry/tenants.hpp"
#include "controlplane/routing/tables/circuit_census.hpp"
#include "controlplane/routing/tables/roster.hpp"

namespace sluice::config {
struct Capability;
}
namespace sluice::controlplane {
class RouterMembers;
}

namespace sluice::calls {

namespace stats {
class Coverage;
class Question;
class Question_Ranking;  // NOLINT(readability-identifier-naming): protoc has chosen it
class Service;
class Reply;
}  // namespace stats
struct JobBacklogs;
struct Rank;
struct ServiceKey;

class CallStats final : private controlplane::RegistryObserver {
 public:
  struct Parts {
    // The registry must not change after this object is destroyed.
    controlplane::Registry& registry;
    const controlplane::Tenants& tenants;
    controlplane::CallReports& reports;
    // Without these leases, the replicas that match an expression are unknown.
    const controlplane::AddressLeases* expressions = nullptr;
    // These settings can override a capability's health thresholds.
    const std::vector<config::Capability>* configured = nullptr;
    // Describes this router's replicas of a service for the circuit breakers of all routers.
    std::function<controlplane::CircuitCensus(const controlplane::RosterKey&)> census = {};
  };
  CallStats(const Parts& parts, controlplane::Time start);
  ~CallStats() override { parts_.reports.observe(nullptr); }
  CallStats(const CallStats&) = delete;
  CallStats& operator=(const CallStats&) = delete;

  void set_routers(const controlplane::RouterMembers& routers) { routers_ = &routers; }
  void set_jobs(const JobBacklogs* jobs) { jobs_ = jobs; }
  // Call this every second or more often.
  void tick(std::uint64_t now_ns);
  // Takes a serialized stats::Question, and returns a serialized stats::Reply, which is empty if
  // the question cannot be parsed.
  std::string answer(const std::string& question, std::uint64_t now_ns);

  // Counts the replicas of a capability on all routers, or only on the other ones.
  enum class Scope : std::uint8_t { kAllRouters, kOtherRouters };
  std::uint64_t count_members(std::uint16_t tenant, std::string_view name, const Id& id,
                              Scope scope = Scope::kAllRouters) const;
  CallTable& table() { return table_; }
  const CallTable& table() const { return table_; }
  const controlplane::CallReports& reports() const { return parts_.reports; }
  const controlplane::Tenants& tenants() const { return parts_.tenants; }

 private:
  struct Departed {
    Id id;
    std::string name;
  };

  void agent_added(std::uint32_t slot) override;
  void member_added(std::uint32_t capability, std::uint32_t slot) override;
  void member_removed(std::uint32_t capability, std::uint32_t slot) override;
  Thresholds thresholds_of(std::uint16_t tenant, std::string_view capability) const;
  void store_incidents(const stats::Question& question, std::uint32_t now_s);
  // Lists the services that match the query, preferring suspect and busy ones.
  void rank(const stats::Question_Ranking& wanted, std::uint32_t now_s, stats::Reply& to) const;
  // Adds the capabilities that have local replicas but no calls. Returns whether it left some out.
  bool add_uncalled(const stats::Question_Ranking& wanted, std::vector<Rank>& ranks) const;
  void add_job_destinations(const stats::Question_Ranking& wanted, std::vector<Rank>& ranks) const;
  // Adds a capability's replica count and the services that offer it, and with `deep` its agents.
  void describe_members(const ServiceKey& key, bool deep, stats::Service& service,
                        stats::Reply& to) const;
  void add_agent(std::uint32_t slot, stats::Reply& to) const;
  // Adds the names of the agents whose ids the question lists, including departed ones.
  void name_agents(const stats::Question& question, stats::Reply& to) const;
  // Reports the gaps in the statistics, such as agents that do not report and calls without a row.
  void describe_coverage(const stats::Question_Ranking& wanted, stats::Coverage& to) const;

  Parts parts_;
  const controlplane::RouterMembers* routers_ = nullptr;
  const JobBacklogs* jobs_ = nullptr;
  CallTable table_;
  std::uint64_t next_review_ns_ = 0;
  // This ring keeps the names of replicas that have left, because callers report only their ids.
  std::vector<Departed> departed_;
  std::size_t last_departed_ = 0;
  // A bit is set for the hash of each capability and service that has had an agent here. After a
  // collision, a mistyped name is reported as an outage, which is the safer mistake.
  std::vector<bool> served_;
};

}  // namespace sluice::calls
