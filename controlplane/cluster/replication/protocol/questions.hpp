// Questions to other routers about data that is not replicated. A question goes to several routers
// at once. It ends when all have answered, or their time is over. A silent router is neither asked
// nor waited for (responsiveness.hpp). Takes frames and the time; has no I/O and no clock. Control
// thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <unordered_map>
#include <utility>
#include <vector>

#include "controlplane/cluster/replication/protocol/frames.hpp"
#include "controlplane/cluster/replication/protocol/responsiveness.hpp"
#include "controlplane/registry/shares.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::replication {

class Questions {
 public:
  static constexpr std::size_t kMostOpen = 1000;                // of a tenant that is alone
  static constexpr std::uint64_t kPatienceNs = 100 * kNsPerMs;  // an agent asks again by itself
  // A router that is busy for a moment must not be reported as silent.
  static constexpr std::uint64_t kOperatorsPatienceNs = kNsPerSecond;

  struct Answers {
    std::vector<std::pair<std::uint32_t, Found>> found;  // with the router that sent it
    std::vector<std::uint32_t> silent;
  };
  // Returns false if there is no connection to the router with this number.
  using Send = std::function<bool(std::uint32_t router, const Frame& frame)>;
  using Done = std::function<void(Answers)>;

  explicit Questions(Send send) : send_(std::move(send)) {}

  // Lengthens the waits for this router.
  void set_round_trip(std::uint32_t router, std::uint64_t ns, std::uint64_t queueing_ns = 0) {
    routers_[router].set_round_trip(ns, queueing_ns);
  }
  // A publisher of release 0.6.0 or earlier reports its own router as silent after a second and
  // four of the round trips that it knows. A question for a lease therefore ends before that.
  void set_announced_round_trip(std::uint64_t ns) { lease_limit_ns_ = (900 * kNsPerMs) + (4 * ns); }
  // Call this for a new connection, on which no earlier question will be answered.
  void reset(std::uint32_t router) { routers_.erase(router); }
  std::uint64_t outage_ns(std::uint32_t router, std::uint64_t now_ns) const;

  // Asks all `routers`. Calls `done` exactly once: before this function returns if
  // none of them can be asked or too many questions are open, otherwise from receive() or tick().
  // `asker`: the tenant that wants to know; 0: an operator. `patience_ns`: 0 is the usual one.
  // A question for a lease waits for each router until that router counts as silent.
  void ask(Find question, std::span<const std::uint32_t> routers, std::uint64_t now_ns, Done done,
           std::uint16_t asker = 0, std::uint64_t patience_ns = 0);
  // Ignores answers that come too late, or from a router that was not asked.
  void receive(std::uint32_t router, Found answer, std::uint64_t now_ns);
  // Ends the questions whose time is over. Call it every few milliseconds while has_open().
  void tick(std::uint64_t now_ns);
  bool has_open() const { return !open_.empty(); }

 private:
  struct Awaited {
    std::uint32_t router = 0;
    std::uint64_t until_ns = 0;
  };
  struct Question {
    std::vector<Awaited> waiting;  // routers that have not answered yet
    Answers answers;
    Done done;
    std::uint16_t asker = 0;
  };
  void probe(std::uint32_t router, std::uint64_t now_ns);
  void end(std::uint64_t number);

  Send send_;
  std::unordered_map<std::uint64_t, Question> open_;  // by number
  controlplane::SharedRoom room_{kMostOpen};          // in open_
  std::uint64_t last_number_ = 0;
  std::uint64_t lease_limit_ns_ = UINT64_MAX;
  std::unordered_map<std::uint32_t, Responsiveness> routers_;
};

}  // namespace sluice::replication
