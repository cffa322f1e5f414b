// Implements the protocol sluice.1 for one WebSocket (protocols/gateway.md in the manual): the
// client's agent with its calls, offers and flow-control credit. The client's own calls have odd
// ids, and the calls that it serves have even ids. There is no socket here, and everything that the
// client sends is untrusted. Use it from one thread only.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "dataplane/gateway/agents/authentication.hpp"
#include "dataplane/gateway/agents/caller.hpp"
#include "dataplane/gateway/common/json.hpp"
#include "dataplane/gateway/websocket/handover.hpp"
#include "dataplane/gateway/websocket/offer_set.hpp"
#include "dataplane/gateway/websocket/pacer.hpp"
#include "dataplane/gateway/websocket/presence.hpp"
#include "dataplane/gateway/websocket/settlement.hpp"
#include "sdk/core/engine/common/message.hpp"

namespace sluice::gateway {

inline constexpr std::string_view kSubprotocol = "sluice.1";
// This revision of the protocol adds pings, pass renewal, warnings and moves between gateways.
inline constexpr std::uint32_t kRevision = 2;
inline constexpr std::size_t kFrameHeaderBytes = 8;

enum class Kind : std::uint8_t {
  kHello = 1,  // The client presents or renews its credential.
  kOffer,      // The client replaces its set of capabilities.
  kReady,      // The gateway confirms a hello or an offer.
  kCall,
  kPart,  // The frame has the next part of a message or of a reply.
  kFail,
  kCancel,
  kCredit,  // The receiver allows more bytes for one call.
  kAlive,   // This keep-alive can also carry signals, such as pings and warnings.
};

// The JSON and the payload point into the message from which the frame was read.
struct ClientFrame {
  Kind kind = Kind::kAlive;
  bool is_last = false;
  std::uint32_t call = 0;
  JsonObject json;
  std::string_view payload;
};
// Returns nullopt if the message is not a valid frame.
std::optional<ClientFrame> read_frame(std::string_view message);
// Returns an integer from 0 to `most`, or nullopt for any other value. A missing or null value is
// 0.
std::optional<std::uint64_t> number_up_to(Json value, std::uint64_t most);
// Encodes a frame's header and JSON, which precede its payload.
std::string frame_head(Kind kind, bool is_last, std::uint32_t call, std::string_view json);
// Writes the fields `from` and `caller`. `caller` is null for a plaintext message.
void write_sender(JsonWriter& json, const Id& from, const sluice_caller* caller);

// These codes are defined in RFC 6455, section 7.4.1.
enum class CloseCode : std::uint16_t {
  kGoingAway = 1001,
  kProtocol = 1002,
  kPolicy = 1008,
  kTooLarge = 1009,
};

// A FrameClient writes to its WebSocket through this interface. No function calls back.
class FrameSink {
 public:
  virtual void send(std::string_view head, std::string_view payload) = 0;
  // Sends a WebSocket ping, whose answer causes FrameClient::on_input().
  virtual void ping() = 0;
  // Nothing is sent or received afterwards.
  virtual void close(CloseCode code) = 0;
  // Returns false while too much output waits for the client.
  virtual bool has_room() const = 0;
  // Reports that the client is authenticated, and raises the message size limit to `most_bytes`.
  virtual void admit(const std::shared_ptr<Account>& account, std::size_t most_bytes) = 0;

 protected:
  ~FrameSink() = default;
};

class FrameClient final : private Authentication::Listener, private AgentOwner {
 public:
  static constexpr std::size_t kMostHelloBytes = 16 << 10;

  FrameClient(Services& services, FrameSink& sink, const IpAddress& from);
  virtual ~FrameClient();
  FrameClient(const FrameClient&) = delete;
  FrameClient& operator=(const FrameClient&) = delete;

  // Takes the next bytes of a message.
  void take(std::string_view piece, bool is_text, bool ends_message);
  // Call this when any bytes arrive, including those of WebSocket control frames. Clients of the
  // first revision are not watched, because some of them cannot parse a ping.
  void on_input() {
    if (is_open() && supports_revision_) presence_.handle_input();
  }
  // Call this when the sink has room again.
  void on_room();
  // Call this when the client has closed.
  void on_closed() noexcept {
    state_ = State::kClosed;
    authentication_.stop();
  }
  // Call this when the gateway is stopping. It lets the client move to another gateway, or else
  // withdraws all capabilities, and closes when no call is open.
  void drain();
  // Tells the client whether the gateway is out of service.
  void service_changed();
  // Applies changed sign-in settings to the open calls; see SignIn::review.
  void review() { authentication_.review(); }
  // Tells the client why, and closes.
  void close(const Failure& failure, CloseCode code);

 private:
  static constexpr std::int64_t kFirstCredit = 1 << 20;

  enum class State : std::uint8_t { kAwaitingHello, kAuthenticating, kOpen, kClosed };

  // Tracks the credit of one call in both directions, in the units of cost_of().
  struct Flow {
    std::int64_t send_credit = kFirstCredit;     // The gateway may still send this much.
    std::int64_t receive_credit = kFirstCredit;  // The client may still send this much.
    std::int64_t owed = 0;  // The client has used this much since it last got credit.
  };
  // Describes a call that the client has made.
  struct OutgoingCall : Flow {
    std::unique_ptr<CallHandle> call;
    std::string to;  // This is the call's address.
    Mode mode = Mode::kRequest;
    bool is_logged = false;         // The audit log has a line that says that the call is running.
    bool has_answer = false;        // The client has got a part of the reply.
    bool is_whole = false;          // The client has sent the last part.
    std::list<std::string> unsent;  // The engine has no room for these parts yet.
    std::unique_ptr<CallRecord> record;
  };
  // Describes a call that the client is handling.
  struct IncomingCall : Flow {
    // This is the engine's id of the request, or 0 for a complete one-way message.
    std::uint64_t request = 0;
    // These three fields identify a one-way message to the engine when it is done: its handler's
    // slot, its size, and the key of the capability that it was sent to.
    std::uint32_t place = 0;
    std::size_t size = 0;
    std::uint64_t sent_to = 0;
    std::optional<TraceContext> context;
    std::uint8_t priority = SLUICE_NORMAL_PRIORITY;
    bool wants_reply = false;
    bool is_whole = false;    // The client has got the last part.
    bool has_answer = false;  // The client has sent a part of the reply.
  };
  // Describes `count` consecutive backlog copies, from the number `copy`, that have become
  // consecutive calls, from the id `call`. The client has not been told yet.
  struct Starts {
    std::uint64_t copy = 0;
    std::uint32_t call = 0;
    std::uint32_t count = 0;
  };

  // These functions implement Authentication::Listener.
  void on_admitted() override;
  void on_rejected(const Failure& failure) override { on_end(failure); }
  void on_end(const Failure& failure) override;
  void on_access_changed() override;
  void on_renewed(const std::optional<Failure>& refusal) override;
  CallRecord attempt() override;
  // These functions implement AgentOwner.
  bool has_room() const override { return sink_.has_room(); }
  void on_event(agentlib::Event& event) override;
  void on_turn() override;

  bool is_open() const noexcept { return state_ == State::kOpen; }
  bool is_closed() const noexcept { return state_ == State::kClosed; }

  // The following functions are defined in frames.cpp.

  void send(Kind kind, std::uint32_t call, std::string_view json = {}, bool is_last = false,
            std::string_view payload = {});
  void send_ready(std::uint32_t call);
  // Sends a fail frame, and counts the failure if it is a refusal.
  void refuse(std::uint32_t call, const Failure& failure);
  void close_for_violation(std::string_view what);
  // Appends to `message_`. At a memory limit, it keeps only the header and sets `no_memory_`.
  void collect(std::string_view piece);
  // Fails the call of a frame that was discarded for lack of memory.
  void skip(std::string_view header_bytes, const Failure& refusal);
  // Fails an open call of either direction, and tells both sides.
  void abandon(std::uint32_t call, Failure refusal);
  // Checks that a new call's id is odd and increasing. Otherwise, it closes and returns false.
  bool check_call_id(std::uint32_t call);
  void take_frame(const ClientFrame& frame);
  void take_credit(const ClientFrame& frame);
  // Deducts a frame from the client's credit. Without credit, it closes and returns false.
  bool charge(Flow& flow, const ClientFrame& frame);
  // Returns the used credit to the client once it reaches 256 KiB. Call this only when none of the
  // client's parts is queued.
  void return_credit(Flow& flow, std::uint32_t call);

  // The following functions are defined in frames_life.cpp.

  void take_hello(const ClientFrame& frame);
  // Returns the Unix time at which the client's pass or token expires.
  std::uint32_t expires_s() const noexcept;
  // Reports a newly accepted credential to the sink, and schedules the request to renew it.
  void admit();
  void take_renewal(const ClientFrame& frame);
  // Asks the client to renew its credential, and repeats that at growing intervals.
  void ask_for_pass(std::string_view warning);
  // Forwards a warning from the agent to the client.
  void take_warning(const agentlib::Event& event);
  // Handles the fields of an alive frame: `pong`, `backlog`, `hand_over` and `moved`.
  void take_signal(const ClientFrame& frame);
  // Sends an alive frame after 10 s without output, and closes after 30 s without input.
  void keep_alive();
  // Drains the agent of a stopping gateway if the client has not begun a handover in time.
  void stop_waiting();
  // Warns a client with subscriptions that it may have missed records.
  void warn_of_gap();
  void advance_handover();

  // The following functions are defined in frames_asking.cpp.

  void take_call(const ClientFrame& frame);
  // Applies the incoming call in the frame's field `parent`, if any. Its priority and trace context
  // are defaults for `ask`, and it becomes `ask.parent` only if it wants a reply. Fails if the
  // field is invalid, or if the parent has ended and `ask` is a request.
  std::optional<Failure> follow_parent(const ClientFrame& frame, Ask& ask) const;
  // Begins a call, unless the client's access has ended or `context` is a refusal.
  std::expected<std::unique_ptr<CallHandle>, Failure> begin_call(
      std::uint32_t call, Ask ask, const std::expected<CheckedContext, Failure>& context);
  // Queues the next part of the client's streamed message.
  void take_upload(OutgoingCall& asked, const ClientFrame& frame);
  // Writes the queued parts to the engine while it has room.
  void upload(std::uint32_t call);
  // Sends a part of the reply, or the failure, to the client.
  void forward_reply(std::uint32_t call, const std::expected<Part, Failure>& part);
  // Logs and destroys one of the client's calls, which cancels it if it is still open.
  void forget(std::uint32_t call);
  void log_running_calls();
  // Tells the client which of its queued records have an outcome.
  void report_settled();
  // Returns null if the call gets neither an audit line nor a span.
  std::unique_ptr<CallRecord> record_of(const ClientFrame& frame, const Ask& ask,
                                        const CallTrace& trace, std::string_view for_user) const;

  // The following functions are defined in frames_serving.cpp.

  // Frees the concurrency slot of a cancelled request whose handler is not running.
  void release_slot(std::uint64_t request);
  static IncomingCall served_of(const agentlib::Message& message) noexcept;
  // Returns the JSON of the call frame that delivers this message.
  JsonWriter fields_of(const agentlib::Message& message);
  // Returns whether the pacer, or a handover, allows another message to go to the client.
  bool may_send() const noexcept;
  // Queues a message until may_send() is true.
  void hold(agentlib::MessagePtr message);
  // Delivers the held messages that may go now, and pings the client if some remain.
  void release_held();
  // Stops delivering to an unresponsive client until its pong, and returns held requests to their
  // callers where possible, so that other replicas can take them.
  void stall();
  void deliver(agentlib::Message& message);
  // Forwards the next parts of a streamed message to the client, as far as credit and room allow.
  void download(std::uint32_t call);
  // Passes a part of the client's reply, or its failure, to the caller.
  void take_answer(IncomingCall& served, const ClientFrame& frame);
  void take_failure(const IncomingCall& served, const ClientFrame& frame);
  // Reports the outcome of a one-way message to the engine, which frees its slot.
  void done(const IncomingCall& served, bool has_failed, std::uint16_t code = 0);
  // Ends a call that the disconnected client will not answer. Unless `has_begun` is set, a request
  // is returned to its caller for another replica where possible.
  void give_up(const IncomingCall& served, bool has_begun, std::string_view why);

  // The following functions are defined in frames_backlog.cpp.

  // The backlog consists of one-way messages whose senders already have a confirmation. The client
  // gets a numbered copy of each at once, so that they outlive the connection, and the gateway says
  // later when each one starts. This function sets how many messages the client has queued on its
  // own.
  void set_backlog(std::uint64_t count);
  void send_copy(agentlib::Message& message);
  // Sends copies of the waiting one-way messages that have none yet, while the sink has room.
  void copy_backlog();
  // Adds the message to `starts_`. Returns false if the client has no copy of it.
  bool start_copy(const agentlib::Message& message, std::uint32_t call);
  void send_starts();
  // Tells the client, during a handover, to schedule its one-way messages itself from now on.
  void release_backlog();
  // Gives the client a one-way message after release_backlog().
  void release(agentlib::Message& message);
  // Frees a one-way message's slot in the engine, and counts it in the client's backlog instead.
  void leave_to_client(const IncomingCall& served);

  AgentPool& pool_;
  CallLog& call_log_;
  FrameSink& sink_;
  const IpAddress from_;
  Authentication authentication_;
  OfferSet offers_;
  ClientHandover handover_;
  ClientPresence presence_;
  BatchSettlement settlement_;
  std::optional<MemoryCharge> memory_;  // This charge covers `message_` and the unsent parts.
  std::size_t unsent_bytes_ = 0;
  std::string message_;               // An incomplete WebSocket message is collected here.
  std::optional<Failure> no_memory_;  // This is set if that message has exceeded a memory limit.
  State state_ = State::kAwaitingHello;
  bool supports_revision_ = false;  // The client supports kRevision.
  // The client reports when a cancelled handler has ended, and its slot stays taken until then.
  bool confirms_cancel_ = false;
  // This connection serves under a temporary name while the client moves between gateways.
  bool is_stand_in_ = false;
  bool has_moved_ = false;      // The client has reported that it is connected to another gateway.
  bool keeps_backlog_ = false;  // The client accepts copies of the backlog.
  std::uint64_t first_backlog_ = 0;  // The hello frame has stated a backlog of this size.
  std::uint64_t copies_ = 0;         // This is the number of the latest copy.
  std::uint64_t visited_ = 0;        // copy_backlog() has seen this many received messages.
  Starts starts_;
  // While the gateway drains, new calls are refused from this time unless a handler is running.
  std::uint64_t calls_until_ns_ = kNever;
  std::uint32_t parallel_ = 0;  // The client handles this many messages at once by default.
  // These are the latest call ids that the client and the gateway have chosen.
  std::uint32_t last_client_call_ = 0;
  std::uint32_t last_gateway_call_ = 0;
  std::uint64_t heard_ns_ = 0;  // The latest input and output happened at these times.
  std::uint64_t sent_ns_ = 0;
  Timer alive_timer_;
  std::unordered_map<std::uint32_t, OutgoingCall> asked_;
  std::unordered_map<std::uint32_t, IncomingCall> served_;
  // Maps the engine's request ids to the keys of `served_`.
  std::unordered_map<std::uint64_t, std::uint32_t> served_by_request_;
  // Maps each cancelled call whose handler is still running to its request.
  std::unordered_map<std::uint32_t, std::uint64_t> cancelled_;
  // The next parts of these incoming calls wait for room in the sink.
  std::vector<std::uint32_t> awaiting_room_;
  Timer long_call_timer_;  // This timer runs log_running_calls().
  CallPacer pacer_;
  std::list<agentlib::MessagePtr> held_;  // These messages wait for the pacer.
  std::optional<MemoryCharge> held_memory_;
  Timer stall_timer_;
  Timer stop_timer_;           // This timer runs stop_waiting().
  std::uint32_t renewal_ = 0;  // This is the id of the renewing hello that has no answer yet, or 0.
  Timer renewal_timer_;        // This timer fails a renewal that the router does not answer.
  Timer ask_timer_;            // This timer runs ask_for_pass(), at the interval below.
  std::uint64_t ask_pause_ns_ = 0;
  // The client has been told of this many dropped messages and subscription gaps.
  std::uint64_t told_dropped_ = 0;
  std::uint64_t told_gaps_ = 0;
};

// Returns how much credit a call frame or part frame uses.
constexpr std::int64_t cost_of(std::string_view payload, bool is_last) noexcept {
  return payload.empty() && is_last ? 0 : std::max<std::int64_t>(std::ssize(payload), 1024);
}

}  // namespace sluice::gateway
