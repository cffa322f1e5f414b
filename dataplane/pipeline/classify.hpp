// Pass A: sorts the frames of a burst into messages, which stay in the batch, frames for the
// kernel, and frames to drop. Most frames are plain and are recognised eight at a time
// (match_plain.hpp). parse() handles every other frame. Worker only.
#pragma once

#include "dataplane/pipeline/lane.hpp"

namespace sluice::dataplane {

// Puts 1 to kMaxBurst frames into the batch as if each was a plain message, and prefetches their
// headers. Fills up the last group of eight rows with the first frame.
void expect_plain(Batch& batch, rte_mbuf* const* frames, unsigned n) noexcept;

// Checks the frames of the batch, which are all from the port burst.ingress. Clears
// Batch::all_plain if a frame is not plain.
void classify(Lane& lane, const Burst& burst) noexcept;

}  // namespace sluice::dataplane
