// How large a packet buffer must be, so that a frame of the MTU is never split over several. No
// DPDK, because the memory is planned before DPDK starts. Pure functions; any thread.
#pragma once

#include <cstdint>

namespace sluice::config {

// The longest frame of an MTU: with Ethernet header and VLAN tag, without the checksum, which the
// card removes.
constexpr std::uint32_t frame_bytes(std::uint32_t mtu) noexcept {
  return mtu + 14 + 4;
}

// Returns the buffer room that is enough for frames of this MTU on any card. Cards use only part of
// a buffer: ixgbe, igb and igc use whole KiB; i40e, ice and iavf use multiples of 128 bytes. virtio
// needs 12 bytes for its own header.
constexpr std::uint32_t buffer_room(std::uint32_t mtu) noexcept {
  constexpr std::uint32_t kStep = 1024;
  const std::uint32_t needed = frame_bytes(mtu) + 12;
  return needed <= 2 * kStep ? 2 * kStep : (needed + kStep - 1) / kStep * kStep;
}

}  // namespace sluice::config
