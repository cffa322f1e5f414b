// A new list of routers for a running agent. The session, the driver and the links keep data for
// each router, which they must move to the router's new index. Plain values; any thread.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

#include "sdk/core/session/identity.hpp"

namespace sluice::agentlib {

struct RouterList {
  // The first entry is the router through which the agent currently sends.
  std::vector<RouterAddress> routers;
  // The previous index of each router. An index beyond the old list marks a new router.
  std::vector<std::size_t> before;
  bool leaves_first = false;  // The first entry is no longer wanted, so the agent must move.
  std::size_t preferred = 0;  // The index of the router that the user has listed first.

  // Reorders a vector that has the old indices. New routers get default values.
  template <class T>
  void renumber(std::vector<T>& by_router) const {
    std::vector<T> next(before.size());
    for (std::size_t i = 0; i < next.size(); ++i)
      if (before[i] < by_router.size()) next[i] = std::move(by_router[before[i]]);
    by_router = std::move(next);
  }
};

}  // namespace sluice::agentlib
