#include "sdk/core/engine/transport/reassembler.hpp"

#include <algorithm>
#include <cstring>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/call_context.hpp"
#include "sdk/core/engine/common/compression.hpp"
#include "sdk/core/engine/common/peer_identity.hpp"
#include "sluice/agent/pass.hpp"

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

// Reads the options of a message's first fragment. Returns the one for the context block, if any.
std::optional<ContextOption> read_options(const Received& in, FragmentView frame,
                                          Message& message) {
  if (!in.has_options() || frame.offset() != 0 || !frame.starts_transfer()) return std::nullopt;
  in.copy_options_to(message);
  return find_context(in.header);
}

// Any pass of a service can continue a message under the same name. Without this record, a pass
// could supply the block or the payload, and have its user verified against the first pass.
void note_other_sender(Incoming& incoming, const PeerIdentity& sender) {
  const auto has_same_pass = [&](const auto& one) { return one->claims() == sender.claims(); };
  const auto& caller = incoming.message->caller;
  if (caller && !has_same_pass(caller) &&
      std::ranges::none_of(incoming.other_senders, has_same_pass))
    incoming.other_senders.push_back(sender.shared_from_this());
}

}  // namespace

Assembled Reassembler::begin(const Received& in, FragmentView frame, bool has_room,
                             std::uint64_t now_ns) {
  const Bytes fragment = in.payload.subspan(sizeof(Frame));
  const std::uint32_t size = frame.message_bytes();
  // A context block does not count, and only the first fragment states whether there is one.
  if (size > memory_.max_payload_bytes() &&
      (in.caller == nullptr || !frame.starts_transfer() ||
       size > memory_.max_payload_bytes() + kMaxContextBlockBytes))
    return {nullptr, RefuseReason::kTooLarge};
  const bool may_begin = has_room && partial_.size() < 2 * TransferWindow::kTransfers;
  MessagePtr message = may_begin ? Message::create(size) : nullptr;
  if (!message) return {nullptr, RefuseReason::kBusy};
  memory_.add(size);
  store(message->from, in.envelope.source);
  if (identity_) message->caller = identity_;
  message->type = frame.message_type();
  const std::optional<ContextOption> context = read_options(in, frame, *message);
  copy_bytes(fragment, message->bytes() + frame.offset());
  if (fragment.size() == size) {
    if (!context && !is_compressed(in) && size <= memory_.max_payload_bytes())
      return {std::move(message)};
    const RefuseReason refused = unpack(message, in, context);
    if (refused == RefuseReason::kNone) return {std::move(message)};
    memory_.release(size);
    return {nullptr, refused};
  }
  Incoming& added = partial_.emplace_back(Incoming{.transfer = frame.transfer(),
                                                   .part = part_of(frame),
                                                   .is_reply = frame.is_reply(),
                                                   .last_ns = now_ns,
                                                   .context = context});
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
  if (const auto context = read_options(in, frame, *message)) incoming.context = context;
  if (in.caller == nullptr) message->caller.reset();
  if (in.caller != message->caller.get()) note_other_sender(incoming, *in.caller);
  incoming.last_ns = now_ns;
  if (!incoming.have.covers(size)) return {};
  incoming.unexpanded = {};
  const RefuseReason refused = unpack(message, in, incoming.context, incoming.other_senders);
  if (refused == RefuseReason::kBusy) {  // The last fragment comes again.
    incoming.unexpanded = memory_.mark_unexpanded(size);
    return {nullptr, refused};
  }
  if (refused != RefuseReason::kNone) memory_.release(size);
  MessagePtr whole = std::move(message);
  partial_.erase(partial_.begin() + (&incoming - partial_.data()));
  return {refused == RefuseReason::kNone ? std::move(whole) : nullptr, refused};
}

RefuseReason Reassembler::unpack(
    MessagePtr& message, const Received& in, const std::optional<ContextOption>& context,
    std::span<const std::shared_ptr<const PeerIdentity>> other_senders) {
  const std::size_t size = message->size;
  if (context && !context->describes(size)) return RefuseReason::kDamaged;
  const std::size_t payload_bytes = context ? context->payload_bytes.get() : size;
  if (payload_bytes > memory_.max_payload_bytes()) return RefuseReason::kTooLarge;
  if (!context) return is_compressed(in) ? decompress(message, size) : RefuseReason::kNone;
  ContextPtr verified =
      read_context_block(Bytes(message->bytes(), size).last(context->block_bytes.get()),
                         message->caller.get(), other_senders);
  if (is_compressed(in)) {
    const RefuseReason refused = decompress(message, payload_bytes);
    if (refused != RefuseReason::kNone) return refused;
  } else {
    memory_.release(size - payload_bytes);
    message->size = payload_bytes;
    message->bytes()[payload_bytes] = std::byte{0};
  }
  message->context = std::move(verified);
  return RefuseReason::kNone;
}

RefuseReason Reassembler::decompress(MessagePtr& message, std::size_t compressed_bytes) {
  const Bytes compressed(message->bytes(), compressed_bytes);
  const auto size = expanded_size(compressed);
  if (!size) return RefuseReason::kDamaged;
  if (*size > memory_.max_payload_bytes()) return RefuseReason::kTooLarge;
  MessagePtr plain = memory_.may_expand(message->size, *size) ? Message::create(*size) : nullptr;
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
