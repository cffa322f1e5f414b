#include "sdk/core/engine/transport/reassembler.hpp"

#include <algorithm>
#include <cstring>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/compression.hpp"

namespace sluice::agentlib {
namespace {

// The compiler makes a loop of std::ranges::copy(), which is slower.
void copy_bytes(Bytes from, std::byte* to) noexcept {
  if (!from.empty()) std::memcpy(to, from.data(), from.size());
}

Range range_of(FragmentView frame, Bytes fragment) noexcept {
  return {frame.offset(), frame.offset() + static_cast<std::uint32_t>(fragment.size())};
}

bool is_compressed(const Received& in) noexcept {
  return (in.envelope.flags & message_flag::kCompressed) != 0;
}

}  // namespace

Assembled Reassembler::begin(const Received& in, FragmentView frame, bool has_room,
                             std::uint64_t now_ns) {
  const Bytes fragment = in.payload.subspan(sizeof(Frame));
  const std::uint32_t size = frame.message_bytes();
  if (size > SLUICE_MAX_MESSAGE_BYTES || size > memory_.limit())
    return {nullptr, RefuseReason::kTooLarge};
  const bool may_begin = has_room && partial_.size() < 2 * TransferWindow::kTransfers;
  MessagePtr message = may_begin ? Message::create(size) : nullptr;
  if (!message) return {nullptr, RefuseReason::kBusy};
  memory_.add(size);
  store(message->from, in.envelope.source);
  if (identity_) message->caller = identity_;
  message->type = frame.message_type();
  if (frame.starts_transfer() && frame.offset() == 0) in.copy_options_to(*message);
  copy_bytes(fragment, message->bytes() + frame.offset());
  if (fragment.size() == size) {
    const RefuseReason refused = is_compressed(in) ? decompress(message) : RefuseReason::kNone;
    if (refused == RefuseReason::kNone) return {std::move(message)};
    memory_.release(size);
    return {nullptr, refused};
  }
  Incoming& added = partial_.emplace_back(Incoming{.transfer = frame.transfer(),
                                                   .part = part_of(frame),
                                                   .is_reply = frame.is_reply(),
                                                   .last_ns = now_ns});
  added.message = std::move(message);
  added.have.add(range_of(frame, fragment));
  return {};
}

Assembled Reassembler::extend(Incoming& incoming, const Received& in, FragmentView frame,
                              bool rejects_mixed, std::uint64_t now_ns) {
  const Bytes fragment = in.payload.subspan(sizeof(Frame));
  const std::uint32_t size = frame.message_bytes();
  MessagePtr& message = incoming.message;
  const bool is_mixed = (in.caller == nullptr) != (message->caller == nullptr);
  if (message->size != size || (rejects_mixed && is_mixed) ||
      !incoming.have.add(range_of(frame, fragment)))
    return {nullptr, RefuseReason::kAbandoned};
  copy_bytes(fragment, message->bytes() + frame.offset());
  if (frame.offset() == 0 && frame.starts_transfer()) in.copy_options_to(*message);
  if (in.caller == nullptr) message->caller.reset();
  incoming.last_ns = now_ns;
  if (!incoming.have.covers(size)) return {};
  const RefuseReason refused = is_compressed(in) ? decompress(message) : RefuseReason::kNone;
  if (refused == RefuseReason::kBusy) return {nullptr, refused};  // The last fragment comes again.
  if (refused != RefuseReason::kNone) memory_.release(size);
  MessagePtr whole = std::move(message);
  partial_.erase(partial_.begin() + (&incoming - partial_.data()));
  return {refused == RefuseReason::kNone ? std::move(whole) : nullptr, refused};
}

RefuseReason Reassembler::decompress(MessagePtr& message) {
  const Bytes compressed(message->bytes(), message->size);
  const auto size = expanded_size(compressed);
  if (!size) return RefuseReason::kDamaged;
  if (*size > SLUICE_MAX_MESSAGE_BYTES || *size > memory_.limit()) {
    return RefuseReason::kTooLarge;
  }
  MessagePtr plain = memory_.used() + *size <= memory_.limit() ? Message::create(*size) : nullptr;
  if (!plain) return RefuseReason::kBusy;
  if (!expand(compressed, {plain->bytes(), plain->size})) return RefuseReason::kDamaged;
  std::ranges::copy(message->from, plain->from);
  plain->caller = std::move(message->caller);
  plain->type = message->type;
  plain->take_options_of(*message);
  memory_.add(plain->size);
  memory_.release(message->size);
  message = std::move(plain);
  return RefuseReason::kNone;
}

std::uint64_t Reassembler::stalest_ns() const noexcept {
  return empty() ? kNever : std::ranges::min_element(partial_, {}, &Incoming::last_ns)->last_ns;
}

std::vector<std::uint64_t> Reassembler::expire(std::uint64_t timeout_ns, std::uint64_t now_ns) {
  std::vector<std::uint64_t> transfers;
  drop_if([&](const Incoming& one) {
    if (now_ns < one.last_ns + timeout_ns) return false;
    if (!one.is_reply) transfers.push_back(one.transfer);
    return true;
  });
  for (const std::uint64_t transfer : transfers)
    abandon(transfer);
  return transfers;
}

void Reassembler::abandon(std::uint64_t transfer) {
  if (abandoned_.size() >= TransferWindow::kScaledTransfers) abandoned_.erase(abandoned_.begin());
  abandoned_.push_back(transfer);
  finish(transfer);
}

bool Reassembler::is_abandoned(std::uint64_t transfer) const noexcept {
  return std::ranges::find(abandoned_, transfer) != abandoned_.end();
}

}  // namespace sluice::agentlib
