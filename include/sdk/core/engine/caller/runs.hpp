// Lets a caller that calls a capability again and again do without most offers. One accept then
// holds for a run of requests: each reply of the member, or acknowledgement of a one-way message,
// allows one more, if that follows at once. All runs are equally long, so the members keep the
// shares that the router gives them, and they grow only with the number of calls, so few calls
// still alternate. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <unordered_map>

#include "sdk/core/engine/common/fifo.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::agentlib {

struct Run {
  std::uint64_t until_ns = 0;
  std::uint32_t left = 0;  // requests that may follow
};

class Runs {
 public:
  static constexpr std::uint32_t kMostCalls = 32;
  // For so long a caller can miss that the router has taken a member out.
  static constexpr std::uint64_t kLongestNs = 100 * kNsPerMs;
  // Between a reply and the next request. A member that dies meanwhile takes the request with it.
  static constexpr std::uint64_t kPauseNs = 2 * kNsPerMs;

  struct Next {
    Run run;
    std::optional<Id> member;  // none: the request needs an offer, and begins a run
  };

  // Counts a request, and returns its run.
  Next next(const Id& capability, std::uint64_t conversation, std::uint64_t now_ns) {
    if (addresses_.size() > kMostAddresses) addresses_.clear();
    Address& address = addresses_[capability];
    if (now_ns >= address.replied_ns + kPauseNs) {
      if (now_ns >= address.replied_ns + kNsPerSecond) address.calls = 0;
      return {};
    }
    if (now_ns >= address.halved_ns + kNsPerSecond)
      address.calls = std::min(address.calls + 1, kMostCalls * kCallsPerStep);
    Fifo<Paused>& paused = address.paused;
    while (!paused.empty() && now_ns >= paused.front().until_ns)
      paused.drop_front();
    for (std::size_t i = 0; i < paused.size(); ++i) {
      if (paused[i].conversation != conversation || now_ns >= paused[i].until_ns) continue;
      std::swap(paused[i], paused.front());
      const Paused found = paused.pop();
      return {{found.run.until_ns, found.run.left - 1}, found.member};
    }
    return {{now_ns + kLongestNs, std::max(address.calls / kCallsPerStep, 1U) - 1}, std::nullopt};
  }

  // A member has replied. `run`: empty unless it takes another request.
  void replied(const Id& capability, std::uint64_t conversation, const Id& member, const Run& run,
               std::uint64_t now_ns) {
    const auto known = addresses_.find(capability);
    if (known == addresses_.end()) return;
    Address& address = known->second;
    address.replied_ns = now_ns;
    if (run.left == 0) return;
    if (now_ns + kPauseNs <= run.until_ns) {
      if (address.paused.size() < kMostPaused)
        address.paused.push({member, conversation, now_ns + kPauseNs, run});
    } else if (run.until_ns > address.halved_ns + kLongestNs) {  // once for the runs of one time
      address.calls /= 2;  // or slow members would get less than their shares
      address.halved_ns = now_ns;
    }
  }

 private:
  static constexpr std::uint32_t kCallsPerStep = 128;  // after which runs have one request more
  static constexpr std::size_t kMostAddresses = 256;
  static constexpr std::size_t kMostPaused = 256;

  struct Paused {
    Id member;
    std::uint64_t conversation = 0;
    std::uint64_t until_ns = 0;
    Run run;
  };
  struct Address {
    std::uint64_t replied_ns = 0;
    std::uint64_t halved_ns = 0;
    std::uint32_t calls = 0;  // that followed a reply at once
    Fifo<Paused> paused;
  };

  std::unordered_map<Id, Address, IdHash> addresses_;
};

}  // namespace sluice::agentlib
