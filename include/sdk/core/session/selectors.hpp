// Runs two kinds of operations at the router: changes of the agent's selectors (subscriptions), and
// searches for the agents whose selectors match a record. Changes run in order, and those that wait
// share their requests, but a refusal fails only its own change. Searches run concurrently. The
// session signs and sends the requests. Has no sockets and no clock; one thread at a time.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sdk/core/session/replies.hpp"
#include "sluice/agent/record_search.hpp"
#include "sluice/agent/selector_sync.hpp"
#include "sluice/wire/subscribers.hpp"

namespace sluice::agentlib {

class Selectors {
 public:
  using OperationId = std::uint64_t;
  // The result of a search that may be cached for the time of a lease. An older router lists its
  // agents in agent::Affected instead.
  struct Leased {
    // Each match comes with the index of the selector for which its lowest bit stands.
    std::vector<std::pair<std::size_t, SubscriberMatch>> matches;
    SmallFilter fields;                   // The record fields that any subscriber's selectors use.
    std::uint64_t lease_ns = UINT64_MAX;  // This is 0 if a router grants no lease.
    bool is_stalled = false;              // A silent router may answer again soon.
  };
  struct Found : agent::Affected {
    // NOLINTNEXTLINE(google-explicit-constructor): a plain result is a valid outcome
    Found(agent::Affected plain = {}) : agent::Affected(std::move(plain)) {}
    Leased leased;
  };
  using Outcome = Result<Found>;  // A successful change has an empty value.

  // An operation fails at its deadline, or after this time without progress.
  static constexpr std::uint64_t kPatienceNs = 10 * kNsPerSecond;
  // These two start an operation, whose result comes from pop_outcome(). A failed change is
  // undone.
  OperationId change(agent::SelectorChanges changes, std::uint64_t deadline_ns,
                     std::uint64_t now_ns);
  OperationId search(std::vector<Id> selectors, std::uint64_t deadline_ns, std::uint64_t now_ns,
                     bool wants_lease = false);
  // Returns the error of an operation that no router has answered in time.
  static Error timeout();
  // Returns a number that changes whenever all cached search results become invalid.
  std::uint64_t recalls() const noexcept { return recalls_; }
  // Returns when the router last answered a search.
  std::uint64_t answered_ns() const noexcept { return answered_ns_; }
  // Returns when the router last answered a search, or reported that it waits for other routers.
  std::uint64_t heard_ns() const noexcept { return std::max(answered_ns_, pending_ns_); }
  // Removes all selectors of an agent that closes, so that publishers stop sending to it.
  void withdraw_all();
  // Returns whether the router lets a stand-in (a temporary agent during a move between gateways)
  // subscribe on behalf of its agent.
  bool merges_stand_ins() const noexcept { return merges_stand_ins_; }
  // Sends no selectors any more, because another session has the agent's name.
  void abandon();
  // While this is set, changes wait and searches go on.
  void hold_changes(bool holds) noexcept {
    if (std::exchange(holds_changes_, holds) != holds) due_ns_ = 0;
  }
  // Sets how many bytes the agent's pass takes in each request.
  void set_pass_bytes(std::size_t bytes) noexcept { pass_bytes_ = bytes; }
  // Returns the outcome of an operation that has ended, once.
  std::optional<Outcome> pop_outcome(OperationId id);
  bool has_outcomes() const noexcept { return !outcomes_.empty(); }
  // Returns whether the agent has any selectors, confirmed or not.
  bool wants_any() const noexcept { return sync_.size() != 0; }
  // Returns why the router refuses to restore selectors that were confirmed earlier, once.
  std::optional<Error> pop_problem() { return std::exchange(problem_, std::nullopt); }
  // Returns how often confirmed selectors have been out of effect since the last call. A gap counts
  // when it ends, so that a program which then reloads its state misses nothing more. It counts
  // earlier if the router refuses the selectors or the agent closes.
  std::uint64_t pop_gaps() noexcept { return std::exchange(gaps_, 0); }

  // ---- for the session

  // All repetitions of a request have the same number, so that an answer to any of them counts.
  struct Request {
    bool is_change = false;  // The message is a Register if this is set, and otherwise a Resolve.
    std::string fields;      // Serialised protobuf fields of that message.
    std::uint32_t sequence = 0;
  };
  // Returns the next part of the pending changes of `sync`, sized for `room` bytes.
  static Request request_for(agent::SelectorSync& sync, std::size_t room, std::uint32_t sequence);
  // Returns the agent's selectors, with the changes that the router has not confirmed yet.
  const agent::SelectorSync& wanted() const noexcept { return sync_; }
  // Returns the next request that is due. `room` is the free space in a registration, or nullopt
  // while the agent is not registered. A new request increments `sequence` and uses the result.
  std::optional<Request> next(std::optional<std::size_t> room, std::uint32_t& sequence,
                              std::uint64_t now_ns);
  std::uint64_t next_ns() const noexcept { return due_ns_; }
  // Handles each reply in which the first router accepts a registration. `latest` is the sequence
  // number of the session's latest request.
  void take(const RegisterReply& reply, std::uint32_t sequence, std::uint32_t latest,
            std::uint64_t now_ns);
  // Handles a page of a search or a recall of the leases. Returns false for any other reply.
  bool take(const ResolveReply& reply, std::uint32_t sequence, std::uint64_t now_ns);
  // Call this when another router has become the first one. `copy`: the selectors that it got
  // while the previous router was still serving the agent, or null.
  void change_router(const agent::SelectorSync* copy);
  // Call this when some publishers cannot find the agent's selectors.
  void note_gap() noexcept {
    if (has_confirmed_ && gap_ == Gap::kNone) gap_ = Gap::kOpen;
  }
  // Ends all pending operations with this error.
  void fail_all(const Error& error);

 private:
  static constexpr std::size_t kMaxApplied = 1024;

  // Whether confirmed selectors are out of effect, and whether `gaps_` already includes that.
  enum class Gap : std::uint8_t { kNone, kOpen, kCounted };
  // The data that both kinds of operations have.
  struct Progress {
    OperationId id = 0;
    std::uint64_t deadline_ns = 0;
    std::uint64_t progress_ns = 0;      // When the operation began or last made progress.
    std::optional<Error> refusal = {};  // The last retryable refusal.

    std::uint64_t end_ns() const noexcept {
      return std::min(deadline_ns, progress_ns + kPatienceNs);
    }
    Error timeout() const { return refusal.value_or(Selectors::timeout()); }
  };
  struct Change : Progress {
    agent::SelectorChanges changes;
  };
  struct Search : Progress {
    agent::RecordSearch pages;
    bool wants_lease = false;
    Leased leased = {};
    std::optional<std::uint32_t> sequence = {};  // The request for the current page has this.
    std::uint64_t due_ns = 0;
  };

  void end_overdue(std::uint64_t now_ns);
  // Completes the changes that the router has stored, and begins the next ones.
  void begin_changes();
  // Applies the first changes to `sync_`, as far as they all add or all remove selectors.
  void apply_changes();
  void undo_changes();
  // Fails the first change if it was tried alone. Otherwise the next attempt has half as many.
  void reject_changes(std::size_t count, const Error& error);
  std::optional<Request> next_part(std::size_t room, std::uint32_t& sequence, std::uint64_t now_ns);
  std::optional<Request> next_question(std::uint32_t& sequence, std::uint64_t now_ns);
  void handle_refusal(const Error& error, std::uint64_t now_ns);
  void set_due(bool is_registered);
  // Opens a gap while the selectors are being replaced, and closes it once the router has them all.
  void follow_gap() noexcept;
  void count_gap() noexcept;

  agent::SelectorSync sync_;
  std::deque<Change> changes_;
  std::size_t applied_ = 0;  // This many of `changes_` have been applied to `sync_`.
  std::size_t max_applied_ = kMaxApplied;
  std::optional<Request> part_;  // The part of a change that awaits its reply.
  // Replies to requests up to this one may describe the selectors before the last part.
  std::optional<std::uint32_t> stale_sequence_;
  std::vector<Search> searches_;
  std::map<OperationId, Outcome> outcomes_;
  std::optional<Error> problem_;
  bool has_told_problem_ = false;
  bool holds_changes_ = false;
  bool has_confirmed_ = false;  // The program relies on selectors that a router has stored.
  Gap gap_ = Gap::kNone;
  std::uint64_t gaps_ = 0;
  bool may_be_cached_ = false;  // Publishers may have cached this agent as a subscriber.
  bool merges_stand_ins_ = false;
  OperationId last_id_ = 0;
  std::vector<std::uint64_t> to_release_;  // The recalls that the agent must still confirm.
  std::uint64_t recalls_ = 0;
  std::uint64_t answered_ns_ = 0;
  std::uint64_t pending_ns_ = 0;
  std::size_t pass_bytes_ = 0;
  std::uint64_t due_ns_ = UINT64_MAX;
};

}  // namespace sluice::agentlib
