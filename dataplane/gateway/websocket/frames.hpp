// The protocol sluice.1 of one WebSocket, as the page protocols/gateway.md describes it: a client's
// agent with its calls, offers and credit. It takes the bytes of messages and the time, and has no
// socket. All that the client sends is untrusted. One thread.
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
#include "sdk/core/engine/message.hpp"

namespace sluice::gateway {

inline constexpr std::string_view kSubprotocol = "sluice.1";
inline constexpr std::uint32_t kRevision = 2;
inline constexpr std::size_t kFrameHeaderBytes = 8;

enum class Kind : std::uint8_t {
  kHello = 1,
  kOffer,
  kReady,
  kCall,
  kPart,
  kFail,
  kCancel,
  kCredit,
  kAlive,
};

// Points into the message from which it was read.
struct ClientFrame {
  Kind kind = Kind::kAlive;
  bool is_last = false;
  std::uint32_t call = 0;
  JsonObject json;
  std::string_view payload;
};
// Nothing if the message is no frame.
std::optional<ClientFrame> read_frame(std::string_view message);
// A missing member is 0.
std::optional<std::uint64_t> number_up_to(Json value, std::uint64_t most);
// All of a frame but its payload.
std::string frame_head(Kind kind, bool is_last, std::uint32_t call, std::string_view json);
// Writes who has sent a message. `caller` nullptr: it came in clear.
void write_sender(JsonWriter& json, const Id& from, const sluice_caller* caller);

// Codes of RFC 6455, section 7.4.1.
enum class CloseCode : std::uint16_t {
  kGoingAway = 1001,
  kProtocol = 1002,
  kPolicy = 1008,
  kTooLarge = 1009,
};

// The WebSocket. No function calls back.
class FrameSink {
 public:
  virtual void send(std::string_view head, std::string_view payload) = 0;
  // Nothing is sent or received afterwards.
  virtual void close(CloseCode code) = 0;
  virtual bool has_room() const = 0;
  // The pass is good; messages may have so many bytes from now on.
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
  // Call this when the sink has room again.
  void on_room();
  // Call this when the client has closed.
  void on_closed() noexcept {
    state_ = State::kClosed;
    authentication_.stop();
  }
  // The gateway stops. Lets the client move, or else leaves all capabilities, and closes when no
  // call is open.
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

  // The credit of one call, in both directions.
  struct Flow {
    std::int64_t send_credit = kFirstCredit;
    std::int64_t receive_credit = kFirstCredit;
    std::int64_t owed = 0;  // for parts that have gone on
  };
  struct OutgoingCall : Flow {
    std::unique_ptr<CallHandle> call;
    std::string to;  // as in Ask
    Mode mode = Mode::kRequest;
    bool is_logged = false;  // as a running call
    bool has_answer = false;
    bool is_whole = false;          // the client has sent the last part
    std::list<std::string> unsent;  // parts for which the engine has no room
    std::unique_ptr<CallRecord> record;
  };
  struct IncomingCall : Flow {
    std::uint64_t request = 0;  // 0: a whole message without reply, which has only these:
    std::uint32_t place = 0;
    std::size_t size = 0;
    std::uint64_t sent_to = 0;
    std::optional<TraceContext> context;
    std::uint8_t priority = SLUICE_NORMAL_PRIORITY;
    bool wants_reply = false;
    bool is_whole = false;  // the client has got the last part
    bool has_answer = false;
  };
  // Consecutive copies that have become consecutive calls. The client has not been told yet.
  struct Starts {
    std::uint64_t copy = 0;
    std::uint32_t call = 0;
    std::uint32_t count = 0;
  };

  // Authentication::Listener
  void on_admitted() override;
  void on_rejected(const Failure& failure) override { on_end(failure); }
  void on_end(const Failure& failure) override;
  void on_access_changed() override;
  void on_renewed(const std::optional<Failure>& refusal) override;
  CallRecord attempt() override;
  // AgentOwner
  bool has_room() const override { return sink_.has_room(); }
  void on_event(agentlib::Event& event) override;
  void on_turn() override;

  bool is_open() const noexcept { return state_ == State::kOpen; }
  bool is_closed() const noexcept { return state_ == State::kClosed; }

  // frames.cpp
  void send(Kind kind, std::uint32_t call, std::string_view json = {}, bool is_last = false,
            std::string_view payload = {});
  void send_ready(std::uint32_t call);
  void refuse(std::uint32_t call, const Failure& failure);
  void close_for_violation(std::string_view what);
  void collect(std::string_view piece);
  void skip(std::string_view header_bytes, const Failure& refusal);
  void abandon(std::uint32_t call, Failure refusal);
  bool check_call_id(std::uint32_t call);
  void take_frame(const ClientFrame& frame);
  void take_credit(const ClientFrame& frame);
  bool charge(Flow& flow, const ClientFrame& frame);
  void return_credit(Flow& flow, std::uint32_t call);

  // frames_life.cpp
  void take_hello(const ClientFrame& frame);
  std::uint32_t expires_s() const noexcept;
  void admit();
  void take_renewal(const ClientFrame& frame);
  void ask_for_pass(std::string_view warning);
  void take_warning(const agentlib::Event& event);
  void take_signal(const ClientFrame& frame);
  void keep_alive();
  void stop_waiting();
  void warn_of_gap();
  void advance_handover();

  // frames_asking.cpp
  void take_call(const ClientFrame& frame);
  std::optional<Failure> follow_parent(const ClientFrame& frame, Ask& ask) const;
  void take_upload(OutgoingCall& asked, const ClientFrame& frame);
  void upload(std::uint32_t call);
  void forward_reply(std::uint32_t call, const std::expected<Part, Failure>& part);
  void forget(std::uint32_t call);
  void log_running_calls();
  std::unique_ptr<CallRecord> record_of(const ClientFrame& frame, const Ask& ask,
                                        const CallTrace& trace) const;

  // frames_serving.cpp
  void release_slot(std::uint64_t request);
  static IncomingCall served_of(const agentlib::Message& message) noexcept;
  JsonWriter fields_of(const agentlib::Message& message);
  bool may_send() const noexcept;
  void hold(agentlib::MessagePtr message);
  void release_held();
  void stall();
  void deliver(agentlib::Message& message);
  void download(std::uint32_t call);
  void take_answer(IncomingCall& served, const ClientFrame& frame);
  void take_failure(const IncomingCall& served, const ClientFrame& frame);
  void done(const IncomingCall& served, bool has_failed, std::uint16_t code = 0);
  void give_up(const IncomingCall& served, bool has_begun, std::string_view why);

  // frames_backlog.cpp
  void set_backlog(std::uint64_t count);
  void send_copy(agentlib::Message& message);
  void copy_backlog();
  bool start_copy(const agentlib::Message& message, std::uint32_t call);
  void send_starts();
  void release_backlog();
  void release(agentlib::Message& message);
  void leave_to_client(const IncomingCall& served);

  AgentPool& pool_;
  CallLog& call_log_;
  FrameSink& sink_;
  const IpAddress from_;
  Authentication authentication_;
  OfferSet offers_;
  ClientHandover handover_;
  std::optional<MemoryCharge> memory_;  // of message_ and the unsent parts
  std::size_t unsent_bytes_ = 0;
  std::string message_;               // while it is incomplete
  std::optional<Failure> no_memory_;  // for that message, of which only the header is kept
  State state_ = State::kAwaitingHello;
  bool supports_revision_ = false;  // the client knows kRevision
  bool confirms_cancel_ = false;
  bool is_stand_in_ = false;
  bool has_moved_ = false;
  bool keeps_backlog_ = false;
  std::uint64_t first_backlog_ = 0;  // as stated in the hello
  std::uint64_t copies_ = 0;
  std::uint64_t visited_ = 0;  // the received messages that copy_backlog() has seen
  Starts starts_;
  std::uint64_t calls_until_ns_ = kNever;  // set while the gateway drains
  std::uint32_t parallel_ = 0;
  std::uint32_t last_client_call_ = 0;
  std::uint32_t last_gateway_call_ = 0;
  std::uint64_t heard_ns_ = 0;
  std::uint64_t sent_ns_ = 0;
  Timer alive_timer_;
  std::unordered_map<std::uint32_t, OutgoingCall> asked_;
  std::unordered_map<std::uint32_t, IncomingCall> served_;
  std::unordered_map<std::uint64_t, std::uint32_t> served_by_request_;
  // Maps each cancelled call whose handler is still running to its request.
  std::unordered_map<std::uint32_t, std::uint64_t> cancelled_;
  std::vector<std::uint32_t> awaiting_room_;  // served calls whose parts wait for room in the sink
  Timer long_call_timer_;
  CallPacer pacer_;
  std::list<agentlib::MessagePtr> held_;  // until the pacer lets them go
  std::optional<MemoryCharge> held_memory_;
  Timer stall_timer_;
  Timer stop_timer_;
  std::uint32_t renewal_ = 0;  // the hello that has no answer yet
  Timer renewal_timer_;
  Timer ask_timer_;  // for the next request for a new pass
  std::uint64_t ask_pause_ns_ = 0;
  std::uint64_t told_dropped_ = 0;
  std::uint64_t told_gaps_ = 0;
};

// What a call or part costs of the credit.
constexpr std::int64_t cost_of(std::string_view payload, bool is_last) noexcept {
  return payload.empty() && is_last ? 0 : std::max<std::int64_t>(std::ssize(payload), 1024);
}

}  // namespace sluice::gateway
