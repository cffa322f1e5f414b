// Makes the attempts of jobs as ordinary requests. Each submitter's pass gets an agent with a job
// pass, so that handlers and routers apply that submitter's rights. One thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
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
  std::string worker_name(std::uint64_t token) override;
  bool is_from_worker(std::uint64_t token, const agentlib::Message& request) override;
  void avoid(const LaneKey& lane, Replica replica, std::int64_t ms) override;
  void cancel(std::uint64_t token) override;

  void take_settings(const link::Settings& settings);
  void take_pass(const std::string& claims, const agent::Pass& pass);
  // Reports the progress of the attempts. Outcomes wait while the journal has a large backlog.
  void advance(Scheduler& scheduler, const DatabaseQueue& database_queue);
  void end_idle_agents();
  // Call this only when no attempt is left.
  void end_all_agents() noexcept { submitters_.clear(); }

 private:
  // The agent that makes the attempts for one set of claims.
  struct Submitter {
    std::unique_ptr<DaemonAgent> agent;
    // The tokens of the attempts that wait for the agent, or have progress for the scheduler.
    std::set<std::uint64_t> pending;
    std::unordered_map<std::uint64_t, std::uint64_t> tokens;  // maps call ids to tokens
    std::uint64_t used_ns = 0;                                // when the latest attempt ended
    std::uint64_t ask_ns = 0;  // when the job pass may be requested again
    bool has_warned = false;
  };
  // Keeps the latest progress event of an attempt's call until advance() tells the scheduler.
  class Progress final : public agentlib::CallObserver {
   public:
    Progress(const Dispatcher& dispatcher, Submitter& submitter, const LaneKey& lane,
             std::uint64_t token)
        : dispatcher_(dispatcher), submitter_(submitter), lane_(lane), token_(token) {}
    void on_progress(const agentlib::CallProgress& progress) override;
    bool admits(const Id& replica) const override;
    void on_answer(const Id& replica) override { replica_ = replica; }
    void on_chunk(std::size_t bytes) override;
    // Returns the value of StoredResult::chunks, which is empty if there are too many.
    std::string chunks() const { return chunks_.size() <= kMaxChunksBytes ? chunks_ : ""; }
    const agentlib::CallProgress& latest() const noexcept { return latest_; }
    // Returns the replica that has answered last, even after the call has ended.
    const std::optional<Id>& replica() const noexcept { return replica_; }

   private:
    // Even when percent-encoded, the list must fit into one message beside the largest result.
    static constexpr std::size_t kMaxChunksBytes = 256 << 10;

    const Dispatcher& dispatcher_;
    Submitter& submitter_;
    const LaneKey& lane_;
    std::uint64_t token_;
    agentlib::CallProgress latest_;
    std::optional<Id> replica_;
    std::string chunks_;
  };
  struct Attempt {
    Submitter& submitter;
    const LaneKey& lane;
    const Body& body;
    JobOption option;
    std::uint64_t started_ns;
    std::uint64_t deadline_ns;
    Progress progress;
    std::uint64_t call = 0;  // is 0 until the agent is registered
  };

  void submit(Attempt& attempt);
  agentlib::CallProgress progress_of(std::uint64_t token) const;
  void take_event(Submitter& submitter, agentlib::Event& event, Scheduler& scheduler);
  // Submits a pending attempt, or reports its progress to the scheduler.
  void handle_pending(std::uint64_t token, Scheduler& scheduler);
  ReplicaFinder* replicas_of(std::uint16_t tenant);

  SharedPort& port_;
  const ControlLink& control_;
  TenantServers& servers_;
  std::map<std::uint64_t, bool> affinities_;  // as in the settings
  // The value is the time until which the lane avoids the replica.
  std::map<std::pair<Replica, LaneKey>, std::uint64_t> avoided_;
  std::unordered_map<std::uint64_t, Attempt> attempts_;
  std::map<std::string, Submitter> submitters_;  // by claims
};

}  // namespace sluice::jobs
