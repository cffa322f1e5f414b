// Detects messages that overtake others from the same sender. A router keeps no order between
// senders, because different workers forward their messages. The table has a fixed size: senders
// that share a slot can hide a reordering, but never cause a false one. One thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "sluice/base/bytes.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::loadtest {

class SenderOrder {
 public:
  static constexpr std::uint32_t kStreams = 24;

  // Records a message, and returns whether a later one of the same sender and stream has already
  // arrived. A stream is a class of traffic with its own sequence numbers, which may have gaps.
  bool is_overtaken(const Id& sender, std::uint32_t stream, std::uint32_t sequence) noexcept {
    const std::uint64_t key = key_of(sender, stream);
    Slot& slot = slots_[key % kSlots];
    if (slot.key == key && static_cast<std::int32_t>(sequence - slot.highest) < 0) return true;
    slot = {key, sequence};
    return false;
  }

  void clear() noexcept { std::ranges::fill(slots_, Slot{}); }

 private:
  static constexpr std::uint64_t kSlots = 1U << 18;
  struct Slot {
    std::uint64_t key = 0;
    std::uint32_t highest = 0;
  };

  // The ids of generated senders end in consecutive numbers, so they get consecutive slots.
  static std::uint64_t key_of(const Id& sender, std::uint32_t stream) noexcept {
    constexpr std::uint64_t kMixer = 0x9e3779b97f4a7c15;
    constexpr std::uint64_t kStreamStep = (std::uint64_t{1} << 40) + kSlots / kStreams;
    const std::uint8_t* bytes = sender.bytes.data();
    const std::uint64_t prefix =
        (load<std::uint64_t>(bytes) * kMixer + load<std::uint32_t>(bytes + 8)) * kMixer;
    return (prefix ^ prefix >> 32) + load<Big32>(bytes + 12).get() + stream * kStreamStep;
  }

  std::vector<Slot> slots_ = std::vector<Slot>(kSlots);
};

}  // namespace sluice::loadtest
