// Finds an adjacency through which a message can be sent now: the adjacency of its route, or one of
// that adjacency's backups; and, if it has several ways, the one for the message's flow. A flow is
// all that one agent sends to one destination. Called by workers between their quiescent reports,
// and by the manager thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "dataplane/pipeline/columns.hpp"
#include "dataplane/pipeline/decide.hpp"

namespace sluice::dataplane {

// The adjacency to send to, or the reason why the next hop cannot be used now.
struct NextHop {
  const Adjacency* adjacency = nullptr;
  DropReason reason = DropReason::kCount;
  bool hold = false;  // the next hop is not resolved yet
};

NextHop next_hop(const Surroundings& around, std::uint32_t index) noexcept;

// Returns a copy of the target's adjacency that has the port and link-layer header for the message
// with this envelope; nullopt if none of its ports is usable.
std::optional<Adjacency> way_out(const WaySets& sets, const Target& target,
                                 const std::uint8_t* envelope, std::uint32_t usable_ports) noexcept;

// One factor for each two bytes of the destination and source ids. The hash needs no key: a sender
// that chooses its link gains nothing, and flows keep their ways when the dataplane is replaced.
inline constexpr std::array<std::int16_t, 16> kFlowFactors = {
    28411, -19087, 23173, -31543, 17749, -26821, 30319, -21569,
    25457, -18253, 32083, -24109, 20747, -29437, 27011, -22391};

// `Sum` is one word or eight.
template <class Sum>
inline Sum bucket_of(Sum sum) noexcept {
  static_assert(WaySets::kBuckets == 256);
  sum *= 0x9e3779b1U;
  return (sum ^ sum >> 15) * 0x85ebca6bU >> 24;
}

// Returns the bucket of a message's flow. `receiver` tells the members of a capability apart: their
// UDP port in network byte order, shifted by 16 bits, plus Adjacency::address_sum.
inline unsigned flow_bucket(const std::uint8_t* envelope, std::uint32_t receiver) noexcept {
  static_assert(offsetof(Envelope, source) == offsetof(Envelope, destination) + sizeof(Id));
  const std::uint8_t* ids = envelope + offsetof(Envelope, destination);
  std::uint32_t sum = receiver;
  for (std::size_t i = 0; i < kFlowFactors.size(); ++i)
    sum += static_cast<std::uint32_t>(load<std::int16_t>(ids + 2 * i) * kFlowFactors[i]);
  return bucket_of(sum);
}

// The same for eight messages.
[[gnu::always_inline]] inline Words flow_buckets(const std::uint8_t* const* envelopes,
                                                 Words receivers) noexcept {
  const Words factors = load<Words>(kFlowFactors.data());
  const auto parts = [&](unsigned row) {
    const auto ids = load<Words>(envelopes[row] + offsetof(Envelope, destination));
    return cpu::multiply_halves(ids, factors);
  };
  // In each half of the result, one word for each of four rows.
  const auto four = [&](unsigned row) {
    return cpu::add_neighbours(cpu::add_neighbours(parts(row), parts(row + 1)),
                               cpu::add_neighbours(parts(row + 2), parts(row + 3)));
  };
  const Words first = four(0);
  const Words last = four(4);
  return bucket_of(receivers + cpu::pick_blocks<0, 3>(first, last) +
                   cpu::pick_blocks<1, 2>(first, last));
}

}  // namespace sluice::dataplane
