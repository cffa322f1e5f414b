// Remembers the replicas that have recently agreed to take a request, so that a call can skip its
// own offer. A lookahead offer creates such a slot for an eager or repeatable request. A reply
// renews its request's slot for any call that follows at once, until their run ends. Has no clock;
// one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>

#include "sdk/core/engine/caller/offer.hpp"
#include "sdk/core/engine/common/fifo.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::agentlib {

// The permission to send `left` more requests to one replica without an offer.
struct Run {
  std::uint64_t until_ns = 0;  // when the run expires
  std::uint32_t left = 0;      // requests that may follow
  std::uint32_t used = 1;      // requests so far, including the present one

  // Returns the run as the following request has it.
  Run next() const noexcept { return {until_ns, left - 1, used + 1}; }
};

class SlotTable {
 public:
  // The longest pause between a reply and the next request of a run. If the replica dies during the
  // pause, that request fails.
  static constexpr std::uint64_t kPauseNs = 2 * kNsPerMs;
  // This limit exists because the router may have removed the replica meanwhile.
  static constexpr std::uint64_t kLookaheadNs = 250 * kNsPerMs;
  static constexpr std::size_t kMaxRoutes = 4096;
  static constexpr std::size_t kMaxSlots = 2048;  // for each route and kind

  struct Slot {
    Id replica;
    std::uint64_t incarnation = 0;
    std::uint64_t expiry_ns = 0;
    Run run;  // is empty if the slot is from a lookahead offer

    bool continues_run() const noexcept { return run.left != 0; }
  };

  // Adds a slot that continues `run`, or that a lookahead offer has found if `run` is empty.
  void add(const OfferRoute& route, const Id& replica, std::uint64_t incarnation, const Run& run,
           std::uint64_t now_ns) {
    if (routes_.size() >= kMaxRoutes && !routes_.contains(route)) make_room(now_ns);
    RouteSlots& known = routes_[route];
    known.expire(now_ns);
    const bool is_run = run.left != 0;
    Fifo<Slot>& slots = is_run ? known.runs : known.lookahead;
    if (slots.size() < kMaxSlots)
      slots.push({replica, incarnation, now_ns + (is_run ? kPauseNs : kLookaheadNs), run});
  }

  // Takes the slot that expires first among the kinds that the call may use.
  std::optional<Slot> take(const OfferRoute& route, bool uses_runs, bool uses_lookahead,
                           std::uint64_t now_ns) {
    const auto known = routes_.find(route);
    if (known == routes_.end()) return std::nullopt;
    known->second.expire(now_ns);
    auto& [runs, lookahead] = known->second;
    const bool has_run = uses_runs && !runs.empty();
    if (uses_lookahead && !lookahead.empty() &&
        (!has_run || lookahead.front().expiry_ns <= runs.front().expiry_ns))
      return lookahead.pop();
    return has_run ? std::optional(runs.pop()) : std::nullopt;
  }

 private:
  // All slots of one kind last equally long, so each queue is in the order of their expiry.
  struct RouteSlots {
    void expire(std::uint64_t now_ns) {
      for (Fifo<Slot>* slots : {&runs, &lookahead}) {
        while (!slots->empty() && slots->front().expiry_ns <= now_ns)
          slots->drop_front();
      }
    }

    Fifo<Slot> runs;
    Fifo<Slot> lookahead;
  };

  // Forgets the routes without a valid slot. It frees at least half of the table, so it runs
  // rarely.
  void make_room(std::uint64_t now_ns) {
    for (auto at = routes_.begin(); at != routes_.end();) {
      RouteSlots& known = at->second;
      known.expire(now_ns);
      at = known.runs.empty() && known.lookahead.empty() ? routes_.erase(at) : std::next(at);
    }
    if (routes_.size() > kMaxRoutes / 2) routes_.clear();
  }

  std::map<OfferRoute, RouteSlots> routes_;
};

}  // namespace sluice::agentlib
