// The protocol core of the agent library. It connects a transport, a caller and a server, which
// README.md describes, and forwards each function to the class that documents it. It has no
// sockets, threads or clock: give it each datagram that arrives and the time, send what output()
// returns, and call advance() at next_ns(). So simulations and the fuzzer run the same code as
// programs. One thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "sdk/core/engine/demultiplexer.hpp"
#include "sdk/core/engine/nested_calls.hpp"
#include "sdk/core/engine/transport_control.hpp"

namespace sluice::agentlib {

struct EngineStatus : ProtocolCounts {
  std::uint64_t memory = 0;  // bytes of messages that are held
  std::size_t peers = 0;     // agents that are remembered
};

class Engine {
 public:
  explicit Engine(EngineOptions options);
  ~Engine();

  // Making calls. submit() returns the call's id, and the outcome arrives as an event.
  std::uint64_t submit(CallOptions&& options, std::uint64_t now_ns) {
    if (options.parent == 0) return caller_.calls().submit(std::move(options), now_ns);
    return nested_calls_.submit(server_.requests(), std::move(options), now_ns);
  }
  // Like submit(), for a post that must be encrypted or does not fit into one datagram.
  void submit_post(CallOptions&& options, std::uint64_t now_ns);
  // Returns a plaintext post, which the user of the engine sends itself.
  Datagram post(const Target& to, Bytes payload, std::uint16_t type, std::uint64_t now_ns,
                const PostOptions& options = {}) {
    return caller_.posts().post(to, payload, type, now_ns, options);
  }
  // Supplies the id of a call's expression, or fails the call. Returns false if it no longer waits.
  bool resolved(std::uint64_t call, const Result<Id>& id, std::uint64_t now_ns) {
    return caller_.calls().resolved(call, id, now_ns);
  }
  // Remembers how the program has written a destination, so that errors can quote it.
  void note_name(const Id& destination, std::string_view text) {
    caller_.errors().note_name(destination, text);
  }
  bool is_open(std::uint64_t call) const noexcept { return caller_.calls().find(call) != nullptr; }
  void cancel(std::uint64_t call, std::uint64_t now_ns) { caller_.calls().cancel(call, now_ns); }
  // While a denial is set, open and new calls fail with it at once.
  void set_denial(std::optional<Failure> denial, std::uint64_t now_ns) {
    caller_.calls().set_denial(std::move(denial), now_ns);
  }
  // Adds a chunk to a call that was submitted with SLUICE_MORE.
  ReplyOutcome write(std::uint64_t call, Payload& part, std::uint32_t flags, std::uint64_t now_ns) {
    return caller_.calls().write(call, part, flags, now_ns);
  }
  // Returns false if write() would return kFull.
  bool is_writable(std::uint64_t call) const noexcept { return caller_.calls().is_writable(call); }
  // Returns whether the stream's first chunk has reached an agent that accepts compressed ones.
  bool may_compress_chunks(std::uint64_t call) const noexcept {
    return caller_.calls().may_compress_chunks(call);
  }
  // Returns whether the agent is known to accept compressed payloads, and may get them.
  bool may_compress_for(const Id& agent) const noexcept;
  // Returns the default values for an unknown agent.
  ReceiverStatus receiver_status(const Id& agent) const {
    const Peer* peer = transport_.peers().find(agent);
    return peer != nullptr ? CallerSide::status_of(*peer) : ReceiverStatus();
  }

  // Serving. Call set_time() before reply() and done(), so that handlers are timed correctly.
  void set_time(std::uint64_t now_ns) noexcept { inputs_.now_ns = now_ns; }
  Access& access() noexcept { return access_; }
  // Call this when the program stops or resumes serving one capability.
  void set_withdrawn(std::uint64_t capability, bool is_withdrawn, std::uint64_t now_ns) {
    server_.gatekeeper().set_withdrawn(capability, is_withdrawn, now_ns);
  }
  // Sets how many messages to the capability are handled at a time; see Admission::limit().
  void limit(std::uint64_t capability, std::uint32_t count) {
    server_.admission().limit(capability, count, inputs_.now_ns);
  }
  // While this is set, the program gets no messages, and requests go to other replicas.
  void set_stalled(bool is_stalled) noexcept { server_.admission().set_stalled(is_stalled); }
  // Stops confirming one-way messages while their consumer is out of reach.
  void set_absent(bool is_absent) noexcept { server_.gatekeeper().set_absent(is_absent); }
  // Sends a reply, a chunk of it, or an error, depending on the sluice_flag values.
  ReplyOutcome reply(std::uint64_t request, Payload& payload, std::uint32_t flags,
                     std::uint16_t code = 0) {
    return server_.handlers().reply(request, payload, flags, code);
  }
  // Frees the slot of a one-way message or a cancelled request whose handler has ended.
  void done(Message& message, bool has_failed, std::uint16_t code = 0) {
    server_.handlers().done(message, has_failed, code);
  }
  // Ends a fetched request or post whose deadline has passed, and returns whether it did.
  bool drop_if_late(Message& message, std::uint64_t now_ns) {
    return server_.handlers().drop_if_late(message, now_ns);
  }
  // Returns an unstarted request to its sender, if may_turn_back() allows that.
  bool turn_back(std::uint64_t request) { return server_.handlers().turn_back(request); }
  bool may_turn_back(std::uint64_t request) const noexcept {
    return server_.handlers().may_turn_back(request);
  }
  // Ends a request whose handler has vanished with its program. The caller loses contact.
  void give_up(std::uint64_t request, std::string_view why) {
    server_.handlers().give_up(request, why);
  }
  // Returns how many accepted messages are unfetched, unanswered, or still occupy a slot.
  std::size_t waiting() const noexcept { return server_.handlers().waiting(); }
  // Returns the value of the agent's load reports, from 0 (idle) to 255 (stalled).
  std::uint8_t busy(std::uint64_t now_ns) noexcept { return server_.handlers().busy(now_ns); }
  void visit_new_messages(const Admission::Visitor& visit) {
    server_.handlers().visit_new_messages(visit);
  }
  // Returns whether the request is unanswered, and its caller still waits.
  bool is_awaited(std::uint64_t request) const noexcept {
    return server_.requests().is_awaited(request);
  }
  // Returns whether a writer to which reply() has returned kFull should try again.
  bool has_room(std::uint64_t request) const noexcept {
    return server_.requests().has_room(request);
  }
  // Returns whether the request's caller accepts a compressed reply, and may get one.
  bool may_compress_reply(std::uint64_t request) const noexcept {
    return server_.requests().may_compress(request);
  }
  // Frees the slot that a cancelled request has kept; see EngineOptions::holds_cancelled_slots.
  void release_slot(std::uint64_t request) { server_.requests().release_slot(request); }
  // Takes the next chunk of a streamed request. With `notifies`, an event follows kNone.
  ReadOutcome read(std::uint64_t request, MessagePtr& part, bool notifies) {
    return server_.streams().read(request, part, notifies);
  }
  // Returns false if read() would return kNone.
  bool is_readable(std::uint64_t request) const noexcept {
    return server_.streams().is_readable(request);
  }
  // Takes back a stream's first chunk, in order to deliver the stream as one message.
  bool join(MessagePtr& first) { return server_.streams().join(first); }

  // A drain at the router. After the first set_drained_at_router(), invitations may wait for the
  // next one. Its answer holds for `for_ns` from the engine's time.
  bool needs_drain_check() const noexcept { return server_.admission().rotation().needs_answer(); }
  void set_drained_at_router(bool is_drained, std::uint64_t for_ns) noexcept {
    server_.admission().set_drained(is_drained, inputs_.now_ns + for_ns);
  }

  // Shutdown, and passing the agent's name to a successor.
  void drain(std::uint64_t posts_until_ns, std::uint64_t now_ns) {
    server_.shutdown().drain(posts_until_ns, now_ns);
  }
  void shorten_drain(std::uint64_t until_ns) noexcept { server_.shutdown().shorten(until_ns); }
  void defer_requests(bool defers = true, std::uint64_t serves_until_ns = 0) noexcept {
    server_.shutdown().defer_requests(defers, serves_until_ns);
  }
  void hand_over(std::uint64_t now_ns) { server_.shutdown().hand_over(now_ns); }
  bool has_requests() const { return server_.shutdown().has_requests(); }
  bool is_draining() const noexcept { return server_.drain_state().is_draining(); }
  bool is_drained() const noexcept { return server_.drain_state().is_drained; }
  std::uint64_t drain_deadline_ns() const noexcept { return server_.drain_state().until_ns; }
  // Call this when the program handles nothing any more. Returns requests that have not begun,
  // refuses the other ones, and cancels calls that wait for a reply. Returns true while messages
  // are on their way; then call this again after the next datagram, or some milliseconds.
  bool finish(std::uint64_t now_ns);
  // Ends the calls that finish() would still wait for, and counts their messages as lost.
  void cancel_all(std::uint64_t now_ns) { caller_.calls().cancel_for_shutdown(true, now_ns); }

  // Returns the next event for the program, or with `own` for the library's own calls. Call
  // fetched() when the program has received such an event of the library; until then, the event's
  // memory is counted.
  std::optional<Event> take_event(bool own = false);
  // For how many events threads of the program should be woken. One may find none, and so show that
  // the program has room for a waiting request.
  std::size_t events() const noexcept {
    return events_.size() + server_.admission().fetchable() +
           (server_.admission().seeks_idle_thread() ? 1 : 0);
  }
  // If so, take_event() can make an invitation due, or change events().
  bool keeps_turns() const noexcept {
    return server_.admission().has_tickets() || server_.admission().is_due();
  }
  void fetched(const Event& event) noexcept;

  // The network. Handles a received datagram, and returns false if it is not for the engine.
  bool input(Bytes datagram, std::uint64_t now_ns);
  // Refuses a message that cannot be decrypted, or handles such a refusal from another agent.
  bool take_unreadable(Bytes datagram, std::uint64_t now_ns) {
    return demultiplexer_.handle_unreadable(datagram, now_ns);
  }
  // Writes the next datagram to be sent. Returns false if there is none.
  bool output(Datagram& out, std::uint64_t now_ns);
  std::uint64_t next_ns() const noexcept;
  void advance(std::uint64_t now_ns);
  // Resends everything unacknowledged. Call this after a change of the router.
  void repeat_all(std::uint64_t now_ns);
  // Returns whether anything has depended on the router's terms since the last call.
  bool needs_terms() noexcept { return transport_.writer().pop_terms_request(); }
  // Returns until when the terms must also be renewed without that.
  std::uint64_t needs_terms_until_ns() const noexcept {
    return transport_.writer().terms_until_ns();
  }
  // Asks an agent for an acknowledgement, which also states its features.
  void probe(const Id& agent, std::uint64_t now_ns) { transport_.probe(agent, now_ns); }
  // The driver and the encryption layer build and refuse frames through this.
  TransportControl transport() noexcept { return TransportControl(transport_); }
  // Returns whether the agent has slowed down because a router's rate limit dropped its datagrams.
  bool is_rate_limited() const noexcept { return transport_.is_rate_limited(); }
  // Returns whether the router's terms allow batches, which hide their messages from rules and rate
  // limits. It also makes needs_terms() true, so that the driver renews the terms.
  bool may_batch(std::uint64_t now_ns) noexcept {
    transport_.writer().request_terms();
    return now_ns < inputs_.router.shares_until_ns;
  }

  // Encryption. Like input(), for frames that the encryption layer has decrypted or let pass.
  void take_judged(const Received& in, std::uint64_t now_ns);
  // Notes a handshake that answers an offer. Returns whether its sender or that offer is known.
  bool note_hello(const Id& from, std::uint64_t offer, const char* problem) {
    return caller_.selector().note_hello(from, offer, problem);
  }
  // Rejects a plaintext answer to an offer, because encryption is required.
  void take_clear_answer(const Id& from, std::uint64_t offer, std::uint64_t now_ns) {
    caller_.selector().handle_clear_answer(from, offer, now_ns);
  }

  // All options except the agent's identity may be changed at any time.
  EngineOptions& options() noexcept { return inputs_.options; }
  RouterState& router() noexcept { return inputs_.router; }
  SealState& sealing() noexcept { return inputs_.sealing; }

  // Statistics.
  EngineStatus status() const noexcept;
  Counters& tally() noexcept { return tally_; }
  // Returns all that sluice_counters() returns.
  std::vector<sluice_counter> counters() const;
  CallCounts& call_counts() noexcept { return call_counts_; }
  // Counts the calls that are open now. Returns false if the next report cannot have any of them.
  bool count_open(std::uint64_t now_ns);
  void count_post(const PostOptions& options, std::uint64_t now_ns) {
    caller_.statistics().count_post(options, now_ns);
  }
  void count_failure(const CallOptions& given, CallFailure failure, const std::optional<Id>& member,
                     std::string_view why, std::uint64_t now_ns, std::uint16_t code = 0) {
    caller_.statistics().count_failure(given, failure, member, why, now_ns, code);
  }

 private:
  KeepsBlocks keeps_blocks_;
  EngineInputs inputs_;
  MemoryBudget memory_{inputs_.options};
  Counters tally_;
  CallCounts call_counts_;
  EventQueue events_;
  Access access_;
  PeerTransport transport_{inputs_, memory_, tally_};
  CallerSide caller_{inputs_, memory_, tally_, call_counts_, events_, transport_, access_};
  NestedCalls nested_calls_{caller_.calls(), access_};
  ServerSide server_{inputs_, memory_,    tally_,  call_counts_,
                     events_, transport_, access_, nested_calls_};
  PeerLifecycle lifecycle_{transport_, caller_, server_};
  Demultiplexer demultiplexer_{inputs_, memory_, tally_, transport_, caller_, server_, lifecycle_};
};

}  // namespace sluice::agentlib
