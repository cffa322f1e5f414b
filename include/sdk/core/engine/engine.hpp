// The core of the agents' library: requests, replies, acknowledged and long messages, as the
// manual's page on agents describes them. It has no sockets, threads or clock: give it each
// datagram that arrives and the time, send what output() returns, and call advance() at
// next_ns(). So simulations and the fuzzer run the same code as programs. One thread at a time.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "sdk/core/engine/caller/call.hpp"
#include "sdk/core/engine/caller/distant_replica.hpp"
#include "sdk/core/engine/caller/offers.hpp"
#include "sdk/core/engine/common/call_counts.hpp"
#include "sdk/core/engine/common/counters.hpp"
#include "sdk/core/engine/common/datagram.hpp"
#include "sdk/core/engine/common/failure.hpp"
#include "sdk/core/engine/common/fifo.hpp"
#include "sdk/core/engine/common/options.hpp"
#include "sdk/core/engine/common/slots.hpp"
#include "sdk/core/engine/common/timers.hpp"
#include "sdk/core/engine/server/admission.hpp"
#include "sdk/core/engine/server/intake.hpp"
#include "sdk/core/engine/transport/throttle.hpp"
#include "sluice/base/result.hpp"

namespace sluice::agentlib {

// For a program that starts at this time. A later start always has a higher one, also within the
// same millisecond.
constexpr std::uint64_t incarnation_at(std::uint64_t unix_ns) noexcept {
  return unix_ns / kNsPerMs << 20 | unix_ns % kNsPerMs;
}

struct Event {
  sluice_event_kind kind = SLUICE_EVENT_MESSAGE;
  std::uint64_t id = 0;
  void* user = nullptr;
  MessagePtr message;
  Failure failure;
  std::uint64_t behind = 0;  // so many messages had got a place before it
};

enum class ReplyOutcome : std::uint8_t { kTaken, kFull, kNobodyWaits };
enum class ReadOutcome : std::uint8_t { kPart, kNone, kEnd, kCancelled };

struct EngineStatus {
  std::uint64_t memory = 0;        // bytes of messages that are held
  std::size_t peers = 0;           // agents that are remembered
  std::uint64_t malformed = 0;     // datagrams
  std::uint64_t stale = 0;         // from an earlier incarnation, or with a wrong time
  std::uint64_t misaddressed = 0;  // to another agent
  std::uint64_t repeated = 0;
  std::uint64_t timeouts = 0;
};

class Engine {
 public:
  // Peers are remembered for longer than a datagram can travel before it is refused for its age
  // (see receive.cpp).
  static constexpr std::uint64_t kForgetNs = 240 * kNsPerSecond;

  explicit Engine(EngineOptions options);

  // Functions for the program. Submits a call and returns its id.
  std::uint64_t submit(CallOptions&& options, std::uint64_t now_ns);
  // Sets the id for the expression of a call, or the error. Returns false if the call has ended.
  bool resolved(std::uint64_t call, const Result<Id>& id, std::uint64_t now_ns);
  // Remembers how the program has written a destination, for the texts of errors.
  void note_name(const Id& destination, std::string_view text);
  bool is_open(std::uint64_t call) const noexcept { return calls_.find(call) != nullptr; }
  const Call* find_call(std::uint64_t call) const noexcept { return calls_.find(call); }
  void cancel(std::uint64_t call, std::uint64_t now_ns);
  // While it is set, open and new calls fail with this at once.
  void set_denial(std::optional<Failure> denial, std::uint64_t now_ns);
  // Takes ownership of the payload only if it returns kTaken. After kFull with SLUICE_DONT_WAIT, an
  // event reports when there is room. `code`: the handler's own, with SLUICE_REFUSE.
  ReplyOutcome reply(std::uint64_t request, Payload& payload, std::uint32_t flags,
                     std::uint16_t code = 0);
  // Whether the request is unanswered, and its caller still waits.
  bool is_awaited(std::uint64_t request) const noexcept;

  // Handlers (serving.cpp). Lets the program have at most `count` messages at a time (0: any
  // number) for the capability whose id begins with these bytes; 0: for all without a limit of
  // their own. Such messages count against max_waiting and max_memory until their last reply, or
  // done().
  void limit(std::uint64_t capability, std::uint32_t count) {
    admission_.limit(capability, count, now_ns_);
  }
  void done(Message& message, bool has_failed, std::uint16_t code = 0);
  // With holds_cancelled_slots, a fetched request that is cancelled keeps its place, because its
  // handler may still be running. This frees the place, as do done() and a final reply().
  void release_slot(std::uint64_t request);
  // Call this before reply() and done(), so that the engine knows how long handlers take.
  void set_time(std::uint64_t now_ns) noexcept { now_ns_ = now_ns; }
  // Ends a fetched request or post in place of a handler, if its time has run out.
  bool drop_if_late(Message& message, std::uint64_t now_ns);
  // Returns a fetched request that no handler has begun, so that another member gets it. False if
  // its sender could not ask another one.
  bool turn_back(std::uint64_t request);
  bool may_turn_back(std::uint64_t request) const noexcept;
  // Ends a request whose handler has vanished with its program. The caller loses contact.
  void give_up(std::uint64_t request, std::string_view why);
  // For a program that passes messages on to another. While that one is stalled, take_event() gives
  // no messages, offers are turned away, and waiting requests go back.
  void set_stalled(bool is_stalled) noexcept { admission_.set_stalled(is_stalled); }
  // The load for policy least: waiting(), more after failures, and the most while stalled.
  std::uint8_t busy(std::uint64_t now_ns) noexcept;

  // Passing the name to a successor (handover.cpp). After defer_requests(), new requests wait at
  // their senders. hand_over() makes all other messages wait, too, and drains the agent.
  void defer_requests(bool defers = true) noexcept { closing_.has_successor = defers; }
  void hand_over(std::uint64_t now_ns);
  // Whether a request is open, or its reply is still on its way.
  bool has_requests() const;
  // See Admission::visit_new(). It visits nothing unless a one-way message waits.
  void visit_new_messages(const Admission::Visitor& visit) {
    if (posts_waiting_ != 0) admission_.visit_new(visit);
  }

  // The orderly end (closing.cpp). After drain(), the agent refuses new messages, and takes those
  // without confirmation until `posts_until_ns`, which further calls can make earlier.
  void drain(std::uint64_t posts_until_ns, std::uint64_t now_ns);
  bool is_draining() const noexcept { return closing_.until_ns != kNever; }
  std::uint64_t drain_deadline_ns() const noexcept { return closing_.until_ns; }
  // Whether all accepted messages are handled, or close_timeout_ns has passed.
  bool is_drained() const noexcept { return closing_.is_drained; }
  // Call this when the program handles nothing any more. Returns requests that have not begun,
  // refuses the other ones, and cancels calls that wait for a reply. Returns true while messages
  // are on their way; then call this again after the next datagram, or some milliseconds.
  bool finish(std::uint64_t now_ns);

  // Messages in parts (parts.cpp). Adds a part to a call with SLUICE_MORE, like reply().
  ReplyOutcome write(std::uint64_t call, Payload& part, std::uint32_t flags, std::uint64_t now_ns);
  // Takes the next part of a message. `tells`: after kNone there will be an event.
  ReadOutcome read(std::uint64_t request, MessagePtr& part, bool tells);
  // Takes back a first part, because the program wants the message as a whole. Returns false, and
  // leaves the part to the program, if it has read further.
  bool join(MessagePtr& first);
  // Whether write() or read() would do something else than wait.
  bool takes_part(std::uint64_t call) const noexcept;
  bool has_part(std::uint64_t request) const noexcept;

  // Whether the agent, or the sender of the request, is known to support compressed payloads.
  bool expands(const Id& agent) const noexcept;
  bool expands(std::uint64_t request) const noexcept;
  bool expands_parts(std::uint64_t call) const noexcept;
  // Whether the reply can take more parts. Also true if nobody waits for it any more.
  bool has_room(std::uint64_t request) const noexcept;
  // Returns a datagram that is not acknowledged. The payload must fit into one datagram.
  Datagram post(const Target& to, Bytes payload, std::uint16_t type, std::uint64_t now_ns,
                const PostOptions& options = {});
  // Like submit(), for a post that must be sealed.
  void submit_post(CallOptions&& options, std::uint64_t now_ns);
  // Counting for reports (counting.cpp). All calls but posts are counted when they end.
  CallCounts& call_counts() noexcept { return call_counts_; }
  // Counts the calls that are open now. Returns false if the next report cannot have any of them.
  bool count_open(std::uint64_t now_ns);
  void count_post(const PostOptions& options, std::uint64_t now_ns);
  // Counts a failure that the engine does not see. With a `member`, which may be nil, it is written
  // in the reply to a request that is counted anyway. Without one, the request was never made.
  void count_failure(const CallOptions& given, CallFailure failure, const std::optional<Id>& member,
                     std::string_view why, std::uint64_t now_ns, std::uint16_t code = 0);
  Access& access() noexcept { return access_; }
  // How many messages the program has not fetched, not answered, or still has in a place.
  std::size_t waiting() const noexcept { return requests_.size() + posts_waiting_; }
  // Returns a datagram that tells the router how busy the agent is.
  Datagram load_report(std::uint8_t busy, std::uint64_t now_ns);
  // Returns an echo request for a router, which also asks for its terms. Its routing key is the
  // time, which the reply repeats.
  Datagram echo(const Id& router, std::uint64_t now_ns);
  // Returns the next event for the program, or with `own` for the library's own calls. Call
  // fetched() when the program has received such an event of the library; until then, the event's
  // memory is counted.
  std::optional<Event> take_event(bool own = false);
  // For how many events threads of the program should be woken. One may find none, and so show that
  // the program has room for a waiting request.
  std::size_t events() const noexcept {
    return events_.size() + admission_.fetchable() + (admission_.seeks_idle_thread() ? 1 : 0);
  }
  // If so, take_event() can make an invitation due, or change events().
  bool keeps_turns() const noexcept { return admission_.has_tickets() || admission_.is_due(); }
  void fetched(const Event& event) noexcept;

  // Functions for the network. Handles a received datagram; returns false if it is not for the
  // engine.
  bool input(Bytes datagram, std::uint64_t now_ns);
  // Like input(), for a datagram that is encrypted with an unknown key, or unencrypted although it
  // should be encrypted.
  bool take_unreadable(Bytes datagram, std::uint64_t now_ns);
  bool output(Datagram& datagram, std::uint64_t now_ns);
  std::uint64_t next_ns() const noexcept;
  void advance(std::uint64_t now_ns);
  // Whether the router's terms have mattered since the last call.
  bool needs_terms() noexcept { return std::exchange(needs_terms_, false); }
  // Whether several records may share a message, which hides them from rules and rate limits.
  bool may_batch(std::uint64_t now_ns) noexcept {
    needs_terms_ = true;
    return now_ns < router_.shares_until_ns;
  }
  bool is_rate_limited() const noexcept { return throttle_.is_on(); }
  const Peer* known_peer(const Id& id) const { return find_peer(id); }
  // Resends everything unacknowledged. Call this after a change of the router.
  void repeat_all(std::uint64_t now_ns);

  // Functions for the channels (sealing.cpp).
  void set_seal(Seal seal);
  // Whether the other agent can encrypt; nullopt if its current process has not said so yet.
  std::optional<bool> peer_seals(const Id& agent) const noexcept;
  // Rejects an offer to this agent's name whose timestamp is far from this agent's time.
  void refuse_if_clocks_differ(const Datagram::Head& offer, std::uint64_t now_ns);
  // Where encryption is required, an agent that keeps sending plaintext for so long is denied.
  std::uint64_t seal_patience_ns() const noexcept {
    return 1500 * kNsPerMs + 4 * router_.farthest_ns();
  }
  // Like input(), for frames that the channels have judged.
  void take_judged(const Received& in, std::uint64_t now_ns);
  // Notes why a hello that answers this offer opens no channel; nullptr: nothing is known against
  // it. Returns whether the engine has dealings with its sender.
  bool note_hello(const Id& from, std::uint64_t offer, const char* hindrance);
  // Takes an accept or a refusal that came in clear, although sealing is required.
  void take_clear_answer(const Id& from, const Frame& frame, std::uint64_t now_ns);
  // Answers a frame that was sent to another start of this program. Returns whether it has.
  bool refuse_earlier(const Id& from, const Frame& frame);
  // `why`: a denied_type.
  void deny(const Id& to, const Frame& frame, std::uint16_t why);
  void probe(const Id& agent, std::uint64_t now_ns);
  // Returns envelope and frame for a message of a handshake.
  Datagram::Head head_for(const Id& to, FrameKind kind, std::uint64_t now_ns);

  // All options except the agent's identity may be changed at any time.
  EngineOptions& options() noexcept { return options_; }
  RouterState& router() noexcept { return router_; }
  SealState& sealing() noexcept { return sealing_; }
  EngineStatus status() const noexcept;
  Counters& tally() noexcept { return tally_; }
  // All that sluice_counters() returns.
  std::vector<sluice_counter> counters() const;

 private:
  // How long routers may report an agent as missing before a message to it fails.
  static constexpr std::uint64_t kMissingNs = 2 * kNsPerSecond;
  // Until an agent is considered lost.
  static constexpr std::uint64_t kSilenceNs = 5 * kNsPerSecond;
  static constexpr std::uint64_t kAskNs = 2 * kNsPerSecond;  // after this silence, it is probed
  // Callers with a deadline go on after an outage, and are waited for so long.
  static constexpr std::uint64_t kOutageNs = 15 * kNsPerSecond;
  static constexpr std::uint64_t kMostSilenceNs = 3600 * kNsPerSecond;
  // Of a rate or an outage, so that a call without a limit ends.
  static constexpr std::uint64_t kMostExcusedNs = 60 * kNsPerSecond;
  static constexpr std::uint64_t kCancelNs = 100 * kNsPerMs;  // for a cancellation to arrive
  static constexpr std::size_t kMostRefusals = 1024;          // that wait to be sent
  static constexpr std::uint32_t kMostParts = 64;             // parts of a message in flight
  static constexpr std::uint64_t kMostBytes = 4 << 20;        // bytes of these parts

  // Limits for the use of the memory, in eighths: a message or part is accepted only if the total
  // then stays below the limit for its kind. What the program is waiting for has the highest limit,
  // because the program can free memory only after it has arrived.
  enum Share : std::uint8_t {
    kUnread = 4,   // parts of messages that the program has not begun to read
    kReading = 6,  // parts behind the one that it reads
    kWhole = 7,    // whole messages, and what this agent sends
    kAwaited = 8,
  };

  struct Refusal {
    Id to;
    std::uint64_t transfer = 0;
    std::uint32_t heard = 0;
    std::uint32_t packet = 0;
    RefuseReason reason = RefuseReason::kNone;
    std::uint16_t type = 0;  // busy_type or denied_type
  };
  struct Closing {
    std::uint64_t until_ns = kNever;  // when unfinished work is given up
    std::uint64_t posts_until_ns = kNever;
    std::uint64_t look_ns = kNever;    // next check whether the work is done
    std::uint64_t finish_ns = kNever;  // first call of finish()
    bool is_drained = false;
    bool has_successor = false;  // Refusals say so, and posts are accepted to the end.
  };
  struct HeldSlot {
    std::uint32_t place = 0;
    std::uint64_t bytes = 0;
    std::uint64_t sent_to = 0;
  };
  struct Assembled {
    MessagePtr message;
    RefuseReason refused = RefuseReason::kNone;
  };

  // engine.cpp: events, peers and time
  void push_event(Event&& event);
  void send_reply(Request& request, Payload&& payload, std::uint8_t flags, std::uint16_t type);
  // `text` must be static.
  void send_error(Request& request, std::string_view text, std::uint16_t type);
  Peer* find_peer(const Id& id) const;
  Peer* add_peer(const Id& id, std::uint64_t now_ns);
  void schedule(Peer& peer);
  void set_timer(Peer& peer);
  void advance(Peer& peer, std::uint64_t now_ns);
  bool forget(Peer& peer, std::uint64_t now_ns);
  void drop_replies(Peer& peer, std::uint64_t now_ns);
  void drop_incoming(Peer& peer, const auto& is_meant) {
    std::erase_if(peer.incoming, [&](const Incoming& incoming) {
      if (!is_meant(incoming)) return false;
      memory_ -= incoming.message->size;
      return true;
    });
  }
  void drop_old_pieces(Peer& peer, std::uint64_t now_ns);
  void restarted(Peer& peer, std::uint32_t first_new, std::uint64_t now_ns);
  void end_transfers(Peer& peer, std::uint32_t first_new, const char* why, std::uint64_t now_ns);

  // incarnation.cpp: two programs with one identity
  void refuse_older(Peer& peer, Frame frame, std::uint64_t now_ns);
  bool take_superseded(const Frame& frame, std::uint64_t now_ns);
  void watch_accepts(Peer& peer, std::uint64_t now_ns);
  bool take_new_incarnation(std::uint64_t known, std::uint64_t now_ns);

  // causes.cpp: why a call fails
  std::uint64_t patience_ns(const Call& call, std::uint64_t from_ns,
                            std::uint64_t wait_ns) const noexcept;
  std::uint64_t accept_ns(const Call& call) const noexcept;
  static std::uint64_t silence_ns(const Call& call) noexcept {
    return call.options.silence_ns != 0 ? call.options.silence_ns : kSilenceNs;
  }
  std::uint64_t missing_until_ns(const Call& call) const noexcept;
  Failure timeout_of(const Call& call) const;
  std::string why_missing(const Call& call) const;
  std::string with_cause(const Call& call, std::string text) const;
  std::string cause_of(const Call& call) const;
  std::string name_of(const Call& call) const;

  // calls.cpp: the life of a call
  void begin(Call& call, std::uint64_t now_ns);
  void send_to(Call& call, Peer& peer, std::uint64_t now_ns);
  static void ask_for_patience(const Call& call, Peer& peer) noexcept;
  void arrived(Peer& peer, Outgoing& message, std::uint64_t now_ns);
  void delivered(Call& call, Peer& peer, std::uint64_t transfer, std::uint64_t now_ns);
  Deadline next_deadline(const Call& call, std::uint64_t now_ns) const noexcept;
  void advance(Call& call, std::uint64_t now_ns);
  void set_timer(Call& call, std::uint64_t now_ns);
  void fail(Call& call, Failure failure, std::uint64_t now_ns);
  void fail_or_ask_next(Call& call, Failure failure, std::uint64_t now_ns);
  void detach(Call& call);
  void end(Call& call);
  static sluice_delivered was_delivered(const Call& call) noexcept;
  void send_cancel(const Call& call);
  void send_cancel(Peer& peer, std::uint64_t transfer);

  // offering.cpp: how a call finds its member
  bool continues_run(Call& call, std::uint64_t now_ns);
  void offer(Call& call, std::uint64_t now_ns);
  std::uint64_t offer_wait_ns(const Call& call, std::uint64_t now_ns) const noexcept;
  std::uint32_t offer_bytes(const Call& call, std::uint64_t now_ns) const noexcept;
  bool fits_offer(const Call& call, std::uint64_t now_ns) const noexcept;
  void take_accept(Peer& peer, const Frame& frame, std::uint64_t now_ns);
  void measure_distance(Peer& replica, bool is_late, std::uint64_t now_ns) const noexcept;
  bool follows(const Peer& peer, std::uint64_t offer) const noexcept;
  void choose(Call& call, Peer& peer, std::uint64_t now_ns);
  void bind(Call& call, Peer& peer, std::uint64_t transfer, std::uint64_t now_ns);
  Call* bind_late(Peer& peer, std::uint64_t transfer, std::uint64_t now_ns);
  void end_offer(Call& call, const Peer* chosen);
  void return_ticket(const Peer& peer, std::uint64_t transfer);
  void take_busy(Call& call, Peer& peer, const Frame& frame, std::uint64_t now_ns);
  void fail_at_leaving(Call& call, std::uint64_t now_ns);
  void take_returned(Call& call, std::string why, std::uint64_t now_ns);
  static constexpr std::uint64_t busy_wait_ns(std::uint32_t times) noexcept {
    return (10 * kNsPerMs) << std::min(times, 6U);
  }

  // sealing.cpp
  bool is_settled(const Peer& peer, std::uint64_t now_ns) const noexcept;
  void end_first_contact(Peer& peer, std::uint64_t now_ns);
  bool drop_if_denied(Message& message);
  bool may_take(Call& call, const Peer& member);
  bool lacks_tool_server(const Call& call, const Peer& member) const;
  Failure denial_of(const Call& call, std::uint16_t why) const;

  // fan_out.cpp: sealed posts and calls to all members
  void end_collection(Call& call, std::uint64_t now_ns);
  void ask_member(Call& call, Peer& member, std::uint64_t now_ns);
  void tell_collector(sluice_event_kind kind, const Call& call, MessagePtr message,
                      Failure&& failure);
  const Call& reader_of(const Call& call) const noexcept;

  // serving.cpp: the member's side
  bool has_room_for_message(std::uint64_t size) const noexcept;
  bool is_for_any_member(const Peer& peer, const Envelope& envelope) const noexcept;
  void turn_away(const Peer& peer, const Frame& frame, std::uint64_t now_ns);
  Admission::Verdict judge_offer(Peer& peer, const Received& in, const Frame& frame,
                                 std::uint64_t now_ns);
  void take_offer(Peer& peer, const Received& in, const Frame& frame, std::uint64_t now_ns);
  bool is_closed_to(const Peer& peer, const Frame& frame) const noexcept;
  bool ignores_broadcast(const Envelope& envelope, const Frame& frame,
                         std::uint64_t now_ns) const noexcept;
  bool admits(Peer& peer, const Received& in, const Frame& frame, std::uint64_t now_ns);
  bool admits_offered(Peer& peer, std::uint64_t sent_to, const Frame& frame, std::uint64_t now_ns);
  static void note_refused(Peer& peer, const Frame& frame, std::uint64_t now_ns) noexcept;
  bool begin_handler(Message& message);
  void erase(Request& request);
  void note_outcome(bool has_failed) noexcept;
  void return_stalled(std::uint64_t now_ns);
  bool give_back(Message& message, std::string_view why);

  // callers.cpp: whether callers still wait, and nested calls
  void watch_deadlines(Peer& peer, std::uint64_t now_ns);
  void watch_caller(Peer& peer, std::uint64_t now_ns);
  void end_unwanted(Peer& peer, std::uint64_t transfer);
  bool follow_parent(Call& call, std::uint64_t now_ns);
  void release_children(Request& request, bool cancels);
  void release_child(std::uint64_t child, bool cancels);

  // handover.cpp
  void hold_for_successor(Peer& peer, const Call& refused, std::uint64_t now_ns);

  // closing.cpp
  void watch_drain(std::uint64_t now_ns);
  void end_drain();
  static bool is_receiving(const Peer& peer, std::uint64_t now_ns) noexcept;
  static bool is_sending(const Peer& peer, std::uint64_t now_ns);

  // replies.cpp
  void take_reply(Call& call, PartsIn& reply, const Frame& frame, MessagePtr message,
                  std::uint64_t now_ns);
  void take_error(Call& call, PartsIn& reply, const Message& error, std::uint64_t now_ns);
  void hand_over_parts(Call& call, PartsIn& reply, std::uint64_t now_ns);
  void hand_over_last(Call& call, PartsIn& reply, MessagePtr message);
  void tell_part(Call& call, MessagePtr message);
  MessagePtr joined(PartsIn& message);
  void drop(PartsIn& message);

  // parts.cpp: messages in parts, of this agent and for it
  bool takes_part(const Call& call) const noexcept;
  void send_parts(Call& call, std::uint64_t now_ns);
  void collect(Call& call, std::uint64_t now_ns);
  void part_arrived(const Peer& peer, const Outgoing& part);
  void tell_room(Call& call);
  void begin_input(Request& request, MessagePtr first);
  bool has_room_for(const Request& request, std::uint32_t part, std::uint32_t size);
  void take_message_part(Peer& peer, const Received& in, const Frame& frame, std::uint64_t now_ns);
  void hand_over_input(Request& request);
  void hand_over_whole(Request& request);
  void close_input(Peer& peer, Request& request);
  static void abandon(Peer& peer, std::uint64_t transfer);

  // receive.cpp: what arrives
  void take_frame(const Received& in, std::uint64_t now_ns);
  Peer* heard(const Envelope& envelope, const Frame& frame, std::uint64_t now_ns);
  void take_piece(Peer& peer, const Received& in, const Frame& frame, std::uint64_t now_ns);
  MessagePtr take_request_piece(Peer& peer, const Received& in, const Frame& frame,
                                std::uint64_t now_ns);
  void take_reply_piece(Peer& peer, const Received& in, const Frame& frame, std::uint64_t now_ns);
  Call* find_asked(Peer& peer, std::uint64_t transfer, std::uint64_t now_ns);
  Assembled assemble(Peer& peer, const Frame& frame, const Received& in, std::uint64_t now_ns);
  RefuseReason expand_message(MessagePtr& message);
  void take_message(Peer& peer, const Received& in, const Frame& frame, MessagePtr message,
                    std::uint64_t now_ns);
  void take_post(const Received& in);
  void take_mirrored(Received in);
  void take_refusal(Peer& peer, const Frame& frame, std::uint64_t now_ns);
  void take_refused_offer(Peer& peer, const Frame& frame, RefuseReason reason,
                          std::uint64_t now_ns);
  Failure failure_by(const Call& call, const Frame& refusal) const;
  void take_cancel(Peer& peer, const Frame& frame);
  void end_request(Peer& peer, std::uint64_t transfer);
  void take_list(Peer& peer, Bytes list, std::uint64_t now_ns);
  void take_notice(const Received& in, std::uint64_t now_ns);
  void take_notice_of(Peer& peer, std::uint32_t packet, const Envelope& about, NoticeReason reason,
                      std::uint64_t now_ns);
  void take_rate_limit(const Envelope& about, std::uint64_t now_ns);
  void take_too_big(std::size_t bytes, std::uint64_t now_ns);
  void note_undelivered(Call& call, NoticeReason reason, std::uint64_t now_ns);
  std::vector<Call*> offered_to(const Id& agent) const;
  void take_echo(const Envelope& envelope, std::uint64_t now_ns);
  void refuse(const Id& to, const Frame& frame, RefuseReason reason);
  void refuse(const Id& to, const Frame& frame, RefuseReason reason, Counter why,
              std::uint16_t type = 0);
  void acknowledge_later(Peer& peer, const Frame& frame, bool soon, std::uint64_t now_ns);
  bool takes_first(const Frame& frame) const noexcept;
  bool fits(std::uint64_t size, Share share, std::uint64_t beside = 0) const noexcept;

  // records.cpp: published records
  void state_room(Frame& acknowledgement, std::uint64_t now_ns) noexcept;
  void take_record_piece(Peer& peer, const Received& in, Frame frame, std::uint64_t now_ns);
  void release_records(Peer& peer, bool gives_up);
  void split_batch(Message& batch);
  void admit_record(MessagePtr record);

  // output.cpp: what is sent
  void write_head(Datagram& out, const Id& to, FrameKind kind, Peer* peer, std::uint64_t now_ns);
  void write_refusal(Datagram& out, std::uint64_t now_ns);
  bool write_invitation(Datagram& out, std::uint64_t now_ns);
  bool write_offer(Datagram& out, std::uint64_t now_ns);
  bool write_for(Peer& peer, Datagram& out, std::uint64_t now_ns);
  std::optional<Sender::Piece> next_piece(Peer& peer, std::uint64_t now_ns);
  void write_piece(Peer& peer, const Sender::Piece& piece, Datagram& out, std::uint64_t now_ns);
  static Bytes fill_frame(Peer& peer, const Sender::Piece& piece, Frame& frame,
                          std::uint64_t now_ns);
  void add_options(Datagram& out, const std::optional<TraceContext>& trace, const JobOption* job,
                   std::size_t room);
  void write_list(Peer& peer, Datagram& out, std::uint64_t now_ns);
  std::uint16_t credit() const noexcept;
  std::uint32_t piece_bytes(std::uint32_t jumbo_bytes = 0) const noexcept;

  // sharing.cpp: several messages in one datagram
  void share(Peer& peer, const Sender::Piece& first, Datagram& out, std::uint64_t now_ns);
  void take_frames(Received in, std::uint64_t now_ns);

  void count(const Call& call, const Failure* failure, std::uint64_t now_ns);
  void count_handled(const Message& message, bool has_failed, std::uint16_t code);
  void count_one(const Call& call, const CallKey& key, const Failure* failure,
                 std::uint64_t now_ns);
  void tell(sluice_event_kind kind, const Call& call, MessagePtr message, Failure&& failure);

  KeepsBlocks keeps_blocks_;
  EngineOptions options_;
  RouterState router_;
  SealState sealing_;
  std::uint64_t memory_ = 0;  // must outlive the messages, which subtract their sizes from it
  std::unordered_map<Id, std::unique_ptr<Peer>, IdHash> peers_;
  mutable Peer* last_peer_ = nullptr;  // the last result of find_peer()
  Timers<Peer> peer_timers_;
  Timers<Call> call_timers_;
  Slots<Call> calls_;
  Slots<Request> requests_;
  std::unordered_map<std::uint64_t, HeldSlot> cancelled_slots_;  // by request
  Offers offered_{options_.secret};
  Runs runs_;
  DistantReplica distant_replica_;
  Access access_;
  std::uint64_t submitted_ = 0;  // the last Attempts::order
  std::vector<Block> shared_;    // bodies with several frames or an option, until the next input
  std::uint32_t chances_ = 0;    // to share one, which the terms did not allow
  bool needs_terms_ = false;
  Fifo<Event, 1024> events_;
  Fifo<Event> own_events_;
  Fifo<Refusal> refusals_;
  Fifo<std::uint64_t> offers_;  // calls to be offered now
  Fifo<Peer*> ready_;
  Sender::Arrived arrived_;                   // only during take_frame()
  std::uint64_t collected_ = 0;               // part of memory_: parts of replies to be joined
  std::uint64_t joined_ = 0;                  // part of memory_: parts of messages to be joined
  std::uint64_t completed_ = 0;               // only request that may grow if joined_ is too high
  std::uint32_t path_bytes_ = UINT32_MAX;     // the largest datagram, as reported by routers
  std::uint64_t path_until_ns_ = kNever;      // when larger datagrams are tried again
  std::uint32_t too_big_bytes_ = 0;           // the last datagram that a router reported
  std::uint64_t narrow_until_ns_ = 0;         // until then, the path to some agent is narrow
  std::uint64_t member_round_trip_ns_ = 0;    // to the agent that accepted the last offer
  std::uint64_t silent_member_until_ns_ = 0;  // until then, some member is thought to be silent
  std::uint64_t outage_ns_ = 0;               // when last no router answered
  std::optional<Failure> denial_;
  Throttle throttle_;
  std::uint64_t offers_throttled_ns_ = 0;  // the next offer waits until then
  std::uint64_t limited_ns_ = 0;           // when a router last reported a rate
  std::uint64_t resumed_ns_ = 0;           // when this program last went on after standing still
  std::uint64_t stood_still_ns_ = 0;
  std::uint64_t renewed_ns_ = 0;      // the incarnation
  std::uint64_t first_transfer_ = 1;  // of a new peer
  std::uint32_t first_packet_ = 1;
  std::uint32_t posts_waiting_ = 0;  // messages without reply that are not fetched, or in a place
  std::uint32_t expected_peers_ = 0;
  std::uint32_t sequence_ = 0;
  EngineStatus counters_;  // without memory and peers
  Counters tally_;
  CallCounts call_counts_;
  Admission admission_;
  FailureLoad failures_;
  std::uint64_t now_ns_ = 0;  // the latest time that the engine was given
  Closing closing_;
  std::unordered_map<Id, std::string, IdHash> names_;  // of destinations
};

}  // namespace sluice::agentlib
