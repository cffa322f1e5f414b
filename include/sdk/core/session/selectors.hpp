// The selectors that the program wants, and its questions for the agents that a record concerns.
// Each call of the program is a job. Changes are made one after the other, so that a refusal undoes
// only its own; searches run side by side. The session signs and sends the requests. Has no sockets
// and no clock; one thread at a time.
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
  // What a search with a lease finds. An old router lists its agents in agent::Affected instead.
  struct Leased {
    // Each match comes with the index of the selector for which its lowest bit stands.
    std::vector<std::pair<std::size_t, SubscriberMatch>> matches;
    SmallFilter fields;
    std::uint64_t lease_ns = UINT64_MAX;  // is 0 if a router grants none
    bool is_stalled = false;              // A silent router may answer again soon.
  };
  struct Found : agent::Affected {
    // NOLINTNEXTLINE(google-explicit-constructor): a plain result is a valid outcome
    Found(agent::Affected plain = {}) : agent::Affected(std::move(plain)) {}
    Leased leased;
  };
  using Outcome = Result<Found>;  // of a change: empty

  // A job fails at its deadline, or when the router has brought it no further for kPatienceNs. A
  // change that fails is undone.
  static constexpr std::uint64_t kPatienceNs = 10 * kNsPerSecond;
  OperationId change(agent::SelectorChanges changes, std::uint64_t deadline_ns,
                     std::uint64_t now_ns);
  OperationId search(std::vector<Id> selectors, std::uint64_t deadline_ns, std::uint64_t now_ns,
                     bool wants_lease = false);
  static Error timeout();
  // All leases end when this number changes.
  std::uint64_t recalls() const noexcept { return recalls_; }
  // When the router last answered a search.
  std::uint64_t answered_ns() const noexcept { return answered_ns_; }
  // Removes all selectors of an agent that closes, so that publishers stop sending to it.
  void withdraw_all();
  // Whether the router lets a stand-in subscribe on behalf of its agent.
  bool merges_stand_ins() const noexcept { return merges_stand_ins_; }
  // Sends no selectors any more, because another session has the agent's name.
  void abandon();
  // While this is set, changes wait and searches go on.
  void hold_changes(bool holds) noexcept {
    if (std::exchange(holds_changes_, holds) != holds) due_ns_ = 0;
  }
  void set_pass_bytes(std::size_t bytes) noexcept { pass_bytes_ = bytes; }
  // Returns the outcome of a job that has ended, once.
  std::optional<Outcome> take_outcome(OperationId id);
  bool has_outcomes() const noexcept { return !outcomes_.empty(); }
  bool wants_any() const noexcept { return sync_.size() != 0; }
  // Why the router does not take the selectors again that the program has long had. Returns each
  // new reason once.
  std::optional<Error> take_problem() { return std::exchange(problem_, std::nullopt); }
  // Returns how often confirmed selectors have been out of effect since the last call. A gap counts
  // when it ends, so that a program which then reloads its state misses nothing more. It counts
  // earlier if the router refuses the selectors or the agent closes.
  std::uint64_t take_gaps() noexcept { return std::exchange(gaps_, 0); }

  // ---- for the session

  // All repetitions of a request have the same number, so that an answer to any of them counts.
  struct Request {
    bool is_change = false;  // `fields` are for Register; otherwise for Resolve
    std::string fields;
    std::uint32_t sequence = 0;
  };
  static Request request_for(agent::SelectorSync& sync, std::size_t room, std::uint32_t sequence);
  const agent::SelectorSync& wanted() const noexcept { return sync_; }
  // Returns the next request that is due. `room`: bytes that a registration has left; nullopt while
  // the agent is not registered. `sequence`: the last number that the session has used.
  std::optional<Request> next(std::optional<std::size_t> room, std::uint32_t& sequence,
                              std::uint64_t now_ns);
  std::uint64_t next_ns() const noexcept { return due_ns_; }
  // Takes each reply in which the first router accepts a registration. `latest`: as in next().
  void take(const RegisterReply& reply, std::uint32_t sequence, std::uint32_t latest,
            std::uint64_t now_ns);
  // Returns false if the reply is not about a record.
  bool take(const ResolveReply& reply, std::uint32_t sequence, std::uint64_t now_ns);
  // Call this when another router has become the first one. `copy`: the selectors that it got
  // while the previous router was still serving the agent, or null.
  void change_router(const agent::SelectorSync* copy);
  // Call this when some publishers cannot find the agent's selectors.
  void note_gap() noexcept {
    if (has_confirmed_ && gap_ == Gap::kNone) gap_ = Gap::kOpen;
  }
  void fail_all(const Error& error);

 private:
  enum class Gap : std::uint8_t { kNone, kOpen, kCounted };
  struct Progress {
    OperationId id = 0;
    std::uint64_t deadline_ns = 0;
    std::uint64_t progress_ns = 0;
    std::optional<Error> refusal = {};  // the last one that may pass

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
    std::optional<Request> request = {};
    std::uint64_t due_ns = 0;
  };

  void end_overdue(std::uint64_t now_ns);
  void begin_changes();
  void fail_change(const Error& error);
  std::optional<Request> next_part(std::size_t room, std::uint32_t& sequence, std::uint64_t now_ns);
  std::optional<Request> next_question(std::uint32_t& sequence, std::uint64_t now_ns);
  void take_refusal(const Error& error, std::uint64_t now_ns);
  void set_due(bool is_registered);
  void follow_gap() noexcept;
  void count_gap() noexcept;

  agent::SelectorSync sync_;
  std::deque<Change> changes_;
  bool is_changing_ = false;     // sync_ has the first of them
  std::optional<Request> part_;  // that is not answered yet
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
  bool may_be_cached_ = false;  // by publishers
  bool merges_stand_ins_ = false;
  OperationId last_id_ = 0;
  std::vector<std::uint64_t> to_release_;  // numbers of recalls
  std::uint64_t recalls_ = 0;
  std::uint64_t answered_ns_ = 0;
  std::size_t pass_bytes_ = 0;  // in each request
  std::uint64_t due_ns_ = UINT64_MAX;
};

}  // namespace sluice::agentlib
