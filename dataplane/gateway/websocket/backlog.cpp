#include "dataplane/gateway/websocket/backlog.hpp"

#include <algorithm>

#include "dataplane/gateway/agents/agent.hpp"

namespace sluice::gateway {
namespace {

// ClientMessage::mark is the number of the client's copy, or this value for a message that gets
// none.
constexpr std::uint64_t kNoCopy = UINT64_MAX;

bool has_copy(const agentlib::Message& message) noexcept {
  return message.mark != 0 && message.mark != kNoCopy;
}

}  // namespace

void Backlog::set_size(std::uint64_t count) {
  constexpr std::uint64_t kMax = UINT32_MAX / 2;
  authentication_.agent().set_client_backlog(static_cast<std::uint32_t>(std::min(count, kMax)));
  authentication_.agent().touch();
}

void Backlog::send_copy(agentlib::Message& message) {
  message.mark = ++copies_;
  auto json = call_fields(
      authentication_.agent(), clock_.now_ns(), message,
      {.supports_revision = channel_.supports_revision(), .keeps_backlog = is_enabled_});
  channel_.send(Kind::kCall, 0, json.member("queued", copies_).take(), true, text_in(message));
}

void Backlog::copy_waiting(const std::list<agentlib::MessagePtr>& held) {
  agentlib::Engine& engine = authentication_.agent().engine();
  const std::uint64_t received = engine.tally()[agentlib::Counter::kReceived];
  if (received == visited_) return;
  const auto copy = [this](agentlib::Message& message) {
    if (!channel_.has_room()) return false;
    message.mark = kNoCopy;
    if (message.id == 0 && (message.flags & SLUICE_UNCONFIRMED) == 0) send_copy(message);
    return true;
  };
  for (const agentlib::MessagePtr& message : held)
    if (message->mark == 0 && !copy(*message)) return;
  engine.visit_new_messages(copy);
  if (channel_.has_room()) visited_ = received;
}

bool Backlog::start_copy(const agentlib::Message& message, std::uint32_t call) {
  if (!has_copy(message)) return false;
  channel_.queue_start(message.mark, call);
  return true;
}

void Backlog::release(agentlib::Message& message) {
  if (!has_copy(message)) send_copy(message);
  leave_to_client(delivery_of(message));
}

void Backlog::leave_to_client(const Delivery& delivery) {
  set_size(std::uint64_t{authentication_.agent().client_backlog()} + 1);
  finish_one_way(authentication_.agent(), clock_.now_ns(), delivery, false);
}

}  // namespace sluice::gateway
