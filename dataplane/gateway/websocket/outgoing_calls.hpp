// Manages the calls that a WebSocket client makes, which have odd ids. It passes their parts to the
// engine and their replies to the client, and writes their audit records. The frames are untrusted.
// Use it from one thread only.
#pragma once

#include <cstdint>
#include <expected>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

#include "dataplane/gateway/agents/authentication.hpp"
#include "dataplane/gateway/agents/caller.hpp"
#include "dataplane/gateway/websocket/client_input.hpp"
#include "dataplane/gateway/websocket/credit.hpp"
#include "dataplane/gateway/websocket/frame_channel.hpp"
#include "dataplane/gateway/websocket/handover.hpp"
#include "dataplane/gateway/websocket/settlement.hpp"

namespace sluice::gateway {

class IncomingCalls;

class OutgoingCalls {
 public:
  // The arguments must outlive this object.
  OutgoingCalls(Services& services, Authentication& authentication, const IpAddress& from,
                FrameChannel& channel, ClientInput& input, const ClientHandover& handover,
                BatchSettlement& settlement);
  OutgoingCalls(const OutgoingCalls&) = delete;
  OutgoingCalls& operator=(const OutgoingCalls&) = delete;

  bool empty() const noexcept { return calls_.empty(); }
  bool contains(std::uint32_t call) const { return calls_.contains(call); }

  // Begins or refuses the call of a call frame, which may name one of `parents` as its parent.
  void handle_call(const ClientFrame& frame, const IncomingCalls& parents);
  // Handles a part, fail or cancel frame of an open call.
  void handle_frame(const ClientFrame& frame);
  void handle_credit(std::uint32_t call, std::uint64_t bytes);

  // Fails an open call, and tells both sides.
  void abandon(std::uint32_t call, Failure refusal);
  // Fails the calls that the client's current rights would deny.
  void abandon_denied();
  // Logs and cancels all calls without telling the client. Call this before the destructor.
  void cancel_all();

 private:
  struct Call {
    CallCredit credit;
    std::unique_ptr<CallHandle> call;
    std::string to;  // This is the call's address.
    Mode mode = Mode::kRequest;
    bool is_logged = false;         // The audit log has a line that says that the call is running.
    bool has_answer = false;        // The client has got a part of the reply.
    bool is_whole = false;          // The client has sent the last part.
    std::list<std::string> unsent;  // The engine has no room for these parts yet.
    std::unique_ptr<CallRecord> record;
  };

  // Begins a call, unless the client's access has ended or `context` is a refusal.
  std::expected<std::unique_ptr<CallHandle>, Failure> begin_call(
      std::uint32_t call, Ask ask, const std::expected<CheckedContext, Failure>& context);
  // Queues the next part of the client's streamed message.
  void handle_upload(Call& asked, const ClientFrame& frame);
  // Writes the queued parts to the engine while it has room.
  void upload(std::uint32_t call);
  // Sends a part of the reply, or the failure, to the client.
  void forward_reply(std::uint32_t call, const std::expected<Part, Failure>& part);
  // Logs and destroys one of the client's calls, which cancels it if it is still open.
  void forget(std::uint32_t call);
  void log_running_calls();
  // Returns null if the call gets neither an audit line nor a span.
  std::unique_ptr<CallRecord> record_of(const ClientFrame& frame, const Ask& ask,
                                        const CallTrace& trace, std::string_view for_user) const;

  Clock& clock_;
  CallLog& call_log_;
  Authentication& authentication_;
  const IpAddress& from_;
  FrameChannel& channel_;
  ClientInput& input_;
  const ClientHandover& handover_;
  BatchSettlement& settlement_;
  std::unordered_map<std::uint32_t, Call> calls_;
  Timer long_call_timer_;  // This timer runs log_running_calls().
};

}  // namespace sluice::gateway
