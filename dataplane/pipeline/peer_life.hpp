// Signs of life of other routers: link probes, and any other message from a router's address. The
// manager's prober judges by them whether messages still get through. Worker only.
#pragma once

#include "dataplane/pipeline/decide.hpp"
#include "dataplane/pipeline/lane.hpp"

namespace sluice::dataplane {

// The mbuf->hash.usr of a link probe that the manager passes to a worker for sending.
inline constexpr std::uint32_t kQuietFrame = 0x51554945;

// Checks one message of the burst, chosen at random, and records a sign of life if a router sent
// it. With heavy traffic from a router, that happens often enough, even if its probes are lost. The
// burst must have a message, and burst.hears_routers must be set.
void note_message(Lane& lane, const Burst& burst) noexcept;

// Returns false if message i is not a link probe of a known router. Otherwise, records or answers
// the probe, and takes its buffer.
bool take_probe(Lane& lane, const Burst& burst, unsigned i, const Message& message) noexcept;

}  // namespace sluice::dataplane
