// Manages a WebSocket client's backlog, which consists of one-way messages whose senders already
// have a confirmation. The client gets a numbered copy of each at once, so that they outlive the
// connection. The gateway says later when each one starts, until a handover leaves that to the
// client. Use it from one thread only.
#pragma once

#include <cstdint>
#include <list>

#include "dataplane/gateway/agents/authentication.hpp"
#include "dataplane/gateway/websocket/delivery.hpp"
#include "dataplane/gateway/websocket/frame_channel.hpp"

namespace sluice::gateway {

class Backlog {
 public:
  // The arguments must outlive the backlog.
  Backlog(Clock& clock, Authentication& authentication, FrameChannel& channel) noexcept
      : clock_(clock), authentication_(authentication), channel_(channel) {}
  Backlog(const Backlog&) = delete;
  Backlog& operator=(const Backlog&) = delete;

  // Call this when the client has shown that it accepts copies.
  void enable() noexcept { is_enabled_ = true; }
  bool is_enabled() const noexcept { return is_enabled_; }
  // Sets how many messages the client has queued on its own.
  void set_size(std::uint64_t count);

  // Sends copies of the one-way messages in `held` and in the engine that have none yet, while the
  // channel has room.
  void copy_waiting(const std::list<agentlib::MessagePtr>& held);
  // Starts the client's copy of the message as `call`. Returns false if it has no copy.
  bool start_copy(const agentlib::Message& message, std::uint32_t call);
  // Gives a one-way message to a client that schedules its backlog itself.
  void release(agentlib::Message& message);
  // Frees a one-way message's slot in the engine, and counts it in the client's backlog instead.
  void leave_to_client(const Delivery& delivery);

 private:
  void send_copy(agentlib::Message& message);

  Clock& clock_;
  Authentication& authentication_;
  FrameChannel& channel_;
  bool is_enabled_ = false;
  std::uint64_t copies_ = 0;   // This is the number of the latest copy.
  std::uint64_t visited_ = 0;  // copy_waiting() has seen this many received messages.
};

}  // namespace sluice::gateway
