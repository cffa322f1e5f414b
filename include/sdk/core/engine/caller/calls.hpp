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
#include "sdk/core/engine/caller/lookahead_series.hpp"
#include "sdk/core/engine/caller/offer_sender.hpp"
#include "sdk/core/engine/caller/record_sender.hpp"
#include "sdk/core/engine/caller/run_lengths.hpp"
#include "sdk/core/engine/common/slots.hpp"

namespace sluice::agentlib {

// What a nested call inherits from the request on whose behalf it is made.
struct ParentRequest {
  bool is_awaited = false;             // If false, the call is cancelled at once.
  std::uint64_t deadline_ns = kNever;  // The call's own deadline is cut to this one.
  ParentAddresses addresses = {};      // The statistics attribute the call to these.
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

  // Starts a call and returns its id. The outcome arrives as an event. The call may already have
  // failed on return. The options must satisfy is_consistent().
  std::uint64_t submit(CallOptions&& options, std::uint64_t now_ns,
                       const ParentRequest* parent = nullptr);
  // Starts a call with the id of its expression, or fails it with the error. Returns false if the
  // call no longer waits for that.
  bool resolved(std::uint64_t id, const Result<Id>& meant, std::uint64_t now_ns);
  // Fails the call with SLUICE_CANCELLED, and tells its receiver. Ignores a call that has ended.
  void cancel(std::uint64_t id, std::uint64_t now_ns);
  // While a denial is set, open and new calls fail with it at once.
  void set_denial(std::optional<Failure> denial, std::uint64_t now_ns);
  // Call this when the parent of a nested call ends. The call is cancelled, or gets its own
  // deadline back. Its timer does the cancelling, so no peer changes here.
  void release_child(std::uint64_t child, bool cancels);
  // Cancels requests, unfinished streams and calls to missing agents, or with `all` every call.
  // From then on, each failed one-way call counts as a loss of which the program is warned.
  void cancel_for_shutdown(bool all, std::uint64_t now_ns);
  // Repeats all offers at once, for example through a new router. All calls also forget that a
  // router has reported their receiver as missing.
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
  // Calls handle_timer() for each call whose timer has expired.
  void advance(std::uint64_t now_ns);
  // Writes the next offer that is due. Returns false if there is none.
  bool write_offer(Datagram& out, std::uint64_t now_ns);
  // Call this when the frame `ack` completes the acknowledgement of a message or chunk. A message
  // goes to mark_delivered(), and a one-way message may continue its run. A chunk makes room for
  // the stream's writer.
  void handle_arrived(Peer& peer, const Outgoing& message, FrameView ack, std::uint64_t now_ns);

  // Call this after each frame. Ends the calls of the records that the peer has released.
  void confirm_released(Peer& peer) {
    RecordSender::confirm_released(
        peer, [this](Call& call) { succeed(SLUICE_EVENT_DELIVERED, call, nullptr); });
  }
  RecordSender& records() noexcept { return records_; }

  // Starts a new attempt, and drops the state of the current one.
  void restart(Call& call, std::uint64_t now_ns);
  // Takes the message back from its named receiver, and offers it to that agent instead.
  void return_to_offers(Call& call, std::uint64_t now_ns);
  // Ends the call's offers, and sends the message to this agent. A routed tool call fails as denied
  // if the agent cannot serve it.
  void choose(Call& call, Peer& peer, std::uint64_t now_ns);
  // Ends the call's offers, because this replica has received the whole message in one of them.
  // Registers the call with the replica, and continues with mark_delivered().
  void bind(Call& call, Peer& peer, std::uint64_t transfer, std::uint64_t now_ns);
  // Like bind(), for a late answer to a superseded offer. Returns the call if it is still open.
  Call* bind_late(Peer& peer, std::uint64_t transfer, std::uint64_t now_ns);
  // Sends an encrypted call to all replicas to this one, as a child call. Does nothing if the
  // replica's program already has one.
  void add_child(Call& call, Peer& member, std::uint64_t now_ns);
  // The receiver has the message. A one-way call succeeds, a request waits for its reply, and a
  // stream sends its further chunks.
  void mark_delivered(Call& call, Peer& peer, std::uint64_t transfer, std::uint64_t now_ns);
  // Counts the success, queues an event of this kind, and destroys the call.
  void succeed(sluice_event_kind kind, Call& call, MessagePtr message);
  // Counts the failure, queues its event, and destroys the call. The receiver gets a cancellation
  // if it may still work on the call. The failure is corrected for earlier attempts that may have
  // run, and is not retryable if a call that is not idempotent may have been delivered.
  void fail(Call& call, Failure failure, std::uint64_t now_ns);
  // Cancels the attempt and tries another replica if that is safe, and otherwise fails the call.
  // Only calls to a capability are retried: if undelivered, or once more if they are repeatable.
  void retry_or_fail(Call& call, Failure failure, std::uint64_t now_ns);
  // Fails a call that does not wait for the next process of a receiver that shuts down. Its
  // RetryPolicy supplies the error.
  void fail_at_shutdown(Call& call, std::uint64_t now_ns);
  // Call this after any other change to a call. Sets its timer and reports its progress.
  void update(Call& call, std::uint64_t now_ns);
  // Notes a replica's answer. With `allows_run`, the next call may go there without an offer.
  void note_answer(Call& call, const Peer& replica, bool allows_run, std::uint64_t now_ns);
  // Destroys a lookahead call, and remembers the replica that has accepted it, if there is one.
  void end_lookahead(Call& call, const Peer* accepter, std::uint64_t now_ns);

  // Streamed replies. Passes a chunk to the program, which calls note_chunk_fetched() for it.
  void emit_chunk(Call& call, MessagePtr message);
  void note_chunk_fetched(std::uint64_t id) noexcept {
    if (Call* call = calls_.find(id)) --call->unread_parts;
  }
  // Returns how many chunks of the call, or of its collector, the program has not fetched.
  std::uint32_t unread_chunks(const Call& call) const noexcept;
  // Returns the object that joins and accounts for the chunks of replies.
  ChunkJoiner& joiner() noexcept { return joiner_; }

  // Streamed requests (uploads.cpp). Adds a chunk to a call that was submitted with SLUICE_MORE.
  // Returns kFull while too many chunks are unacknowledged; with SLUICE_DONT_WAIT, an event then
  // reports room. Returns kNobodyWaits if the call or its stream has ended.
  ReplyOutcome write(std::uint64_t id, Payload& payload, std::uint32_t flags, std::uint64_t now_ns);
  // Returns false if write() would return kFull.
  bool is_writable(std::uint64_t id) const noexcept;
  // Returns whether the stream's first chunk has reached an agent that accepts compressed ones.
  bool may_compress_chunks(std::uint64_t id) const noexcept;

 private:
  // Starts an attempt. The message goes directly to an established agent or to a replica with a
  // known free slot. Otherwise the call enters Connecting, ReplicaSelection or FanOut, and makes
  // its first offer. It fails if there are too many peers, or a plaintext broadcast exceeds one
  // datagram.
  void begin(Call& call, std::uint64_t now_ns);
  // Sends the message without an offer if a replica allows that, and returns whether it did. It
  // also sets Call::run, and requests the router's terms, on which runs depend.
  bool skip_offer(Call& call, std::uint64_t now_ns);
  // If calls like this one are frequent and may skip their offers, looks ahead for the next one and
  // returns true. `has_slot` says whether an earlier lookahead offer has found a slot for this one.
  bool keep_looking_ahead(const Call& call, bool has_slot, std::uint64_t now_ns);
  // Retries a repeatable request whose replica is silent, once another replica has answered an
  // offer. An outage of the router or of the only replica thus uses up no attempt.
  void reconsider(Call& call, std::uint64_t now_ns);
  // Makes an offer without a message, for a later call with these options.
  void look_ahead(const CallOptions& like, std::uint64_t now_ns);
  // Queues the call's first or next offer, and sets its timer. A plaintext broadcast that no longer
  // fits into a datagram goes back to begin().
  void offer(Call& call, std::uint64_t now_ns);
  // Hands the message to the peer's Sender, compressed if possible, and enters Sending. A stream to
  // an agent that accepts only whole messages enters Buffering instead.
  void send_to(Call& call, Peer& peer, std::uint64_t now_ns);
  // Returns true for a routed tool call that this replica cannot or may not serve.
  bool lacks_tool_server(const Call& call, const Peer& member) const;
  // Acts on the call's overdue Deadline: repeats the offer, probes the receiver, ends the
  // collection of replies, or retries or fails the call. Otherwise it only sets the timer again.
  void handle_timer(Call& call, std::uint64_t now_ns);
  // Ends a call to all replicas at its time limit. It fails if any known replica's reply is
  // incomplete, and otherwise succeeds without a message.
  void end_collection(Call& call, std::uint64_t now_ns);
  // Sends a cancellation to the call's receiver, if any fragment has gone there. Otherwise,
  // calls skip_transfer().
  void send_cancel(const Call& call);
  // Keeps ordered messages from waiting for a transfer that needs no cancellation otherwise.
  void skip_transfer(const Call& call);
  // Releases what the state holds, such as outgoing messages, partial replies, offers and tickets,
  // and cancels child calls. Leaves the call in Starting, without telling its receiver.
  void detach(Call& call);
  // Detaches the call, reports kEnded to its observer, and frees it with its timer. Queues no
  // event.
  void destroy(Call& call);
  // Queues an event in the queue that the call's options select, and counts a success in the
  // statistics. The events of child calls and posts go to emit_internal() instead. Only
  // SLUICE_EVENT_FAILED has a failure, which is moved into the event.
  void emit(sluice_event_kind kind, const Call& call, MessagePtr message,
            Failure* failure = nullptr);
  // Passes a child call's reply to the program as a chunk of its collector, or records the child's
  // failure there. Events of posts are dropped, and a failed post is counted.
  void emit_internal(sluice_event_kind kind, const Call& call, MessagePtr message,
                     Failure* failure);

  // Returns whether the limits on unacknowledged chunks and on memory allow another chunk, and
  // `spare_chunks` more.
  bool is_writable(const Call& call, std::uint32_t spare_chunks = 0) const noexcept;
  // Hands the waiting chunks to the transport once the first one has arrived. In Buffering, it
  // calls buffer_chunks() instead.
  void send_chunks(Call& call, std::uint64_t now_ns);
  // Call this when the first chunk has arrived, and before send_chunks().
  void compress_early_chunks(Call& call);
  // Enters Buffering, for a receiver that accepts only whole messages. After the last chunk, it
  // joins all of them and starts a new attempt. Fails the call if they exceed 16 MiB.
  void buffer_chunks(Call& call, std::uint64_t now_ns);
  // Subtracts an acknowledged chunk from its Upload, and calls notify_writable().
  void handle_arrived_chunk(const Peer& peer, const Outgoing& part);
  // Queues SLUICE_EVENT_WRITABLE if the program waits for it, and several chunks fit.
  void notify_writable(Call& call);

  const EngineInputs& inputs_;
  MemoryBudget& memory_;  // accounts for the chunks of uploads and replies, and limits posts
  Counters& tally_;       // counts submitted and failed calls, dropped posts and unsent messages
  EventQueue& events_;
  PeerTransport& transport_;
  const ReplicaAuthorizer& authorizer_;  // is asked only about the MCP server of a routed tool call
  const CallErrors& errors_;
  CallStatistics& statistics_;
  OfferSender& offers_;
  CallTimers timers_{inputs_, transport_};
  RecordSender records_{inputs_, transport_};
  Slots<Call> calls_;
  SlotTable slots_;  // the permissions to send to a replica without an offer
  RunLengths run_lengths_;
  LookaheadSeries series_;
  ChunkJoiner joiner_{memory_};
  std::optional<Failure> denial_;
  std::uint64_t submitted_ = 0;  // the number of calls so far
  // cancel_for_shutdown() was called, so failed one-way calls count as losses. Calls still start.
  bool is_shutting_down_ = false;
};

}  // namespace sluice::agentlib
