// Knows which agents have asked for each of a tenant's expressions, in order to find the
// expressions whose agents have all left. Memory is proportional to the number of expressions: an
// expression with many agents, or with one that is not registered, counts as used until their
// leases on it end. Control thread only; time is injected.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "sluice/base/ids.hpp"

namespace sluice::controlplane {

class AddressHolders {
 public:
  static constexpr std::size_t kMostHolders = 8;  // of one expression

  struct Use {
    std::uint16_t tenant = 0;
    Id address;

    friend auto operator<=>(const Use&, const Use&) = default;
  };
  using Abandoned = std::map<std::uint16_t, std::list<Id>>;  // by tenant; the oldest comes first

  // Records that the agent uses the expression from `now_ns` to `until_ns`. The nil id stands for
  // an agent whose departure the router will not see. Returns whether it was abandoned.
  bool hold(const Use& use, const Id& agent, std::uint64_t now_ns, std::uint64_t until_ns);
  // Returns the expressions that are now abandoned.
  std::vector<Use> agent_left(const Id& agent);
  // Returns whether the expression was abandoned.
  bool erase(const Use& use);
  void set_time(std::uint64_t now_ns) { now_ns_ = now_ns; }

  // Has no empty list.
  const Abandoned& abandoned() const { return abandoned_; }
  std::size_t abandoned_of(std::uint16_t tenant) const;

 private:
  struct Holders {
    std::vector<Id> agents;
    std::uint64_t others_until_ns = 0;
    bool is_abandoned = false;
    std::list<Id>::iterator place;  // in `abandoned_`, if `is_abandoned` is set
  };

  bool revive(const Use& use, Holders& holders);

  std::map<Use, Holders> holders_;
  std::set<std::pair<Id, Use>> by_agent_;
  Abandoned abandoned_;
  std::uint64_t now_ns_ = 0;
};

}  // namespace sluice::controlplane
