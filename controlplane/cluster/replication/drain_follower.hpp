// Makes `sluice agent drain` follow an agent to its next router. Routers list their drained agents
// in a roster. A router at which such an agent is also registered, as a standby or during a move,
// drains its own registration too. Has no clock. Control thread only.
#pragma once

#include <cstdint>
#include <map>

#include "controlplane/cluster/replication/protocol/claim_table.hpp"
#include "controlplane/cluster/replication/protocol/roster_exchange.hpp"
#include "controlplane/registry/registry.hpp"

namespace sluice::replication {

class DrainFollower {
 public:
  DrainFollower(controlplane::Directory& directory, const ClaimTable& claims,
                const RosterExchange& rosters)
      : directory_(directory), claims_(claims), rosters_(rosters) {}

  // Call this several times a second.
  void tick(std::uint64_t now_ns);
  // Whether another router is draining this agent.
  bool is_drained(const Id& agent, std::uint16_t tenant) const;

 private:
  void adopt_restored(std::uint64_t now_ns);
  bool set_draining(std::uint32_t slot, bool draining);

  controlplane::Directory& directory_;
  const ClaimTable& claims_;
  const RosterExchange& rosters_;
  // The standbys that this class has drained, with the time at which they were last listed.
  std::map<Id, std::uint64_t> listed_ns_;
  bool has_started_ = false;
};

}  // namespace sluice::replication
