// Makes the attempts of jobs as ordinary requests. Each submitter's pass gets an agent with a job
// pass, so that handlers and routers apply that submitter's rights. One thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include "controlplane/jobs/broker/scheduler.hpp"
#include "controlplane/jobs/daemon/control_link.hpp"
#include "controlplane/jobs/daemon/tenant_server.hpp"

namespace sluice::jobs {

class Dispatcher final : public WorkerTransport {
 public:
  Dispatcher(SharedPort& port, const ControlLink& control, TenantServers& servers)
      : port_(port), control_(control), servers_(servers) {}

  bool has_replica(const LaneKey& lane) override;
  bool has_affinity(const LaneKey& lane) override;
  void start(const LaneKey& lane, const Body& body, const JobOption& option,
             std::int64_t timeout_ms) override;
  bool has_worker(std::uint64_t token) override;
  Replica replica_of(std::uint64_t token) override;
  bool is_from_worker(std::uint64_t token, const agentlib::Message& request) override;
  void cancel(std::uint64_t token) override;

  void take_settings(const link::Settings& settings);
  void take_pass(const std::string& claims, const agent::Pass& pass);
  // Reports the progress of the attempts. Outcomes wait while the journal has a large backlog.
  void advance(Scheduler& scheduler, const DatabaseQueue& database_queue);
  void end_idle_agents();
  // Call this only when no attempt is left.
  void end_all_agents() noexcept { submitters_.clear(); }

 private:
  struct Submitter {
    std::unique_ptr<DaemonAgent> agent;
    std::set<std::uint64_t> unaccepted;                       // tokens
    std::unordered_map<std::uint64_t, std::uint64_t> tokens;  // by call
    std::uint64_t used_ns = 0;
    std::uint64_t ask_ns = 0;  // for the job pass
    bool has_warned = false;
  };
  struct Attempt {
    Submitter& submitter;
    const LaneKey& lane;
    const Body& body;
    JobOption option;
    std::uint64_t started_ns;
    std::uint64_t deadline_ns;
    std::uint64_t call = 0;  // is 0 until the agent is registered
  };

  void submit(Attempt& attempt);
  const agentlib::Call* call_of(std::uint64_t token);
  void take_event(Submitter& submitter, agentlib::Event& event, Scheduler& scheduler);
  void follow_offer(std::uint64_t token, Scheduler& scheduler);
  ReplicaFinder* replicas_of(std::uint16_t tenant);

  SharedPort& port_;
  const ControlLink& control_;
  TenantServers& servers_;
  std::map<std::uint64_t, bool> affinities_;  // as in the settings
  std::unordered_map<std::uint64_t, Attempt> attempts_;
  std::map<std::string, Submitter> submitters_;  // by claims
};

}  // namespace sluice::jobs
