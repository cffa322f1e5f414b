// What early discarding needs to know about the receive rings of a port: whether a full ring loses
// frames, and how many it holds. Pure functions; any thread.
#pragma once

#include <cstdint>

#include "config/config.hpp"
#include "config/os/device.hpp"

namespace sluice::dataplane {

// Applies ports[].early-discard. `software` is null for a NIC. `driver_pauses`: with its default
// flow control, the NIC sends pause frames when its receive queue is full.
bool wants_early_discard(const config::Port& port, const config::SoftwareDriver* software,
                         bool driver_pauses) noexcept;

// Returns the number of frames that can wait for one receive queue of a port with so many
// `devices`. `buffers` is the size of the port's pool.
std::uint32_t frames_in_ring(const config::Device& device, std::uint32_t devices,
                             std::uint32_t descriptors, std::uint32_t buffers);

}  // namespace sluice::dataplane
