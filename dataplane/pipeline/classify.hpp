// Pass A: sorts the frames of a burst into messages, frames for the kernel, and frames to drop.
// Most frames are plain and are recognised eight at a time (match_plain.hpp). parse() handles every
// other frame. Worker only.
#pragma once

#include "dataplane/pipeline/lane.hpp"

namespace sluice::dataplane {

// Puts 1 to kMaxBurst frames from the port burst.ingress into the batch, and finds where their
// envelopes are if they are messages. Fills up the last group of eight rows with the first frame.
void locate_envelopes(Lane& lane, const Burst& burst, rte_mbuf* const* frames, unsigned n) noexcept;

// Finds the plain frames, and most other messages. Follows begin_resolve(), and spreads the
// prefetches of the route cache over its work. Counts and sends nothing.
void match_frames(Lane& lane, const Burst& burst) noexcept;

// Counts the frames, parses the rest, and passes on or drops those that are no messages.
void classify(Lane& lane, const Burst& burst) noexcept;

}  // namespace sluice::dataplane
