// The selectors of this router's agents, which determine the records that the agents get
// (sluice/base/selector.hpp). Every change is first written to the durable store and then takes
// effect, so both always agree. Selectors are deleted with their agent. If a tenant is removed from
// the configuration, its selectors remain in the store until the tenant returns or is deleted.
// Control thread only; writes run on other threads and report back through `post`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "controlplane/delivery/selectors/cache_leases.hpp"
#include "controlplane/delivery/selectors/selector_table.hpp"
#include "controlplane/delivery/selectors/stored_selector.hpp"
#include "controlplane/registry/observer.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/registry/tenants.hpp"
#include "controlplane/store/snapshot.hpp"
#include "controlplane/store/write_batch.hpp"

namespace sluice::controlplane {

struct SelectorEdit {
  struct Item {
    Id agent;
    Id selector;       // made from the text
    std::string text;  // checked
  };

  SelectorSource source = SelectorSource::kCommand;
  std::optional<Id> replace;      // first forgets all selectors that this agent has from the source
  bool in_part = false;           // makes the possible changes even if others are refused
  bool awaits_publishers = true;  // If false, the next edit that waits also waits for this one.
  std::vector<Item> add;
  std::vector<Item> remove;
};

struct SelectorEdited {
  struct Refused {
    std::size_t item;  // index into `add`; from add.size() on, into `remove`
    Error why;
  };
  Status status;  // the first refusal unless `in_part`, or why the change could not be saved
  std::uint64_t added = 0;
  std::uint64_t removed = 0;
  std::vector<Refused> refused;
};

struct SelectorCounters {
  std::uint64_t changes = 0;   // selectors added or removed
  std::uint64_t searches = 0;  // records, including further pages
  std::uint64_t selected = 0;  // agents in the answers
};

class Selectors final : public RegistryObserver {
 public:
  using Write = std::function<void(store::WriteBatch, std::function<void(Status)>)>;
  using Look = std::function<store::Snapshot()>;
  using Post = std::function<void(std::function<void()>)>;

  Selectors(const Registry& registry, const Tenants& tenants, const SipKey& key, Write write,
            Look look, Post post);
  ~Selectors() override;

  // Calls `done` when the change is durable and no publisher can miss it, or has been refused.
  void edit(SelectorEdit edit, std::function<void(SelectorEdited)> done);
  // Sets the callback for an agent to which an operator is giving the first selectors.
  void on_pinned(std::function<void(const Id&)> callback) { on_pinned_ = std::move(callback); }
  // Whether an earlier change of the agent's own selectors is still being written.
  bool is_busy(const Id& agent) const;

  // Fails while the selectors of one of these tenants are being read from the store.
  Status check_ready(std::span<const std::uint16_t> tenants) const;
  // See SelectorTable::find().
  SelectedAgents find(std::span<const Id> selectors, std::span<const std::uint16_t> tenants,
                      SelectorPlace from, std::size_t most, bool is_leased = false);
  CacheLeases& leases() { return leases_; }
  const SelectorTable& table() const { return table_; }
  const SelectorCounters& counters() const { return counters_; }

  // Call this at startup, after the agents were restored. Fails only on disk errors.
  Status restore();
  // Call this before the configuration changes from the constructor's `tenants` to `next`.
  void change_tenants(const Tenants& next);
  // Call this periodically. `is_returning`: whether agents of the tenant are still being restored.
  void tick(std::uint64_t now_ns, const std::function<bool(std::uint16_t)>& is_returning);

  // These functions implement the interface RegistryObserver, which describes them.
  void agent_moved(std::uint32_t slot) override;
  void agent_removed(std::uint32_t slot) override;

 private:
  struct Plan;
  struct Reading;
  struct Forgotten {
    std::uint16_t tenant;
    SelectorKey key;
  };

  Result<std::uint32_t> find_agent(const Id& id) const;
  Status plan(const SelectorEdit::Item& item, bool add, Plan& plan, store::WriteBatch& batch);
  Status plan_replacement(const Id& agent, Plan& plan, store::WriteBatch& batch);
  std::map<std::uint16_t, SmallFilter> changes_of(const Plan& plan) const;
  void finish(Plan& plan, const Status& durable);
  void forget(const Agent& agent, std::uint16_t tenant);
  void write_forgotten();
  void forgotten(const std::vector<Forgotten>& keys, const Status& durable);
  Status begin_reading(std::set<std::uint16_t> tenants);
  Result<bool> read_more();
  void take(const store::Item& item);
  void stop_reading(const std::set<std::uint16_t>& tenants);
  void read_in_background();
  void end_reading(const Status& status);

  const Registry& registry_;
  const Tenants& tenants_;
  Write write_;
  Look look_;
  Post post_;
  std::function<void(const Id&)> on_pinned_;
  SelectorTable table_;
  CacheLeases leases_;
  SelectorCounters counters_;
  std::unordered_map<std::uint16_t, std::size_t> planned_;  // by tenant: being written

  std::vector<Forgotten> to_forget_;        // sets to delete from the store
  std::unordered_set<Id, IdHash> leaving_;  // agents whose sets are not deleted yet
  std::unordered_set<Id, IdHash> gone_;     // agents that have left since the reading began
  bool cannot_forget_ = false;              // the last attempt failed
  std::set<std::uint16_t> unread_;          // tenants whose selectors are still to be read
  std::unique_ptr<Reading> reading_;
  std::uint64_t again_ns_ = 0;  // when to repeat what has failed
};

}  // namespace sluice::controlplane
