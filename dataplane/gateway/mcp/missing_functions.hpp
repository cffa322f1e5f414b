// Remembers the functions that one caller cannot reach although their tools work, as when a tenant
// shares only mcp/NAME. A function is the capability behind one tool of an App. Calls then skip the
// wait for the function. Use it from one thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "sluice/base/clock.hpp"

namespace sluice::gateway::mcp {

class MissingFunctions {
 public:
  // A call that began at `begin_ns` has missed the function, and succeeded on another route. A
  // restart causes that too, so a later call must confirm it before the function is skipped.
  void note_missing(const std::string& function, std::uint64_t begin_ns, std::uint64_t now_ns) {
    if (misses_.size() >= kMaxFunctions) misses_.clear();
    const auto [miss, is_first] = misses_.try_emplace(function, Miss{now_ns, 0});
    if (!is_first && begin_ns >= miss->second.first_ns)
      miss->second.skipped_until_ns = now_ns + kSkippedNs;
  }
  void note_reached(const std::string& function) { misses_.erase(function); }
  bool is_skipped(const std::string& function, std::uint64_t now_ns) const {
    const auto miss = misses_.find(function);
    return miss != misses_.end() && now_ns < miss->second.skipped_until_ns;
  }

 private:
  static constexpr std::size_t kMaxFunctions = 2000;
  static constexpr std::uint64_t kSkippedNs = 10 * kNsPerSecond;

  struct Miss {
    std::uint64_t first_ns;
    std::uint64_t skipped_until_ns;
  };
  std::map<std::string, Miss> misses_;
};

}  // namespace sluice::gateway::mcp
