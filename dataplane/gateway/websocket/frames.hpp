// Implements the protocol sluice.1 for one WebSocket (protocols/gateway.md in the manual). This
// class runs the connection from its hello to its end, and passes each frame to the part that has
// its state: the outgoing calls, the incoming calls, the backlog or the offers. There is no socket
// here, and everything that the client sends is untrusted. Use it from one thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "dataplane/gateway/agents/authentication.hpp"
#include "dataplane/gateway/websocket/backlog.hpp"
#include "dataplane/gateway/websocket/client_input.hpp"
#include "dataplane/gateway/websocket/frame_channel.hpp"
#include "dataplane/gateway/websocket/frame_format.hpp"
#include "dataplane/gateway/websocket/handover.hpp"
#include "dataplane/gateway/websocket/incoming_calls.hpp"
#include "dataplane/gateway/websocket/offer_set.hpp"
#include "dataplane/gateway/websocket/outgoing_calls.hpp"
#include "dataplane/gateway/websocket/presence.hpp"
#include "dataplane/gateway/websocket/settlement.hpp"

namespace sluice::gateway {

class FrameClient final : private Authentication::Listener, private AgentOwner {
 public:
  FrameClient(Services& services, FrameSink& sink, const IpAddress& from);
  virtual ~FrameClient();
  FrameClient(const FrameClient&) = delete;
  FrameClient& operator=(const FrameClient&) = delete;

  // Takes the next bytes of a message.
  void take(std::string_view piece, bool is_text, bool ends_message);
  // Call this when any bytes arrive, including those of WebSocket control frames. Clients of the
  // first revision are not watched, because some of them cannot parse a ping.
  void on_input() {
    if (channel_.is_open() && channel_.supports_revision()) presence_.handle_input();
  }
  // Call this when the sink has room again.
  void on_room();
  // Call this when the client has closed.
  void on_closed() noexcept { channel_.mark_closed(); }
  // Call this when the gateway is stopping. It lets the client move to another gateway, or else
  // withdraws all capabilities, and closes when no call is open.
  void drain();
  // Tells the client whether the gateway is out of service.
  void service_changed();
  // Applies changed sign-in settings to the open calls; see SignIn::review.
  void review() { authentication_.review(); }
  // Tells the client why, and closes.
  void close(const Failure& failure, CloseCode code) { channel_.close(failure, code); }

 private:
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

  // The following functions are defined in frames.cpp.

  void send_ready(std::uint32_t call);
  // Fails the call of a frame that was discarded for lack of memory.
  void skip(const ClientFrame& header, const Failure& refusal);
  void handle_frame(const ClientFrame& frame);
  void handle_call(const ClientFrame& frame);
  void handle_credit(const ClientFrame& frame);
  // Tells the client which of its queued records have an outcome.
  void report_settled();

  // The following functions are defined in frames_life.cpp.

  void handle_hello(const ClientFrame& frame);
  // Returns the Unix time at which the client's pass or token expires.
  std::uint32_t expires_s() const noexcept;
  // Reports a newly accepted credential to the sink, and schedules the request to renew it.
  void admit();
  void handle_renewal(const ClientFrame& frame);
  // Asks the client to renew its credential, and repeats that at growing intervals.
  void ask_for_pass(std::string_view warning);
  // Forwards a warning from the agent to the client.
  void handle_warning(const agentlib::Event& event);
  // Handles the fields of an alive frame: `pong`, `backlog`, `hand_over` and `moved`.
  void handle_signal(const ClientFrame& frame);
  // Sends an alive frame after 10 s without output, and closes after 30 s without input.
  void keep_alive();
  // Drains the agent of a stopping gateway if the client has not begun a handover in time.
  void stop_waiting();
  // Warns a client with subscriptions that it may have missed records.
  void warn_of_gap();
  void advance_handover();

  AgentPool& pool_;
  FrameSink& sink_;
  const IpAddress from_;
  Authentication authentication_;
  FrameChannel channel_;
  OfferSet offers_;
  ClientHandover handover_;
  ClientPresence presence_;
  BatchSettlement settlement_;
  ClientInput input_;
  Backlog backlog_;
  // This connection serves under a temporary name while the client moves between gateways.
  bool is_stand_in_ = false;
  bool has_moved_ = false;  // The client has reported that it is connected to another gateway.
  std::uint64_t first_backlog_ = 0;  // The hello frame has stated a backlog of this size.
  // While the gateway drains, new calls are refused from this time unless a handler is running.
  std::uint64_t calls_until_ns_ = kNever;
  std::uint32_t parallel_ = 0;  // The client handles this many messages at once by default.
  std::uint64_t heard_ns_ = 0;  // The latest input arrived at this time.
  Timer alive_timer_;
  OutgoingCalls outgoing_;
  IncomingCalls incoming_;
  Timer stop_timer_;           // This timer runs stop_waiting().
  std::uint32_t renewal_ = 0;  // This is the id of the renewing hello that has no answer yet, or 0.
  Timer renewal_timer_;        // This timer fails a renewal that the router does not answer.
  Timer ask_timer_;            // This timer runs ask_for_pass(), at the interval below.
  std::uint64_t ask_pause_ns_ = 0;
  // The client has been told of this many dropped messages and subscription gaps.
  std::uint64_t told_dropped_ = 0;
  std::uint64_t told_gaps_ = 0;
};

}  // namespace sluice::gateway
