// The calls of one agent that are about selectors: it changes its own, finds the agents that a
// record concerns, and sends them a message. The router checks which selectors the pass may name.
// One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <list>
#include <memory>
#include <optional>
#include <unordered_set>
#include <utility>
#include <vector>

#include "dataplane/gateway/agents/caller.hpp"
#include "dataplane/gateway/agents/pool.hpp"
#include "sdk/core/session/selectors.hpp"

namespace sluice::gateway {

class SelectorJobs {
 public:
  // The agent must outlive this, and this its calls.
  SelectorJobs(Agent& agent, std::shared_ptr<Account> account)
      : agent_(agent), account_(account), wanted_memory_(std::move(account)) {}

  // Like Caller::ask().
  std::expected<std::unique_ptr<Call>, Failure> begin(const Ask& ask, OnReply on_reply);
  // Call this in each turn of the agent.
  void hand_out();
  // The agent has another pass.
  void move_to(const std::shared_ptr<Account>& account) noexcept {
    wanted_memory_.move_to(account_ = account);
  }

 private:
  class JobCall;
  // The session goes on with a job whose call was cancelled.
  struct Job {
    explicit Job(std::shared_ptr<Account> account) : memory(std::move(account)) {}
    std::uint64_t id = 0;  // in the session
    Mode mode = Mode::kWant;
    std::vector<std::pair<Id, std::size_t>> selectors;  // that it changes, with their memory
    MemoryCharge memory;
    JobCall* call = nullptr;
    std::optional<agentlib::Selectors::Outcome> outcome;
  };

  std::optional<Failure> begin_change(Job& job, const Ask& ask, std::uint64_t deadline_ns);
  std::optional<Failure> begin_search(Job& job, const Ask& ask, std::uint64_t deadline_ns);
  void note_change(const Job& job);

  Agent& agent_;
  std::shared_ptr<Account> account_;
  std::list<Job> jobs_;
  std::unordered_set<Id, IdHash> wanted_;
  MemoryCharge wanted_memory_;
};

}  // namespace sluice::gateway
