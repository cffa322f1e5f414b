// `sluice node leave`: before this router leaves the cluster, its agents go to other routers. The
// router refuses new agents, and announces in its reply to each heartbeat that it is leaving. An
// agent with a second router then registers at that one. An agent that sends its next heartbeat to
// this router has no second one, and remains here. Control thread only; time is injected.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/cluster/replication/protocol/claim_table.hpp"
#include "controlplane/registry/registry.hpp"

namespace sluice::replication {

class Evacuation {
 public:
  // `say_farewell` makes the other routers forget this router's agents.
  Evacuation(const controlplane::Registry& registry, const ClaimTable& claims,
             std::function<void()> say_farewell)
      : registry_(registry), claims_(claims), say_farewell_(std::move(say_farewell)) {}

  // The evacuation also waits for agents that have moved, while this function returns true for
  // them.
  void set_handing_over(std::function<bool(const Id&)> is_handing_over) {
    is_handing_over_ = std::move(is_handing_over);
  }

  // Ends by itself at `until_ns`, unless finish() is called before.
  void begin(std::uint64_t now_ns, std::uint64_t until_ns);
  // Waits for this agent however many heartbeats it sends.
  void expect_move(const Id& id) { moving_.insert(id); }
  void cancel() { until_ns_ = 0; }
  // Ends the exchange of agents; this router resumes it only after a restart.
  void finish();

  bool is_on(std::uint64_t now_ns) const { return finished_ || now_ns < until_ns_; }
  bool is_finished() const { return finished_; }
  // Number of registered agents that have not gone to another router.
  std::size_t left() const {
    const auto& agents = registry_.agents();
    return agents.counts().of(controlplane::AgentKind::kRegistered) - agents.counts().standbys();
  }
  // Whether the evacuation is complete: all agents that are still registered here have no second
  // router. Takes one step of look_further().
  bool is_over();
  // Passes more of the agents that have gone or will stay. Returns whether the next step can pass
  // more at once.
  bool look_further();

  // The agents of this router that are at no other router.
  struct Staying {
    std::size_t count = 0;
    std::vector<std::string> first;  // names, or ids of agents without a name
    std::uint32_t slot = 0;          // where counting goes on
  };
  // Counts more of them, and returns whether another step is needed.
  bool count(Staying& staying, std::size_t most_names) const;

 private:
  bool may_go(const controlplane::Agent& agent) const;

  const controlplane::Registry& registry_;
  const ClaimTable& claims_;
  std::function<void()> say_farewell_;
  std::function<bool(const Id&)> is_handing_over_ = [](const Id&) { return false; };
  std::uint64_t began_ns_ = 0;
  std::uint64_t until_ns_ = 0;
  bool finished_ = false;
  std::set<Id> moving_;
  std::uint32_t settled_ = 0;  // the agents in the slots below this one have gone, or stay
};

}  // namespace sluice::replication
