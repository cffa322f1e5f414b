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

inline void Acknowledgements::add_packet(std::uint32_t packet) {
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
