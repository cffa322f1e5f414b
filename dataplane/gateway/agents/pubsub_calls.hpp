// The publish/subscribe calls of one agent. The router checks which selectors the pass may name.
// One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "dataplane/gateway/agents/caller.hpp"
#include "dataplane/gateway/agents/pool.hpp"
#include "sdk/core/pubsub/publisher.hpp"

namespace sluice::gateway {

class PubSubCalls {
 public:
  // The agent must outlive this, and this its calls.
  PubSubCalls(ClientAgent& agent, std::shared_ptr<Account> account)
      : agent_(agent), account_(account), wanted_memory_(std::move(account)) {}

  // Like FleetCaller::ask().
  std::expected<std::unique_ptr<CallHandle>, Failure> begin(const Ask& ask, OnReply on_reply);
  // Call this in each turn of the agent.
  void deliver_events();
  // When deliver_events() must be called, even if nothing happens.
  std::uint64_t next_ns() const noexcept;
  // The agent has another pass.
  void move_to(const std::shared_ptr<Account>& account) noexcept {
    wanted_memory_.move_to(account_ = account);
  }

 private:
  static constexpr std::size_t kOperationBytes = 1024;  // with the state of its call

  class OperationHandle;
  // The session goes on with a job whose call was cancelled.
  struct Operation {
    explicit Operation(std::shared_ptr<Account> account) : memory(std::move(account)) {}
    std::uint64_t id = 0;  // in the session, or the mark of a flush
    Mode mode = Mode::kWant;
    std::vector<std::pair<Id, std::size_t>> selectors;  // that it changes, with their memory
    MemoryCharge memory;
    OperationHandle* call = nullptr;
    std::uint64_t deadline_ns = kNever;
    std::shared_ptr<agentlib::Publication> publication;
    std::string problem;  // why a queued record is invalid
  };

  using Reply = std::expected<std::string, Failure>;

  std::optional<Failure> refusal_of(const Ask& ask) const;
  std::optional<Failure> begin_operation(Operation& operation, const Ask& ask);
  std::optional<Failure> begin_change(Operation& operation, const Ask& ask);
  std::optional<Failure> begin_search(Operation& operation, const Ask& ask);
  std::optional<Failure> publish(Operation& operation, const Ask& ask);
  std::optional<Failure> enqueue(Operation& operation, const Ask& ask);
  std::optional<Reply> take_reply(const Operation& operation);
  void note_change(const Operation& operation);

  ClientAgent& agent_;
  std::shared_ptr<Account> account_;
  std::list<Operation> operations_;
  std::size_t owed_queries_ = 0;  // that do not count against the pass's rate yet
  std::unordered_set<Id, IdHash> wanted_;
  MemoryCharge wanted_memory_;
};

}  // namespace sluice::gateway
