// Manages the calls that a WebSocket client serves, which have even ids. It paces their delivery,
// streams their parts to the client, and passes the client's replies to the callers. The frames are
// untrusted. Use it from one thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "dataplane/gateway/agents/authentication.hpp"
#include "dataplane/gateway/websocket/backlog.hpp"
#include "dataplane/gateway/websocket/client_input.hpp"
#include "dataplane/gateway/websocket/credit.hpp"
#include "dataplane/gateway/websocket/delivery.hpp"
#include "dataplane/gateway/websocket/frame_channel.hpp"
#include "dataplane/gateway/websocket/handover.hpp"
#include "dataplane/gateway/websocket/pacer.hpp"

namespace sluice::gateway {

class IncomingCalls {
 public:
  // The arguments must outlive this object.
  IncomingCalls(AgentPool& pool, Authentication& authentication, FrameChannel& channel,
                const ClientInput& input, const ClientHandover& handover, Backlog& backlog);
  IncomingCalls(const IncomingCalls&) = delete;
  IncomingCalls& operator=(const IncomingCalls&) = delete;

  // Such a client reports when a cancelled handler has ended, and its slot stays taken until then.
  void set_confirms_cancel(bool confirms) noexcept { confirms_cancel_ = confirms; }
  bool confirms_cancel() const noexcept { return confirms_cancel_; }
  // From this call on, the held messages are charged to an account.
  void open_account(std::shared_ptr<Account> account);
  void move_to(std::shared_ptr<Account> account) noexcept;

  // Returns how many messages the client is handling.
  std::size_t size() const noexcept { return calls_.size(); }
  bool empty() const noexcept { return calls_.empty(); }
  bool has_requests() const noexcept { return !calls_by_request_.empty(); }
  // Returns the latest call id that the gateway has chosen.
  std::uint32_t last_call() const noexcept { return last_call_; }
  // Returns null if the call is not open.
  const Delivery* find(std::uint32_t call) const;
  // Returns the messages that wait for the pacer.
  const std::list<agentlib::MessagePtr>& held() const noexcept { return held_; }

  // Handles any event of the agent except a warning.
  void handle_event(agentlib::Event& event);
  // Handles a part, fail or cancel frame. The call need not be open.
  void handle_frame(const ClientFrame& frame);
  void handle_credit(std::uint32_t call, std::uint64_t bytes);
  void handle_pong();

  // Delivers the held messages that may go now, and pings the client if some remain.
  void release_held();
  // Continues the streamed messages that have waited for room in the channel.
  void resume_downloads();
  // Tells the client, during a handover, to schedule its one-way messages itself from now on.
  void release_backlog();
  // Fails the call if it is open, and tells both sides.
  void abandon(std::uint32_t call, const Failure& refusal);
  // Ends all open calls and held messages. Only the destructor may be called afterwards.
  void give_up_all();

 private:
  struct Call {
    Delivery delivery;
    CallCredit credit;
    bool is_whole = false;    // The client has got the last part.
    bool has_answer = false;  // The client has sent a part of the reply.
  };

  // Frees the concurrency slot of a cancelled request whose handler is not running.
  void release_slot(std::uint64_t request);
  // Returns whether the pacer, or a handover, allows another message to go to the client.
  bool may_send() const noexcept;
  // Queues a message until may_send() is true.
  void hold(agentlib::MessagePtr message);
  // Stops delivering to an unresponsive client until its pong, and returns held requests to their
  // callers where possible, so that other replicas can take them.
  void stall();
  void deliver(agentlib::Message& message);
  // Forwards the next parts of a streamed message to the client, as far as credit and room allow.
  void download(std::uint32_t call);
  // Passes a part of the client's reply, or its failure, to the caller.
  void handle_answer(Call& served, const ClientFrame& frame);
  void handle_failure(const Call& served, const ClientFrame& frame);
  // Reports the outcome of a one-way message to the engine, which frees its slot.
  void finish(const Delivery& delivery, bool has_failed, std::uint16_t code = 0);
  // Ends a call that the disconnected client will not answer. Unless `has_begun` is set, a request
  // is returned to its caller for another replica where possible.
  void give_up(const Delivery& delivery, bool has_begun, std::string_view why);

  AgentPool& pool_;
  Authentication& authentication_;
  FrameChannel& channel_;
  const ClientInput& input_;
  const ClientHandover& handover_;
  Backlog& backlog_;
  bool confirms_cancel_ = false;
  std::uint32_t last_call_ = 0;
  std::unordered_map<std::uint32_t, Call> calls_;
  // Maps the engine's request ids to the keys of `calls_`.
  std::unordered_map<std::uint64_t, std::uint32_t> calls_by_request_;
  // Maps each cancelled call whose handler is still running to its request.
  std::unordered_map<std::uint32_t, std::uint64_t> cancelled_;
  // The next parts of these calls wait for room in the channel.
  std::vector<std::uint32_t> awaiting_room_;
  CallPacer pacer_;
  std::list<agentlib::MessagePtr> held_;
  std::optional<MemoryCharge> held_memory_;
  Timer stall_timer_;
};

}  // namespace sluice::gateway
