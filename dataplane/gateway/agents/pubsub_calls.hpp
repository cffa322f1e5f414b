// Runs the publish/subscribe calls of one agent. The router checks which selectors the pass may
// name. Use it from one thread only.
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
  // The agent must outlive this object, which must outlive its calls.
  PubSubCalls(ClientAgent& agent, std::shared_ptr<Account> account)
      : agent_(agent), account_(account), wanted_memory_(std::move(account)) {}

  // Implements FleetCaller::ask() for the publish/subscribe modes.
  std::expected<std::unique_ptr<CallHandle>, Failure> begin(const Ask& ask, OnReply on_reply);
  // Runs the callbacks of the operations that have ended. Call this in each turn of the agent.
  void deliver_events();
  // Returns when deliver_events() must be called, even if nothing happens.
  std::uint64_t next_ns() const noexcept;
  // Call this when the agent has switched to another pass.
  void move_to(const std::shared_ptr<Account>& account) noexcept {
    wanted_memory_.move_to(account_ = account);
  }

 private:
  // A publish, enqueue or flush is charged this much memory for its state.
  static constexpr std::size_t kOperationBytes = 1024;

  class OperationHandle;
  // An operation stays until it has ended, even if its call is cancelled.
  struct Operation {
    explicit Operation(std::shared_ptr<Account> account) : memory(std::move(account)) {}
    // This is the session's id of the operation, or the publisher's flush mark.
    std::uint64_t id = 0;
    Mode mode = Mode::kWant;
    bool is_final = false;  // See Ask::is_final.
    // Each pair has the id and the memory size of a selector that is added or removed.
    std::vector<std::pair<Id, std::size_t>> selectors;
    MemoryCharge memory;
    OperationHandle* call = nullptr;  // The pointer is null once the call has been cancelled.
    std::uint64_t deadline_ns = kNever;
    std::shared_ptr<agentlib::Publication> publication;
    std::string problem;  // This text says why a record of kEnqueue was invalid.
  };

  using Reply = std::expected<std::string, Failure>;

  std::optional<Failure> refusal_of(const Ask& ask) const;
  std::optional<Failure> begin_operation(Operation& operation, const Ask& ask);
  // Starts to subscribe or unsubscribe.
  std::optional<Failure> begin_change(Operation& operation, const Ask& ask);
  // Starts to look up a record's subscribers.
  std::optional<Failure> begin_search(Operation& operation, const Ask& ask);
  std::optional<Failure> publish(Operation& operation, const Ask& ask);
  std::optional<Failure> enqueue(Operation& operation, const Ask& ask);
  // Returns nullopt until the operation has ended.
  std::optional<Reply> take_reply(const Operation& operation);
  // Applies a confirmed change to `wanted_` and its memory charge.
  void note_change(const Operation& operation);

  ClientAgent& agent_;
  std::shared_ptr<Account> account_;
  std::list<Operation> operations_;
  // Counts the lookups for queued records that have not been charged to the pass's rate limit yet.
  // The replies to kEnqueue and kFlush wait until it is 0.
  std::size_t owed_queries_ = 0;
  // The agent has subscribed to the selectors with these ids.
  std::unordered_set<Id, IdHash> wanted_;
  MemoryCharge wanted_memory_;
};

}  // namespace sluice::gateway
