// The router's counters for the ports of a load test. `sluice loadtest run` reads them and passes
// them to the generator, which has no access to the router's API. Plain values; any thread.
#pragma once

#include <cstdint>
#include <optional>

#include "sluice/loadtest/worker_shares.hpp"

namespace sluice::loadtest {

// The generator sends one of these bytes on a packet socket. An empty answer means that the
// counters are not available.
enum class CountsRequest : char {
  kWorkers = '?',  // The answer is an array of WorkerCount.
  kRouter = 'r',   // The answer is a RouterCounts, whose NIC counters can be a second old.
  kSettled = 's',  // The same, after the router has read the counters of its NICs again.
};

// What the router knows about the overflows of its receive queues, from most to least.
enum class Overflows : std::uint32_t {
  kCounted,
  kImplied,  // The generator writes directly into the queue, so nothing else can lose a frame.
  kUnknown,  // They cannot be distinguished from losses on the way in.
};

struct RouterCounts {
  std::uint64_t instance = 0;  // changes when the dataplane restarts
  std::uint64_t received = 0;
  std::uint64_t forwarded = 0;
  std::uint64_t rejected = 0;   // dropped for another reason than congestion
  std::uint64_t overflows = 0;  // frames for which a NIC had no room, or a worker no time
  std::uint64_t unsent = 0;     // frames that a NIC failed to transmit
  std::uint32_t links_down = 0;
  Overflows counting = Overflows::kCounted;
};
// Release 0.5.0 answers every request like kWorkers, so the size must identify the answer.
static_assert(sizeof(RouterCounts) % sizeof(WorkerCount) != 0);

// Returns the growth of the counters, or nothing if a reading is missing or they were reset.
inline std::optional<RouterCounts> counts_between(const std::optional<RouterCounts>& before,
                                                  const std::optional<RouterCounts>& after) {
  if (!before || !after || before->instance != after->instance) return std::nullopt;
  const RouterCounts start = *before;
  RouterCounts growth = *after;
  for (const auto counter :
       {&RouterCounts::received, &RouterCounts::forwarded, &RouterCounts::rejected,
        &RouterCounts::overflows, &RouterCounts::unsent}) {
    if (growth.*counter < start.*counter) return std::nullopt;
    growth.*counter -= start.*counter;
  }
  return growth;
}

}  // namespace sluice::loadtest
