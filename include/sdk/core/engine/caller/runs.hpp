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

// The permission to send `left` more requests to one replica without an offer.
struct Run {
  std::uint64_t until_ns = 0;  // when the run expires
  std::uint32_t left = 0;      // requests that may follow
};

class Runs {
 public:
  static constexpr std::uint32_t kMaxCalls = 32;  // the maximum length of a run
  // A run ends after this time, because the router may have removed its replica meanwhile.
  static constexpr std::uint64_t kLongestNs = 100 * kNsPerMs;
  // The longest pause between a reply and the next request. If the replica dies during the pause,
  // that request fails.
  static constexpr std::uint64_t kPauseNs = 2 * kNsPerMs;

  struct Next {
    Run run;
    // Without a replica, the request needs an offer and begins a new run.
    std::optional<Id> member;
  };

  // Counts a request, and returns its run. This takes a paused run of the same conversation, or
  // else begins a new one. The run is empty unless the request follows a reply within kPauseNs.
  Next next(const Id& capability, std::uint64_t conversation, std::uint64_t now_ns) {
    if (addresses_.size() > kMaxAddresses) addresses_.clear();
    Address& address = addresses_[capability];
    if (now_ns >= address.replied_ns + kPauseNs) {
      if (now_ns >= address.replied_ns + kNsPerSecond) address.calls = 0;
      return {};
    }
    if (now_ns >= address.halved_ns + kNsPerSecond)
      address.calls = std::min(address.calls + 1, kMaxCalls * kCallsPerStep);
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

  // Notes a replica's reply. `run` is empty unless the replica allows another request. The run then
  // waits for the next request. If its time has run out, later runs are half as long.
  void replied(const Id& capability, std::uint64_t conversation, const Id& member, const Run& run,
               std::uint64_t now_ns) {
    const auto known = addresses_.find(capability);
    if (known == addresses_.end()) return;
    Address& address = known->second;
    address.replied_ns = now_ns;
    if (run.left == 0) return;
    if (now_ns + kPauseNs <= run.until_ns) {
      if (address.paused.size() < kMaxPaused)
        address.paused.push({member, conversation, now_ns + kPauseNs, run});
    } else if (run.until_ns > address.halved_ns + kLongestNs) {  // once for the runs of one time
      address.calls /= 2;  // or slow members would get less than their shares
      address.halved_ns = now_ns;
    }
  }

 private:
  // Runs grow by one request after this many calls.
  static constexpr std::uint32_t kCallsPerStep = 128;
  // Beyond this, all capabilities are forgotten.
  static constexpr std::size_t kMaxAddresses = 256;
  static constexpr std::size_t kMaxPaused = 256;  // the limit of paused runs for each capability

  // A run that waits for the program's next request.
  struct Paused {
    Id member;
    std::uint64_t conversation = 0;
    std::uint64_t until_ns = 0;  // The next request must come before this time.
    Run run;
  };
  // The state of the calls to one capability.
  struct Address {
    std::uint64_t replied_ns = 0;  // when the latest reply arrived
    // When `calls` was last halved. It does not grow for a second after that.
    std::uint64_t halved_ns = 0;
    // The number of calls that have followed a reply at once. It determines the length of new runs.
    std::uint32_t calls = 0;
    Fifo<Paused> paused;
  };

  std::unordered_map<Id, Address, IdHash> addresses_;
};

}  // namespace sluice::agentlib
