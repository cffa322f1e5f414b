// A new list of routers for a running agent. Session, driver and links each keep something for
// every router, and take it along to the router's new number. Plain values; any thread.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

#include "sdk/core/session/identity.hpp"

namespace sluice::agentlib {

struct RouterList {
  // The first is the one through which the agent sends at present.
  std::vector<RouterAddress> routers;
  std::vector<std::size_t> before;  // the number that each had; beyond the old list: it is new
  bool leaves_first = false;        // the agent moves on as soon as another router accepts it
  std::size_t preferred = 0;        // the router that the user has listed first

  template <class T>
  void renumber(std::vector<T>& by_router) const {
    std::vector<T> next(before.size());
    for (std::size_t i = 0; i < next.size(); ++i)
      if (before[i] < by_router.size()) next[i] = std::move(by_router[before[i]]);
    by_router = std::move(next);
  }
};

}  // namespace sluice::agentlib
