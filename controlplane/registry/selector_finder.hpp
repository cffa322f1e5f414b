// Asks the other routers of the cluster which of their agents have certain selectors. Implemented
// by controlplane/cluster/replication. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "controlplane/registry/agent_finder.hpp"
#include "sluice/wire/subscribers.hpp"

namespace sluice::controlplane {

// The position at which a search continues at a router. Only that router can interpret the numbers.
struct SelectorPlace {
  std::uint16_t tenant = 0;
  std::uint32_t owner = 0;
};

// Why an agent was found: see SubscriberMatch.
struct SelectorMatch {
  std::uint64_t selectors = 0;
  std::uint64_t group = 0;
};

// Agents of this router, as slots. In a search for a lease, an agent appears once for each of its
// groups. Otherwise it appears only once, with a group if that is its only reason to get the
// record.
struct SelectedAgents {
  std::vector<std::uint32_t> agents;
  std::optional<SelectorPlace> next;        // set if there may be more
  std::vector<SelectorMatch> matches = {};  // of the first agents
  SmallFilter fields = {};                  // of all selectors of the tenants
  bool is_partial = false;  // The router does not have all of its subscriptions yet.
};

struct SoughtSelectors {
  std::vector<Id> selectors;           // agents with one of them
  std::vector<std::uint16_t> tenants;  // of these tenants; sorted
  // The first router to ask, in the order of the ids. Nil: all routers.
  Id router;
  SelectorPlace from;               // where to continue the search at this router
  std::uint32_t most = 0;           // agents in the answer
  std::uint16_t asker = 0;          // the tenant that wants to know; 0: an operator
  bool is_leased = false;           // A publisher will cache the answer.
  std::uint32_t asking_router = 0;  // for recall(), in a question from another router
};

struct FoundSelectors {
  struct Next {
    Id router;
    SelectorPlace from;
  };
  std::vector<FoundAgent> agents;
  std::vector<std::string> silent;          // routers that may have more, but do not answer
  std::optional<Next> next;                 // where to continue the search if there are more
  std::vector<SelectorMatch> matches = {};  // of the first agents
  std::optional<SmallFilter> fields = SmallFilter();  // is nullopt if a router grants no leases
  bool is_stalled = false;                            // as in sluice.agent.Selected
};

class SelectorFinder {
 public:
  virtual ~SelectorFinder() = default;
  // Calls `done` within 100 ms (for an operator or a lease, 1 s), or before this function returns.
  virtual void find_selectors(const SoughtSelectors& sought,
                              std::function<void(FoundSelectors)> done) = 0;
  // Tells a router that selectors have changed. Calls `done` only if its publishers have learned
  // that.
  virtual void recall(std::uint32_t /*router*/, std::uint16_t /*tenant*/,
                      const SmallFilter& /*changed*/, const std::function<void()>& /*done*/) {}
};

}  // namespace sluice::controlplane
