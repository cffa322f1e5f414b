// Moves agents between routers. When an agent moves, its new router asks the previous one to give
// it up. That router knows the agent's latest request, so a replayed request is useless. If two
// routers have the same agent because they could not reach each other, the router with the later
// request keeps it. If the other router has the agent in its configuration or under another tenant,
// the rule of judge.hpp decides, not the time of the request. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

#include "controlplane/cluster/replication/protocol/claim_table.hpp"
#include "controlplane/cluster/replication/protocol/fleet_status.hpp"
#include "controlplane/cluster/replication/protocol/frames.hpp"
#include "controlplane/cluster/replication/protocol/move_watch.hpp"
#include "controlplane/registry/registry.hpp"

namespace sluice::replication {

class Handover final : public controlplane::OtherRouters {
 public:
  // `send` returns false if there is no connection to the router with this number.
  using Send = std::function<bool(std::uint32_t router, const Frame& frame)>;

  // `self`: the id of this router.
  Handover(controlplane::Registry& registry, const ClaimTable& claims, const Id& self, Send send)
      : registry_(registry), claims_(claims), self_(self), send_(std::move(send)) {}

  // Sets the callback for an agent that has moved between this router and another one.
  void on_moved(std::function<void(const Move&)> callback) { moved_ = std::move(callback); }
  // Sets the callback for an agent of this router that is about to be removed, because another
  // claim has precedence.
  void on_displaced(std::function<void(const controlplane::Agent&, std::uint32_t claim)> callback) {
    displaced_ = std::move(callback);
  }
  // Sets the callback for an agent that all routers can now reach at its new router. This router
  // removes the agent by `remove_ns`.
  using Departing = std::function<void(const Id& agent, std::uint64_t remove_ns)>;
  void on_departing(Departing callback) { departing_ = std::move(callback); }

  // Sets the function that tells whether all other routers have responded since a certain time.
  using Barrier = std::function<bool(std::uint64_t since_ns)>;
  void set_barrier(Barrier barrier) { barrier_ = std::move(barrier); }

  // Sets the longest round trip in the cluster, which lengthens the waits for other routers.
  void set_round_trip(std::uint64_t ns) { travel_ns_ = 2 * ns; }
  // Lengthens only the wait for this router, whose link may be congested.
  void set_round_trip(std::uint32_t router, std::uint64_t ns) {
    router_travel_ns_[router] = 2 * ns;
  }

  // These functions implement the interface OtherRouters, which describes them.
  bool have(const Id& id) const override { return claims_.find(id) != kNoIndex; }
  bool is_handing_over(const Id& id) const override;
  bool is_taken(const Id& id, std::uint16_t tenant) const override;
  void ask_for(const controlplane::Requester& who, std::function<void(Answer)> done) override;

  void receive(std::uint32_t router, const Take& take, controlplane::Time now);
  void receive(std::uint32_t router, const Given& given, controlplane::Time now);
  // Call this when another router claims an agent that this router has, too.
  void contested(const Id& id) { contested_[id].next_ns = 0; }
  // Call this when there is a connection to the router again: asks for the agents that were
  // contested when it failed. If neither router's claim has changed, nothing else shows the
  // conflict.
  void resume(std::uint32_t router);
  // Ends unanswered questions, and decides which router keeps each contested agent. Call it every
  // few milliseconds while has_work().
  void tick(controlplane::Time now);
  bool has_work() const { return !questions_.empty() || !contested_.empty(); }
  const HandoverCounters& counters() const { return counters_; }
  // Returns the agents that both this router and another one have, each with the monotonic time at
  // which this began; at most kMostShown.
  std::vector<std::pair<Id, std::uint64_t>> contests() const;

 private:
  using Request = std::pair<Id, std::uint64_t>;  // of an agent: its id and the request's time
  struct Question {
    std::uint64_t until_ns = 0;  // 0: the next tick() sets it
    std::uint64_t patience_ns = 0;
    std::uint16_t tenant = 0;
    Endpoint endpoint;  // of the agent
    std::vector<std::function<void(Answer)>> done;
    bool is_arriving = false;  // A failover or failback is not reported to on_moved().
  };
  static constexpr std::size_t kMostShown = 1000;

  struct Contest {
    std::uint64_t since_ns = 0;          // 0: the next tick() sets it
    std::uint64_t next_ns = 0;           // when to look at it again
    std::uint32_t given_to = kNoIndex;   // the router that the agent was given to
    bool is_arriving = false;            // The move began as a failover or failback.
    std::uint64_t first_request_ns = 0;  // the first request for which it was given
    std::uint64_t request_ns = 0;        // the latest such request
    std::uint64_t until_ns = 0;          // how long to wait for that router to claim it
    std::uint64_t overlap_ns = 0;        // for each of the two steps in which it leaves
    std::uint64_t remove_ns = 0;         // set when that router has claimed the agent
    // The present step waits for responses after this time, unless it is 0.
    std::uint64_t barrier_ns = 0;
    std::uint64_t barrier_limit_ns = 0;  // No step waits for responses beyond this time.
  };

  bool is_claimed_by(std::uint32_t router, const Id& id) const;
  bool has_given(std::uint32_t router, const controlplane::Requester& who) const;
  bool gives(const controlplane::Requester& who, controlplane::Time now);
  std::uint64_t last_request_ns(const Id& id) const;
  bool goes_first(std::uint32_t claim, const controlplane::Agent& agent) const;
  bool is_settled(const Id& id, Contest& contest, controlplane::Time now);
  bool has_overlap_ended(const Id& id, Contest& contest, std::uint64_t now_ns);
  bool answer(const Request& request, Answer answer);
  Answer counted(Answer answer);

  controlplane::Registry& registry_;
  const ClaimTable& claims_;
  const Id self_;
  Send send_;
  std::function<void(const Move&)> moved_;
  std::function<void(const controlplane::Agent&, std::uint32_t)> displaced_;
  Departing departing_;
  Barrier barrier_ = [](std::uint64_t) { return true; };
  std::map<Request, Question> questions_;
  std::unordered_map<Id, Contest, IdHash> contested_;
  std::set<std::pair<std::uint32_t, Id>> postponed_;  // contested with a router that is down
  HandoverCounters counters_;
  std::uint64_t travel_ns_ = 0;
  std::unordered_map<std::uint32_t, std::uint64_t> router_travel_ns_;
};

}  // namespace sluice::replication
