// Ends the leases whose credential no longer counts. A search looks at every agent once, in slices
// of a few milliseconds. Whoever starts one must refuse such credentials from then on, because a
// lease that is granted meanwhile may be missed. Control thread only; time is injected.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "controlplane/registry/agent.hpp"
#include "controlplane/registry/credentials/credential.hpp"

namespace sluice::controlplane {

struct Registry;

class LeaseSweep {
 public:
  static constexpr std::uint32_t kLookedAtOnce = 50'000;
  static constexpr std::uint32_t kEndedAtOnce = 2'000;

  struct Search {
    // Whether leases with this credential may have to end. Asked about once per slice for each.
    std::function<bool(const Credential&)> concerns;
    // Whether this one of them ends. Not set: all of them do.
    std::function<bool(const Agent&, const Credential&)> ends = nullptr;
    // Called by run() when no such lease is left. May be unset.
    std::function<void()> done = nullptr;
  };

  // `wake` is called whenever a search starts. It must arrange for run() to be called soon.
  LeaseSweep(Registry& registry, std::function<void()> wake)
      : registry_(registry), wake_(std::move(wake)) {}
  LeaseSweep(const LeaseSweep&) = delete;
  LeaseSweep& operator=(const LeaseSweep&) = delete;

  // Starts a search. It takes the place of a running one with the same reason, so it must cover
  // all that that one covers; the earlier `done` is still called in its time.
  void start(Denial reason, Search search);
  // Does one slice of one search. Returns whether there is more to do.
  bool run(Time now);
  // Ends the lease of one agent, which needs no search.
  void end(Denial reason, Id agent, Time now);

  bool is_running(Denial reason) const { return running_.contains(reason); }
  const DenialCounts& ended() const { return ended_; }

 private:
  // Goes round the slots below `end`. Positions count the slots that it has looked at.
  struct Round {
    Search search;
    std::uint32_t next = 0;
    std::uint32_t end = 0;
    std::uint64_t position = 0;
    std::uint64_t last_position = 0;
    std::vector<std::pair<std::uint64_t, std::function<void()>>> waiting;  // by position
    std::uint64_t ended = 0;
    Id example;
  };

  bool concerns_any(const Search& search) const;
  void advance(Denial reason, Round& round, Time now);

  Registry& registry_;
  std::map<Denial, Round> running_;
  Denial last_run_{};
  std::function<void()> wake_;
  DenialCounts ended_;
};

}  // namespace sluice::controlplane
