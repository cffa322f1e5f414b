// Restores agents and peers from the durable index: all of them at startup; later, the agents of
// tenants that return to the configuration. The configuration is applied first, because it has
// priority. A record that cannot be used stays in the store. Control thread.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "controlplane/registry/claim.hpp"
#include "controlplane/registry/tenants.hpp"
#include "controlplane/routing/tables/peers.hpp"
#include "controlplane/state/records/journal.hpp"
#include "controlplane/state/records/stored_agent.hpp"
#include "controlplane/state/records/stored_tenant.hpp"
#include "controlplane/store/snapshot.hpp"

namespace sluice::controlplane {

struct Restored {
  std::uint64_t agents = 0;
  std::uint64_t leases = 0;    // restored agents that had registered themselves
  std::uint64_t departed = 0;  // departed agents, whose last requests are still refused
  std::uint64_t peers = 0;
  std::uint64_t outdated = 0;  // deleted: the configuration or another tenant has taken it over
  std::uint64_t expired = 0;   // deleted: the lease ended while the tenant was away
  std::uint64_t no_room = 0;   // only in the store: exceeded store.agents
  std::uint64_t damaged = 0;   // only in the store: records with an invalid key
  // Only in the store: the tenants and ids that were added to Registry::unusable.
  std::vector<std::pair<std::uint16_t, Id>> unusable;
  // For each tenant that is not configured: the number of its agents. They remain in the store, but
  // are not restored.
  std::map<std::uint16_t, std::uint64_t> away;
  // Tenants whose data was not restored completely: the rest is only in the store, and is counted
  // under no_room, damaged or unusable.
  std::set<std::uint16_t> incomplete;
};

Result<std::variant<StoredAgent, StoredDeparted>> decode_agent(const store::Item& item);

class Restorer {
 public:
  // `journal` is notified of deleted records. `before`: the stored tenants from before this start,
  // or from before the tenants returned.
  Restorer(Registry& registry, Peers& peers, const Tenants& tenants, const StoredTenants& before,
           Journal& journal, Time now)
      : registry_(registry),
        peers_(peers),
        tenants_(tenants),
        before_(before),
        journal_(journal),
        now_(now) {}

  void take_peer(const store::Item& item);
  void take_agent(const store::Item& item);  // also takes departed agents
  void take(const StoredAgent& agent);
  struct Decoded {
    std::uint16_t tenant;
    Id id;  // nil: the key is invalid
    Result<std::variant<StoredAgent, StoredDeparted>> stored;
  };
  void take_all(std::span<const Decoded> records);
  const Restored& result() const { return result_; }

 private:
  void take_decoded(const Decoded& record);
  void damaged(const Error& error);
  Preference make_way(const StoredAgent& agent);
  void forget(const StoredAgent& agent, std::uint64_t& count);
  void keep_peer(const std::string& name, UnusablePeer peer);
  void keep_agent(const Id& id, std::uint16_t tenant, std::string_view why);

  Registry& registry_;
  Peers& peers_;
  const Tenants& tenants_;
  const StoredTenants& before_;
  Journal& journal_;
  Time now_;
  Restored result_;
};

// Restores everything. Fails only on disk errors; the message names file and remedy.
Status restore_all(const store::Snapshot& from, Restorer& restorer);
// Calls `take` for each item of a table.
Status for_each_item(const store::Snapshot& from, std::uint8_t table,
                     const std::function<void(const store::Item&)>& take);

// Reads the revocations, and lets the journal write their changes from then on. Returns the number
// of invalid records, which are logged and ignored.
Result<std::uint64_t> restore_revocations(const store::Snapshot& from, Revocations& revocations,
                                          Journal& journal);

}  // namespace sluice::controlplane
