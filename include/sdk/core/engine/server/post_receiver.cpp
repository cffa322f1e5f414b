#include "sdk/core/engine/server/post_receiver.hpp"

#include <algorithm>
#include <utility>

#include "sdk/core/engine/common/replica_tag.hpp"

namespace sluice::agentlib {

void PostReceiver::handle_post(const Received& in) {
  if (is_own_post(inputs_.options, in)) return;
  const std::size_t size = in.payload.size();
  if (inputs_.now_ns >= drain_.posts_until_ns && !drain_.has_successor)
    return tally_.lose(Counter::kDroppedClosing);
  const bool is_to_capability = (in.envelope.flags & message_flag::kCapability) != 0;
  const std::uint64_t sent_to = is_to_capability ? addressed(in.envelope) : 0;
  if (access_.denial(nullptr, sent_to) != 0) return tally_.lose(Counter::kRefusedCaller);
  const bool has_room = size <= inputs_.options.max_memory && handlers_.has_room_for_message(size);
  MessagePtr message = has_room ? Message::create(size) : nullptr;
  if (!message) return tally_.lose(Counter::kDroppedFull);
  tally_.count(Counter::kReceivedUnconfirmed);
  memory_.add(size);
  std::ranges::copy(in.payload, message->bytes());
  std::ranges::copy(in.envelope.source.bytes, message->from);
  message->type = in.envelope.message_type.get();
  message->trace = in.trace();
  message->flags = SLUICE_UNCONFIRMED;
  message->sent_to = sent_to;
  message->broadcast =
      broadcast_number(in.envelope, in.envelope.timestamp_ns.get(), in.envelope.sequence.get());
  message->priority = in.envelope.traffic_class();
  message->turn = {inputs_.now_ns, in.envelope.traffic_class()};
  if (const std::uint8_t code = in.envelope.lifetime_code(); code != 0)
    message->deadline_ns = inputs_.now_ns + lifetime_ns(code);
  handlers_.add_one_way(std::move(message));
}

void PostReceiver::handle_mirrored(Received in) {
  const auto frame = load<Frame>(in.payload.data());
  // An offer to one agent has no sequence number, and the same rule copies the message behind it.
  const bool is_capability_offer =
      frame.kind() == FrameKind::kOffer && in.envelope.sequence.get() != 0;
  if (frame.kind() != FrameKind::kPiece && !is_capability_offer) return;
  in.payload = in.payload.subspan(sizeof frame);
  const MessageView message{FrameView(frame)};
  if (is_own_message(inputs_.options, in.envelope, message)) return;
  in.envelope.message_type.set(message.has_records() ? 0 : message.message_type());
  handle_post(in);
}

}  // namespace sluice::agentlib
