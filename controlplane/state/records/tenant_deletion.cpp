#include "controlplane/state/records/tenant_deletion.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "controlplane/state/records/stored_agent.hpp"
#include "controlplane/store/route_tables.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::uint32_t kSlotsAtOnce = 65536;
constexpr std::size_t kIdsAtOnce = 1024;

}  // namespace

bool TenantDeletion::is_configured() {
  bool configured = false;
  on_control_([&] { configured = tenants_.contains(tenant_); });
  return configured;
}

TenantDeletion::AgentCount TenantDeletion::count_agents() {
  AgentCount count;
  bool more = true;
  for (std::uint32_t first = 0; more; first += kSlotsAtOnce) {
    on_control_([&] {
      const AgentTable& agents = registry_.agents();
      const std::uint32_t last = std::min(agents.slots_end(), first + kSlotsAtOnce);
      for (std::uint32_t slot = first; slot < last; ++slot) {
        const Agent& agent = agents.at(slot);
        if (!agent.is_used() || agent.tenant != tenant_) continue;
        ++count.all;
        count.configured += agent.is_configured() ? 1 : 0;
      }
      more = last < agents.slots_end();
    });
  }
  return count;
}

Status TenantDeletion::forget_all(std::span<const Id> ids) {
  while (!ids.empty()) {
    const auto piece = ids.first(std::min(ids.size(), kIdsAtOnce));
    const Time now{monotonic_ns(), realtime_ns()};
    std::uint64_t agents = 0;
    on_control_([&] {
      for (const Id& id : piece)
        agents += forget(registry_, id, tenant_, now) ? 1 : 0;
    });
    if (auto durable = wait_durable_(); !durable) return durable;
    agents_ += agents;
    records_ += piece.size() - agents;
    ids = ids.subspan(piece.size());
  }
  return {};
}

// Adds the deletion of a record to the batch. The elements of a set follow each other, and are
// deleted together.
Status TenantDeletion::delete_other(const store::Item& item, store::WriteBatch& batch) {
  if (!batch.empty()) {
    const auto& last = batch.operations().back();
    if (last.table == item.table && std::ranges::equal(batch.key(last), item.key)) return {};
  }
  if (batch.size() >= kIdsAtOnce) {
    if (auto done = index_.write(batch); !done) return done;
    records_ += batch.size();
    batch.clear();
  }
  batch.erase(item.table, tenant_, item.key);
  return {};
}

// Deletes the agents in the store first, and then the remaining agents of the registry, because
// each may have agents that the other lacks.
Status TenantDeletion::delete_all(const store::Progress& progress) {
  // Recently parked agents may be only in the journal, so wait until they are in the store.
  if (auto durable = wait_durable_(); !durable) return durable;
  const bool is_served = is_configured();
  std::vector<Id> ids;
  store::WriteBatch
      foreign;  // records that are only in the store, because nothing else writes them
  const auto stored = index_.maintenance().export_tenant(
      tenant_,
      [&](const store::Item& item) -> Status {
        // These records are stored under tenant 0, but they belong to the router.
        if (item.table == kPeersTable || item.table == kTenantsTable) return {};
        // Selectors are deleted with their agents, which may already have registered again with new
        // selectors.
        if (item.table == kSelectorsTable && is_served) return {};
        // While the tenant is served, what was revoked must stay so.
        if (item.table == kRevocationsTable) {
          records_ += is_served || keeps_revocations_ ? 0 : 1;
          return {};
        }
        Id id;
        if (item.table != kAgentsTable || item.key.size() != id.bytes.size()) {
          return delete_other(item, foreign);
        }
        std::ranges::copy(item.key, id.bytes.begin());
        ids.push_back(id);
        if (ids.size() < kIdsAtOnce) return {};
        const auto done = forget_all(ids);
        ids.clear();
        return done;
      },
      progress);
  if (!stored) return std::unexpected(stored.error());
  if (auto done = forget_all(ids); !done) return done;
  if (auto done = index_.write(foreign); !done) return done;
  records_ += foreign.size();
  on_control_([&] {
    if (!tenants_.contains(tenant_) && !keeps_revocations_) registry_.revocations.forget(tenant_);
  });
  if (auto durable = wait_durable_(); !durable) return durable;

  // Deletes agents that were added in the meantime.
  ids.clear();
  bool more = true;
  for (std::uint32_t first = 0; more; first += kSlotsAtOnce) {
    on_control_([&] {
      const AgentTable& agents = registry_.agents();
      const std::uint32_t last = std::min(agents.slots_end(), first + kSlotsAtOnce);
      for (std::uint32_t slot = first; slot < last; ++slot) {
        if (agents.at(slot).is_used() && agents.at(slot).tenant == tenant_)
          ids.push_back(agents.at(slot).id);
      }
      more = last < agents.slots_end() && agents.counts().of(tenant_) != 0;
    });
  }
  return forget_all(ids);
}

Status TenantDeletion::run(const store::Progress& progress) {
  const std::uint64_t before = count_agents().all;
  const bool was_configured = is_configured();
  auto done = delete_all(progress);
  // Also looks in the store: an agent that registered after the index was read is only found there
  // if its tenant has been removed from the configuration since.
  if (done && was_configured && !is_configured()) done = delete_all(progress);
  if (!done) return fail(done.error(), deleted_in_part(before));
  return {};
}

std::string TenantDeletion::deleted_in_part(std::uint64_t before) {
  constexpr std::string_view kAgain =
      "repeat the command when `sluice store status` shows the state 'good'";
  if (before == 0) {  // e.g. the tenant is not configured: only the store has its agents
    return fmt::format(
        "deleted only {} records of tenant {}; others are left or will return after a restart; {}",
        agents_ + records_, tenant_, kAgain);
  }
  const std::uint64_t left = count_agents().all;
  const std::uint64_t known = std::min(before, left + agents_);
  const std::uint64_t not_durable = before - known;
  if (agents_ + records_ + not_durable == 0) {
    return fmt::format("nothing was deleted; tenant {1} still has all {0} agents; {2}", left,
                       tenant_, kAgain);
  }
  std::string text = fmt::format("deleted only {} agents and {} other records of tenant {}",
                                 agents_, records_, tenant_);
  if (not_durable != 0) {
    text += fmt::format(
        "; {} more agents were deleted but will reappear after a restart unless the store recovers "
        "before then",
        not_durable);
  }
  return text + fmt::format("; {} agents are left; {}", left, kAgain);
}

}  // namespace sluice::controlplane
