// How the messages of a load test were spread over the router's workers. `sluice loadtest run`
// reads the counters, and the generator reports them. Plain values; any thread.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace sluice::loadtest {

// An array of this struct is the answer to CountsRequest::kWorkers.
struct WorkerCount {
  std::uint32_t worker = 0;
  std::uint32_t core = 0;
  std::uint64_t messages = 0;  // processed from the port under test
};
using WorkerCounts = std::vector<WorkerCount>;

struct WorkerShare {
  WorkerCount count;
  double of_all = 0;
  double of_even = 0;  // 1 if the worker processed exactly the average
};
using WorkerShares = std::vector<WorkerShare>;

// Returns no shares if nothing was processed, or if a restart has reset the counters.
inline WorkerShares shares_between(const WorkerCounts& before, WorkerCounts after) {
  if (before.size() != after.size()) return {};
  std::uint64_t total = 0;
  for (std::size_t i = 0; i < after.size(); ++i) {
    if (after[i].messages < before[i].messages) return {};
    after[i].messages -= before[i].messages;
    total += after[i].messages;
  }
  if (total == 0) return {};
  WorkerShares shares;
  for (const WorkerCount& count : after) {
    const double share = static_cast<double>(count.messages) / static_cast<double>(total);
    shares.push_back({count, share, share * static_cast<double>(after.size())});
  }
  return shares;
}

// Whether every worker is within 50 % of an even share.
inline bool is_even(const WorkerShares& shares) {
  return std::ranges::all_of(
      shares, [](const WorkerShare& share) { return std::abs(share.of_even - 1) <= 0.5; });
}

// Describes the range of the shares, with advice if they are uneven. `shares` must not be empty.
inline std::string spread_text(const WorkerShares& shares) {
  const auto [lowest, highest] = std::ranges::minmax(shares, {}, &WorkerShare::of_even);
  const auto percent = [](double share) { return std::to_string(std::lround(share * 100)); };
  std::string text = "the " + std::to_string(shares.size()) + " workers each processed " +
                     percent(lowest.of_even) + " to " + percent(highest.of_even) +
                     " % of an even share";
  if (!is_even(shares))
    text += ", so the load was uneven; use more --senders, or send more messages in each trial";
  return text;
}

}  // namespace sluice::loadtest
