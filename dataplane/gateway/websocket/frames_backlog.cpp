// The backlog of one-way messages. Their senders already have a confirmation, so each one goes to
// the client at once and outlives the connection there. The gateway still decides when it starts,
// until a handover leaves that to the client.
#include <algorithm>
#include <utility>

#include "dataplane/gateway/agents/agent.hpp"
#include "dataplane/gateway/websocket/frames.hpp"

namespace sluice::gateway {
namespace {

// ClientMessage::mark is the number of the client's copy, or this value for a message that gets
// none.
constexpr std::uint64_t kNoCopy = UINT64_MAX;

bool has_copy(const agentlib::Message& message) noexcept {
  return message.mark != 0 && message.mark != kNoCopy;
}

}  // namespace

void FrameClient::set_backlog(std::uint64_t count) {
  constexpr std::uint64_t kMax = UINT32_MAX / 2;
  authentication_.agent().set_client_backlog(static_cast<std::uint32_t>(std::min(count, kMax)));
  authentication_.agent().touch();
}

void FrameClient::send_copy(agentlib::Message& message) {
  message.mark = ++copies_;
  send(Kind::kCall, 0, fields_of(message).member("queued", copies_).take(), true, text_in(message));
}

void FrameClient::copy_backlog() {
  agentlib::Engine& engine = authentication_.agent().engine();
  const std::uint64_t received = engine.tally()[agentlib::Counter::kReceived];
  if (received == visited_) return;
  const auto copy = [this](agentlib::Message& message) {
    if (!sink_.has_room()) return false;
    message.mark = kNoCopy;
    if (message.id == 0 && (message.flags & SLUICE_UNCONFIRMED) == 0) send_copy(message);
    return true;
  };
  for (const agentlib::MessagePtr& message : held_)
    if (message->mark == 0 && !copy(*message)) return;
  engine.visit_new_messages(copy);
  if (sink_.has_room()) visited_ = received;
}

// Returns false if the client has no copy of the message. Consecutive starts share one frame.
bool FrameClient::start_copy(const agentlib::Message& message, std::uint32_t call) {
  if (!has_copy(message)) return false;
  if (message.mark != starts_.copy + starts_.count) send_starts();
  if (starts_.count++ == 0) starts_ = {.copy = message.mark, .call = call, .count = 1};
  return true;
}

void FrameClient::send_starts() {
  const Starts starts = std::exchange(starts_, {});
  if (starts.count == 0) return;
  send(Kind::kCall, starts.call,
       JsonWriter::object().member("start", starts.copy).member("count", starts.count).take());
}

// From now on, one-way messages need no slot, and nothing waits for a sign of the client.
void FrameClient::release_backlog() {
  send(Kind::kAlive, 0, R"({"release":true})");
  stall_timer_.stop();
  authentication_.agent().engine().set_stalled(false);
  std::erase_if(served_, [this](const auto& entry) {
    if (entry.second.request == 0) leave_to_client(entry.second);
    return entry.second.request == 0;
  });
}

void FrameClient::release(agentlib::Message& message) {
  if (!has_copy(message)) send_copy(message);
  leave_to_client(served_of(message));
}

void FrameClient::leave_to_client(const IncomingCall& served) {
  set_backlog(std::uint64_t{authentication_.agent().client_backlog()} + 1);
  done(served, false);
}

}  // namespace sluice::gateway
