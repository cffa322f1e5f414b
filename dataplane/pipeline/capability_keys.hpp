// Replaces the ids of capabilities in a burst by the keys under which the route table has their
// groups (sluice/route/key.hpp). Runs only for bursts with a message for a capability. Worker only.
#pragma once

#include <cstddef>
#include <cstdint>

#include "dataplane/pipeline/verdicts.hpp"
#include "sluice/cpu/vector.hpp"
#include "sluice/route/key.hpp"

namespace sluice::dataplane {

// Returns a bit for each of these messages of an edge port that another router has forwarded.
inline std::uint64_t find_forwarded(const Batch& batch, const Burst& burst,
                                    std::uint64_t messages) noexcept {
  std::uint64_t forwarded = 0;
  each_bit(messages, [&](std::size_t i) {
    const auto& udp = header_at<UdpHeader>(batch.envelope[i] + kUdpAt);
    if (!is_port_of_router(*burst.state, udp.source_port.get())) return;
    forwarded |= std::uint64_t{burst.state->peers->contains(batch.sender(i))} << i;
  });
  return forwarded;
}

// Does the same as route_key() for the destinations of these messages.
inline void write_keys(Batch& batch, std::uint64_t messages, const Id& secret) noexcept {
  const auto mask = load<cpu::Block>(&secret);
  each_bit(messages, [&](std::size_t i) {
    const cpu::Block tenant{load<std::uint16_t>(batch.envelope[i] + offsetof(Envelope, tenant))};
    store(&batch.to.id[i], load<cpu::Block>(&batch.to.id[i]) ^ mask ^ tenant);
  });
}

// Returns a bit for each message whose destination was replaced.
inline std::uint64_t use_capability_keys(Batch& batch, const Burst& burst) noexcept {
  std::uint64_t keyed = 0;
  std::uint64_t to_all = 0;
  for (unsigned first = 0; first < batch.count; first += kRows) {
    const Origins& origins = batch.arrivals[first / kRows].origins;
    keyed |= std::uint64_t{origins.flagged<message_flag::kCapability>()} << first;
    to_all |= std::uint64_t{origins.flagged<message_flag::kAllMembers>()} << first;
  }
  keyed &= first_bits(batch.count);
  batch.to_one = keyed & ~to_all;
  std::uint64_t forwarded = burst.trunk ? keyed : 0;
  if (!burst.trunk && burst.state->peers->size() != 0)
    forwarded = find_forwarded(batch, burst, keyed);
  write_keys(batch, keyed & ~forwarded, burst.state->secrets.edge);
  if (forwarded != 0) write_keys(batch, forwarded, burst.state->secrets.trunk);
  return keyed;
}

}  // namespace sluice::dataplane
