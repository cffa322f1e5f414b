// A message that the program sends, from its submission until its outcome is known. Each state owns
// the fields that have a meaning only there. The manual's design page has the state diagram. Only
// the caller part uses it; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <variant>

#include "sdk/core/engine/caller/call_options.hpp"
#include "sdk/core/engine/caller/callee.hpp"
#include "sdk/core/engine/caller/context_block.hpp"
#include "sdk/core/engine/caller/fan_out.hpp"
#include "sdk/core/engine/caller/first_fragments.hpp"
#include "sdk/core/engine/caller/replica_selection.hpp"
#include "sdk/core/engine/caller/slot_table.hpp"

namespace sluice::agentlib {

// The chunks of a streamed request after its first one.
struct Upload {
  Fifo<std::unique_ptr<Outgoing>> waiting;  // They wait until the first chunk has arrived.
  std::uint32_t next_part = 1;              // the number of the next chunk that the program writes
  // The number and size of the unacknowledged chunks, including those that wait.
  std::uint32_t parts_on_way = 0;
  std::uint64_t bytes_on_way = 0;
  std::uint64_t key = 0;    // the routing key of all chunks
  bool has_ended = false;   // The program has written the last chunk.
  bool wants_room = false;  // The program waits for SLUICE_EVENT_WRITABLE.
};

// A call is in this state only while the engine starts an attempt.
struct Starting {};
// The router has not resolved the call's expression yet.
struct Resolving {};
// A call to one agent waits for first contact, for the agent's features, or for its next process.
struct Connecting : Offer {
  // Attempts::order if any contact with the agent lets the call go, in that order. It is 0 if the
  // agent must accept this call's offer.
  std::uint64_t first_contact = 0;
};
// The receiver accepts only whole messages, so the call waits for the program's last chunk.
struct Buffering {};

// The agent that the call has chosen.
struct Receiver {
  Peer* peer = nullptr;
  std::uint64_t transfer = 0;  // is 0 until the first fragment is sent
  // The receiver's latest sign of life for this call: an acknowledgement, a reply fragment or a
  // list of open requests. It is 0 until the receiver has some of the message, and while the
  // receiver refuses the rest as busy.
  std::uint64_t heard_ns = 0;
};
// The transport is sending the message or its first chunk, which is not fully acknowledged yet.
struct Sending : Receiver {
  // The peer's Sender owns it. It is null only while the call leaves this state.
  Outgoing* message = nullptr;
  std::uint32_t offers = 0;  // how many offers preceded the receiver's acceptance
  // For a repeatable request that has skipped its offer, this is when to look for another replica.
  std::uint64_t reconsider_ns = kNever;
  // This is empty unless Call::follows_closed_port().
  std::optional<FirstFragments> first_fragments = std::nullopt;
  std::uint64_t busy_ns = 0;  // when the receiver last refused a fragment as busy
};
// The receiver has the message or its first chunk. Further chunks are sent in this state.
struct AwaitingReply : Receiver {
  PartsIn reply = {};  // the chunks of the reply that wait to be ordered or joined
};

// What a call has learned in its attempts. This decides about further attempts, and explains its
// failure.
struct Attempts {
  std::uint64_t order = 0;  // numbers the agent's calls in the order of submission
  // The time of submission. It determines the call's latency, and its place in replicas' queues.
  std::uint64_t first_ns = 0;
  // When the current wait for acceptance began. It starts again with each attempt, when the message
  // is handed to the transport, and when a replica answers that its handlers are occupied.
  std::uint64_t started_ns = 0;
  std::uint64_t queued_ns = 0;   // Until then, the latest fragment waited behind other messages.
  std::uint64_t missing_ns = 0;  // since when routers find no route to the receiver, or 0
  // Counts busy and unauthorised answers, returns and retries. Each one lengthens the back-off, and
  // changes the routing key so that another replica is tried.
  std::uint32_t rejections = 0;
  std::uint32_t free_rejections = 0;          // This many do not count against the retry limit.
  std::uint32_t quick_rejections = 0;         // This many do not lengthen the back-off.
  std::uint32_t own_answers = 0;              // This many offers reached the caller's own client.
  NoticeReason notice = NoticeReason::kNone;  // the latest report of a router
  bool was_busy = false;                      // The latest agent had no capacity.
  bool may_have_run = false;                  // A handler may have started in an earlier attempt.
};

// The services for which a nested call is made, each as a ParentCalls::address.
struct ParentAddresses {
  std::uint64_t address = 0;
  std::uint64_t tool_server = 0;  // It is 0 unless the parent is a routed tool call.
};

struct Call final : MessageSource, Timed, InBlock {
  explicit Call(CallOptions&& given) : options(std::move(given)) {}

  CallOptions options;
  std::uint64_t id = 0;
  std::variant<Starting, Resolving, Connecting, ReplicaSelection, FanOut, Buffering, Sending,
               AwaitingReply>
      state;
  Attempts attempts;
  Run run;  // how many more requests may follow this one to its replica without an offer
  std::unique_ptr<Upload> upload;         // is null unless the request is a stream
  std::unique_ptr<ContextBlock> context;  // is null unless the call has metadata or a user to send
  // The deadline before the parent's was applied, or before the call became an orphan. For a post
  // to all replicas, it is the deadline of the child calls.
  std::uint64_t own_deadline_ns = kNever;
  // A handler waits for this request, or has waited until its own caller gave up.
  std::optional<ParentAddresses> awaited_by;
  std::uint64_t collector = 0;     // the call to all replicas that gets the events, or 0
  std::uint32_t unread_parts = 0;  // the reply's chunks that the program has not fetched
  bool has_parts = false;          // Chunks of the reply have gone to the program.
  // The call was submitted with SLUICE_REPEATABLE, so a failure stays retryable after delivery. The
  // flag itself is cleared for streams and calls by name.
  bool is_idempotent = false;
  bool is_orphan = false;  // Nobody waits for the parent any more, so the timer cancels the call.
  bool is_lookahead = false;  // The call only finds a slot for a later one, and has no events.
  bool is_queued = false;     // An offer waits in the OfferSender's queue.

  // Each of these returns null if the call is in another state.
  template <class State>
  State* as() noexcept {
    return std::get_if<State>(&state);
  }
  template <class State>
  const State* as() const noexcept {
    return std::get_if<State>(&state);
  }
  const Offer* offer() const noexcept {
    if (const Offer* found = as<ReplicaSelection>()) return found;
    if (const Offer* found = as<Connecting>()) return found;
    return as<FanOut>();
  }
  const Receiver* receiver() const noexcept {
    if (const Receiver* found = as<Sending>()) return found;
    return as<AwaitingReply>();
  }
  Offer* offer() noexcept { return const_cast<Offer*>(std::as_const(*this).offer()); }
  Receiver* receiver() noexcept { return const_cast<Receiver*>(std::as_const(*this).receiver()); }
  Peer* peer() const noexcept { return receiver() != nullptr ? receiver()->peer : nullptr; }

  template <class State>
  bool is() const noexcept {
    return std::holds_alternative<State>(state);
  }
  // Returns Connecting::first_contact, or 0 in another state.
  std::uint64_t first_contact() const noexcept {
    return is<Connecting>() ? as<Connecting>()->first_contact : 0;
  }
  OfferRoute route() const noexcept { return {options.to.id, options.conversation}; }
  bool wants_reply() const noexcept { return has(SLUICE_ANSWER_WANTED); }
  // Returns whether the call waits for a free handler, rather than in the receiver's queue.
  bool takes_turns() const noexcept { return wants_reply() || upload; }
  // Returns whether this is an unstreamed one-way message to a named agent's default handler.
  bool is_one_way_by_name() const noexcept {
    return !takes_turns() && !options.to.capability && !options.handler;
  }
  // Returns whether the request goes to another replica if its replica's host refuses it. Such a
  // report is no proof, so the program must accept a second run, and a call moves only once.
  bool follows_closed_port() const noexcept {
    return (has(SLUICE_REPEATABLE) || (has(SLUICE_EAGER) && options.reroutes_eager)) &&
           options.to.capability && wants_reply() && !upload && !attempts.may_have_run;
  }
  std::uint8_t priority() const noexcept {
    return options.priority.value_or(SLUICE_NORMAL_PRIORITY);
  }
  // Returns the size of the header options in the first fragment.
  std::uint32_t option_bytes(bool with_context = false) const noexcept {
    const auto given = static_cast<std::uint32_t>(options.header_option.size() +
                                                  (with_context ? sizeof(ContextOption) : 0));
    return given +
           (options.trace ? trace_option_bytes(*options.trace, kMaxOptionBytes - given) : 0);
  }
  // Returns the routing key that tells this receiver which of its capabilities is meant.
  std::uint64_t routing_key(const Id& receiver) const noexcept;
  // Tests a sluice_flag of the options.
  bool has(std::uint32_t flag) const noexcept { return (options.flags & flag) != 0; }
  // Returns after how much silence the receiver counts as lost.
  std::uint64_t silence_ns() const noexcept {
    return options.silence_ns != 0 ? options.silence_ns : limits::kSilenceNs;
  }
  // Returns the time until the deadline as frames state it, which is 0 without a deadline.
  std::uint32_t left_ms(std::uint64_t now_ns) const noexcept;
  // Sends a progress event to the observer, if there is one.
  void report_progress() const {
    if (options.observer != nullptr) options.observer->on_progress(progress());
  }
  // Derives the stage and the replica from the state. The stage is never kEnded.
  CallProgress progress() const noexcept;
  bool admits(const Id& replica) const {
    return options.observer == nullptr || options.observer->admits(replica);
  }

  // Adds the remaining time and the fields of ordered messages to a fragment, and removes the post
  // flag in plaintext. It also updates Attempts::queued_ns and Sending::first_fragments. At the
  // first fragment, it stores the transfer number and registers the call with the peer, so that
  // replies find it.
  void complete_frame(FragmentWriter frame, bool is_repeated, std::uint64_t now_ns) override;
  // Writes the trace context, CallOptions::header_option, and the option for the context block.
  void write_options(std::span<std::byte> to) const override;
  // Asks the ContextBlock, and adjusts the size of the options.
  bool settle_trailer(Outgoing& message, std::uint64_t now_ns) override;
  Bytes trailer() const noexcept override { return context->bytes(); }
};

// Returns whether the message has reached a receiver in the current attempt.
sluice_delivered was_delivered(const Call& call) noexcept;

// Returns the call that sends this message, or null for a reply, a later chunk or a cancellation.
inline Call* call_of(const Outgoing& message) noexcept {
  return static_cast<Call*>(message.source);
}

}  // namespace sluice::agentlib
