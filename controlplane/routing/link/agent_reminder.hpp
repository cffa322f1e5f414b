// Asks agents to register again, so that they learn of a change without waiting for their next
// heartbeat (sluice/wire/heartbeat.hpp). A lost reminder is not repeated. Control thread only.
#pragma once

#include <cstdint>
#include <set>

#include "controlplane/registry/registry.hpp"
#include "controlplane/routing/link/link.hpp"
#include "controlplane/routing/tables/forwarding.hpp"

namespace sluice::controlplane {

class AgentReminder {
 public:
  struct Parts {
    const Registry& registry;
    const Forwarding& forwarding;
    const NextHopTable& next_hops;
    Link& link;
    Id router;
  };
  explicit AgentReminder(const Parts& parts) : parts_(parts) {}

  void remind(const Id& agent);
  // Reminds all agents for which this is the first router.
  void remind_all() noexcept { unvisited_ = sweep_end_ = parts_.registry.agents().slots_end(); }
  // Sends as many reminders as a router that accepts `requests_per_second` can afford.
  void tick(std::uint64_t now_ns, std::uint32_t requests_per_second, std::uint16_t message_port);

 private:
  bool send(std::uint32_t slot, std::uint16_t message_port);

  Parts parts_;
  std::set<std::uint32_t> slots_;
  // A new sweep continues at the position of the last one, and wraps around.
  std::uint32_t slot_ = 0;
  std::uint32_t sweep_end_ = 0;
  std::uint32_t unvisited_ = 0;
  std::uint64_t next_round_ns_ = 0;
};

}  // namespace sluice::controlplane
