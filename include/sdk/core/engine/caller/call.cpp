#include "sdk/core/engine/caller/call.hpp"

#include <algorithm>
#include <span>

#include "sdk/core/engine/caller/record_sender.hpp"

namespace sluice::agentlib {

std::uint32_t Call::left_ms(std::uint64_t now_ns) const noexcept {
  const std::uint64_t deadline_ns = options.deadline_ns;
  if (deadline_ns == kNever) return 0;
  // Rounds up, so that the other agent does not give up a request that is still awaited.
  const std::uint64_t ms = (deadline_ns - std::min(deadline_ns, now_ns) + kNsPerMs - 1) / kNsPerMs;
  return static_cast<std::uint32_t>(std::clamp<std::uint64_t>(ms, 1, options.max_left_ms));
}

// The last byte spreads the messages over the ports between routers, and differs from that of the
// replica's id if no other replica may take the message.
std::uint64_t Call::routing_key(const Id& receiver) const noexcept {
  const Id meant = options.handler.value_or(options.to.id);
  const std::uint64_t key = host_to_network(load<std::uint64_t>(meant.bytes.data()));
  if (!options.to.capability && !options.handler) return key;
  return (key & ~std::uint64_t{0xff}) | (receiver.bytes.back() ^ (options.to.capability ? 0U : 1U));
}

CallProgress Call::progress() const noexcept {
  CallProgress progress{.is_busy = attempts.was_busy};
  if (const Peer* chosen = peer()) {
    progress.stage = is<Sending>() ? CallProgress::Stage::kSending : CallProgress::Stage::kAccepted;
    progress.replica = chosen->id();
  } else if (const auto* selection = as<ReplicaSelection>()) {
    if (!selection->occupied().empty()) progress.replica = selection->occupied().back();
  }
  return progress;
}

void Call::complete_frame(FragmentWriter frame, bool is_repeated, std::uint64_t now_ns) {
  Sending& sending = *as<Sending>();
  Peer& to = *sending.peer;
  if (!is_repeated) attempts.queued_ns = to.sender().progress_ns();
  frame.set_timeout_ms(left_ms(now_ns));
  if (!to.identity()) frame.clear_post();
  if (context) context->note_fragment(to);
  RecordSender::complete_frame(*this, frame);
  if (sending.first_fragments && frame.offset() == 0)
    sending.first_fragments->note_sent(frame.packet(), now_ns);
  if (sending.transfer != 0) return;
  const std::uint64_t transfer = sending.message->transfer;
  sending.transfer = transfer;
  register_call(to, transfer, *this);
}

void Call::write_options(std::span<std::byte> to) const {
  if (context) {
    if (const Outgoing& message = *as<Sending>()->message; message.trailer_bytes != 0) {
      store(to.last(sizeof(ContextOption)).data(), context->option_for(message));
      to = to.first(to.size() - sizeof(ContextOption));
    }
  }
  const std::size_t trace_bytes = to.size() - options.header_option.size();
  if (options.trace && trace_bytes != 0) write_trace_options(to.first(trace_bytes), *options.trace);
  std::ranges::copy(options.header_option, to.data() + trace_bytes);
}

bool Call::settle_trailer(Outgoing& message, std::uint64_t now_ns) {
  if (!context->settle(message, *peer(), now_ns)) return false;
  message.option_bytes = static_cast<std::uint8_t>(option_bytes(message.trailer_bytes != 0));
  return true;
}

sluice_delivered was_delivered(const Call& call) noexcept {
  if (call.is<AwaitingReply>()) {
    const bool is_whole =
        !call.upload || (call.upload->has_ended && call.upload->parts_on_way == 0);
    return is_whole ? SLUICE_DELIVERED : SLUICE_MAYBE_DELIVERED;
  }
  // A member does not handle a message that was only offered, but calls of these kinds send the
  // whole message with the offer.
  const bool may_be =
      call.offer() != nullptr
          ? call.offer()->is_direct || call.has(SLUICE_REPEATABLE)
          : call.is<Sending>() && !call.as<Sending>()->message->is_certainly_missing();
  return may_be ? SLUICE_MAYBE_DELIVERED : SLUICE_NOT_DELIVERED;
}

}  // namespace sluice::agentlib
