// Stores which other routers may have agents, so that a restarted control plane knows whose answers
// it lacks. The membership's saved state is not enough: it omits a router whose control plane has
// stopped cleanly, and keeps failed members for ever. Control thread only; writes in the
// background.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <string>

#include "config/process/errands.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::replication {

// The names of routers, each with the monotonic time at which it expires, or UINT64_MAX if it is
// up.
using RouterExpiries = std::map<std::string, std::uint64_t>;

// How long the agents of a failed router are kept.
inline constexpr std::uint64_t kKeepFailedNs = 3600 * kNsPerSecond;

class RouterFile {
 public:
  // `now_ns` and `epoch_ns` are the present time on the monotonic clock and since 1970.
  RouterFile(std::string state_dir, std::uint64_t now_ns, std::uint64_t epoch_ns);

  // A router that was up counts as having just failed. Without a readable file, as after an
  // upgrade, the result is empty.
  RouterExpiries load() const;
  // Writes the file if its content has changed, or if the last attempt has failed.
  void save(const RouterExpiries& routers);

 private:
  std::string path() const { return state_dir_ + "/cluster.routers"; }

  std::string state_dir_;
  std::uint64_t start_ns_;
  std::uint64_t start_epoch_s_;
  std::string saved_;
  std::atomic<bool> has_failed_{false};
  Errands writes_{"cluster-routers"};  // is last, because its thread uses the other members
};

}  // namespace sluice::replication
