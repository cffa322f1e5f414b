// Owns the open calls of an agent, and performs every transition between their states (call.hpp).
// The classes that interpret incoming frames choose the transitions. Any transition can end the
// call and destroy it. Has no clock; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "sdk/core/engine/caller/call_errors.hpp"
#include "sdk/core/engine/caller/call_statistics.hpp"
#include "sdk/core/engine/caller/call_timers.hpp"
#include "sdk/core/engine/caller/offer_sender.hpp"
#include "sdk/core/engine/common/slots.hpp"

namespace sluice::agentlib {

// What a nested call inherits from the request on whose behalf it is made.
struct ParentRequest {
  bool is_awaited = false;  // If false, the call is cancelled at once.
  std::uint64_t deadline_ns = kNever;
};

class Calls {
 public:
  Calls(const EngineInputs& inputs, MemoryBudget& memory, Counters& tally, EventQueue& events,
        PeerTransport& transport, const ReplicaAuthorizer& authorizer, const CallErrors& errors,
        CallStatistics& statistics, OfferSender& offers)
      : inputs_(inputs),
        memory_(memory),
        tally_(tally),
        events_(events),
        transport_(transport),
        authorizer_(authorizer),
        errors_(errors),
        statistics_(statistics),
        offers_(offers) {}

  // Starts a call and returns its id. The outcome arrives as an event.
  std::uint64_t submit(CallOptions&& options, std::uint64_t now_ns,
                       const ParentRequest* parent = nullptr);
  // Supplies the id of a call's expression, or the error. Returns false if the call has ended.
  bool resolved(std::uint64_t id, const Result<Id>& meant, std::uint64_t now_ns);
  void cancel(std::uint64_t id, std::uint64_t now_ns);
  // While a denial is set, open and new calls fail with it at once.
  void set_denial(std::optional<Failure> denial, std::uint64_t now_ns);
  // Call this when the parent of a nested call ends. The call is cancelled, or gets its own
  // deadline back. Its timer does the cancelling, so no peer changes here.
  void release_child(std::uint64_t child, bool cancels);
  // Cancels the calls for which a closing agent should not wait, or with `all` every call.
  void cancel_for_shutdown(bool all, std::uint64_t now_ns);
  // Repeats all offers at once, for example through a new router.
  void repeat_offers(std::uint64_t now_ns);
  // Returns null if the call has ended.
  const Call* find(std::uint64_t id) const noexcept { return calls_.find(id); }
  std::size_t size() const noexcept { return calls_.size(); }
  // Nothing makes a program wait when it posts, so encrypted posts beyond a limit are dropped.
  bool has_room_for_post(std::uint64_t bytes) const noexcept {
    return size() < 20'000 && memory_.fits(bytes, MemoryShare::kWhole);
  }
  // Adds the open calls to the statistics.
  void count_open(std::uint64_t now_ns);

  std::uint64_t next_ns() const noexcept { return timers_.next_ns(); }
  // Acts on all deadlines that have passed.
  void advance(std::uint64_t now_ns);
  // Writes the next offer that is due. Returns false if there is none.
  bool write_offer(Datagram& out, std::uint64_t now_ns);
  // Call this when the frame `ack` completes the acknowledgement of a message or chunk.
  void take_arrived(Peer& peer, const Outgoing& message, const Frame& ack, std::uint64_t now_ns);

  // Starts a new attempt, and drops the state of the current one.
  void restart(Call& call, std::uint64_t now_ns);
  // Takes the message back from its named receiver, and offers it to that agent instead.
  void return_to_offers(Call& call, std::uint64_t now_ns);
  // Ends the call's offers, and sends the message to this agent.
  void choose(Call& call, Peer& peer, std::uint64_t now_ns);
  // Ends the call's offers, because this replica has received the whole message in one of them.
  void bind(Call& call, Peer& peer, std::uint64_t transfer, std::uint64_t now_ns);
  // Like bind(), for a late answer to a superseded offer. Returns the call if it is still open.
  Call* bind_late(Peer& peer, std::uint64_t transfer, std::uint64_t now_ns);
  // Sends an encrypted call to all replicas to this one, as a child call.
  void add_child(Call& call, Peer& member, std::uint64_t now_ns);
  // The receiver has the message. A one-way call ends, and a request waits for its reply.
  void mark_delivered(Call& call, Peer& peer, std::uint64_t transfer, std::uint64_t now_ns);
  // Ends the call successfully with an event of this kind.
  void succeed(sluice_event_kind kind, Call& call, MessagePtr message);
  void fail(Call& call, Failure failure, std::uint64_t now_ns);
  // Tries another replica if that is safe, and otherwise fails the call.
  void retry_or_fail(Call& call, Failure failure, std::uint64_t now_ns);
  // Fails a call that does not wait for the next process of a receiver that shuts down.
  void fail_at_shutdown(Call& call, std::uint64_t now_ns);
  // Call this after any other change to a call. Sets its timer and reports its progress.
  void update(Call& call, std::uint64_t now_ns);
  // Notes a replica's answer. With `allows_run`, the next call may go there without an offer.
  void note_answer(Call& call, const Peer& replica, bool allows_run, std::uint64_t now_ns);

  // Streamed replies. Passes a chunk to the program, which calls note_chunk_fetched() for it.
  void emit_chunk(Call& call, MessagePtr message);
  void note_chunk_fetched(std::uint64_t id) noexcept {
    if (Call* call = calls_.find(id)) --call->unread_parts;
  }
  // Returns how many chunks of the call, or of its collector, the program has not fetched.
  std::uint32_t unread_chunks(const Call& call) const noexcept;
  ChunkJoiner& joiner() noexcept { return joiner_; }

  // Streamed requests (uploads.cpp). Adds a chunk to a call that was submitted with SLUICE_MORE.
  ReplyOutcome write(std::uint64_t id, Payload& payload, std::uint32_t flags, std::uint64_t now_ns);
  // Returns false if write() would return kFull.
  bool is_writable(std::uint64_t id) const noexcept;
  bool may_compress_chunks(std::uint64_t id) const noexcept;

 private:
  void begin(Call& call, std::uint64_t now_ns);
  // Sends the message without an offer if a replica allows that, and returns whether it did.
  bool continue_run(Call& call, std::uint64_t now_ns);
  void offer(Call& call, std::uint64_t now_ns);
  void send_to(Call& call, Peer& peer, std::uint64_t now_ns);
  // Returns true for a routed tool call that this replica cannot or may not serve.
  bool lacks_tool_server(const Call& call, const Peer& member) const;
  void handle_timer(Call& call, std::uint64_t now_ns);
  // Ends a call to all replicas at its time limit.
  void end_collection(Call& call, std::uint64_t now_ns);
  void send_cancel(const Call& call);
  // Releases everything that the call's state holds.
  void detach(Call& call);
  void destroy(Call& call);
  // Queues an event for the submitter of the call.
  void emit(sluice_event_kind kind, const Call& call, MessagePtr message, Failure&& failure);
  // Handles the event of a child call or a post, which the program does not see.
  void emit_internal(sluice_event_kind kind, const Call& call, MessagePtr message,
                     Failure&& failure);

  bool is_writable(const Call& call) const noexcept;
  void send_chunks(Call& call, std::uint64_t now_ns);
  // Collects the chunks for a receiver that accepts only whole messages.
  void buffer_chunks(Call& call, std::uint64_t now_ns);
  void take_arrived_chunk(const Peer& peer, const Outgoing& part);
  void notify_writable(Call& call);

  const EngineInputs& inputs_;
  MemoryBudget& memory_;
  Counters& tally_;
  EventQueue& events_;
  PeerTransport& transport_;
  const ReplicaAuthorizer& authorizer_;
  const CallErrors& errors_;
  CallStatistics& statistics_;
  OfferSender& offers_;
  CallTimers timers_{inputs_, transport_.interruptions()};
  Slots<Call> calls_;
  Runs runs_;
  ChunkJoiner joiner_{memory_};
  std::optional<Failure> denial_;
  std::uint64_t submitted_ = 0;  // the number of calls so far
  bool is_shutting_down_ = false;
};

}  // namespace sluice::agentlib
