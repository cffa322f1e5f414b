#include "sdk/core/engine/transport/acknowledgements.hpp"

#include <algorithm>

namespace sluice::agentlib {

void Acknowledgements::add(FragmentView frame, bool is_urgent, std::uint64_t now_ns) {
  if (frame.packet() != 0) add_packet(frame.packet());
  if (is_urgent) {
    is_due_ = true;
  } else {
    due_ns_ = std::min(due_ns_, now_ns + Path::kAckDelayNs);
  }
}

// Each packet is in the maps of two acknowledgements, so one of them may be lost.
void Acknowledgements::add_bulk(FragmentView frame, const Bulk& bulk, std::uint64_t now_ns) {
  constexpr std::int32_t kMaxPackets = 32;
  constexpr std::uint32_t kMaxBytes = 16 * Path::kPiece;
  bool may_wait = flow_.add(frame.packet() == packets_.next(), bulk.delay_ns, now_ns);
  if (bulk.is_awaited) may_wait &= awaited_flow_.add(true, bulk.delay_ns, now_ns);
  if (frame.packet() != 0) add_packet(frame.packet());
  bulk_bytes_ += bulk.bytes;
  if (may_wait && bulk_bytes_ < std::min(kMaxBytes, bulk.credit_bytes / 4) &&
      packets_between(first_unacknowledged_, packets_.next()) < kMaxPackets) {
    due_ns_ = std::min(due_ns_, now_ns + bulk.delay_ns);
  } else {
    is_due_ = true;
  }
}

inline void Acknowledgements::add_packet(std::uint32_t packet) {
  const bool is_next = first_unacknowledged_ != 0 && packet == packets_.next();
  if (is_next && packets_between(first_unacknowledged_, packet) < 64) {
    packets_.add(packet);
  } else {
    add_any_packet(packet);
  }
}

void Acknowledgements::add_any_packet(std::uint32_t packet) {
  constexpr std::size_t kMaxOverflow = 64;
  const bool has_room = overflow_.size() < kMaxOverflow;
  std::uint32_t& first = first_unacknowledged_;
  if (first != 0 && packets_between(first, packet) >= 64) {
    if (has_room) overflow_.push(packets_);
    first = 0;
  }
  if (packets_.add(packet)) {
    if (first == 0 || packets_between(packet, first) > 0) first = packet;
  } else if (has_room) {
    const PacketWindow* last = overflow_.empty() ? nullptr : &overflow_[overflow_.size() - 1];
    if (last == nullptr || last->next() != packet || last->map() >> 63 != 0) overflow_.push({});
    overflow_[overflow_.size() - 1].add(packet);
  }
}

}  // namespace sluice::agentlib
