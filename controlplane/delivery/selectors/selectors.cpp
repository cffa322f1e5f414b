#include "controlplane/delivery/selectors/selectors.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "controlplane/store/route_tables.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {
namespace {

constexpr std::uint64_t kAgainNs = kNsPerSecond;
constexpr std::uint16_t kMostChanges = 1000;  // of one owner at the same time

}  // namespace

// A change while it is being written.
struct Selectors::Plan {
  SelectorSource source = SelectorSource::kCommand;
  std::vector<OwnedSelector> add;
  std::vector<OwnedSelector> remove;
  std::vector<std::uint32_t> owners;      // with a begun change
  std::optional<std::uint32_t> replaced;  // owner that is dropped when the change is durable
  std::unordered_map<std::uint16_t, std::size_t> planned;   // by tenant: selectors to add
  std::map<std::uint32_t, std::set<std::uint64_t>> groups;  // by owner, after the change
  std::set<std::uint16_t> tenants;
  bool awaits_publishers = true;
  SelectorEdited result;
  std::function<void(SelectorEdited)> done;
};

// ---- changes -----------------------------------------------------------------------------------

Result<std::uint32_t> Selectors::find_agent(const Id& id) const {
  const std::uint32_t slot = registry_.agents().find(id);
  if (slot == kNoIndex) {
    return fail(ErrorCode::kNotFound, "this router has no agent " + to_string(id));
  }
  const Agent& agent = registry_.agents().at(slot);
  if (agent.kind == AgentKind::kPeer) {
    return fail(
        ErrorCode::kInvalidArgument,
        fmt::format(
            "agent {} belongs to another router; change its selectors (subscriptions) there",
            agent.name == nullptr ? to_string(id) : agent.name_view()));
  }
  if (auto ok = check_ready({&agent.tenant, 1}); !ok) return std::unexpected(ok.error());
  if (leaving_.contains(id)) {
    return fail(ErrorCode::kUnavailable,
                "the agent's earlier selectors (subscriptions) are still being deleted; try again",
                ErrorSource::kStore, true);
  }
  return slot;
}

Status Selectors::plan(const SelectorEdit::Item& item, bool add, Plan& plan,
                       store::WriteBatch& batch) {
  const auto slot = find_agent(item.agent);
  if (!slot) return std::unexpected(slot.error());
  const std::uint16_t tenant = registry_.agents().at(*slot).tenant;
  plan.tenants.insert(tenant);
  if (!add && table_.find(item.agent, plan.source) == kNoIndex) return {};
  const OwnedSelector owned =
      table_.describe(table_.find_or_add(*slot, plan.source), item.selector, item.text);
  const bool is_replaced = plan.replaced == owned.owner;
  if (!is_replaced && table_.has(owned) == add) return {};
  if (table_.owner(owned.owner).changes >= kMostChanges) {
    return fail(ErrorCode::kUnavailable,
                "this agent has too many unfinished subscription changes; try again",
                ErrorSource::kLocal, true);
  }
  const auto known = tenants_.find(tenant);
  const std::size_t limit = known == tenants_.end() ? 0 : known->second.selectors;
  const std::size_t freed = is_replaced ? table_.owner(owned.owner).selectors : 0;
  if (add && table_.size_of(tenant) - freed + planned_[tenant] >= limit) {
    return fail(ErrorCode::kExhausted,
                fmt::format("the agents of tenant {} have {} selectors, which is the limit "
                            "(tenants[].selectors)",
                            tenant, limit));
  }
  if (add && owned.group != 0) {
    std::set<std::uint64_t>& groups = plan.groups[owned.owner];
    if (groups.empty() && !is_replaced) groups = table_.groups_of(owned.owner);
    if (groups.size() >= OwnedGroups::kMaxGroups && !groups.contains(owned.group)) {
      return fail(
          ErrorCode::kExhausted,
          fmt::format("an agent can be in at most {} subscriber groups", OwnedGroups::kMaxGroups));
    }
    groups.insert(owned.group);
  }
  const SelectorKey key = selector_key(item.agent, plan.source);
  encode_selector(item.text, item.selector, [&](std::span<const std::uint8_t> element) {
    if (add) {
      batch.set_add(kSelectorsTable, tenant, key, element);
    } else {
      batch.set_remove(kSelectorsTable, tenant, key, element);
    }
  });
  if (add) {
    ++planned_[tenant];
    ++plan.planned[tenant];
  }
  (add ? plan.add : plan.remove).push_back(owned);
  plan.owners.push_back(owned.owner);
  return {};
}

Status Selectors::plan_replacement(const Id& agent, Plan& plan, store::WriteBatch& batch) {
  const auto slot = find_agent(agent);
  if (!slot) return std::unexpected(slot.error());
  const std::uint32_t owner = table_.find_or_add(*slot, plan.source);
  if (table_.owner(owner).changes != 0) {
    return fail(
        ErrorCode::kUnavailable,
        "an earlier change to the agent's selectors (subscriptions) is not complete yet; try again",
        ErrorSource::kLocal, true);
  }
  plan.replaced = owner;
  plan.owners.push_back(owner);
  batch.erase(kSelectorsTable, registry_.agents().at(*slot).tenant,
              selector_key(agent, plan.source));
  return {};
}

void Selectors::edit(SelectorEdit edit, std::function<void(SelectorEdited)> done) {
  write_forgotten();  // must come before new selectors of the same agent
  auto plan = std::make_shared<Plan>();
  plan->source = edit.source;
  plan->awaits_publishers = edit.awaits_publishers;
  plan->done = std::move(done);
  SelectorEdited& result = plan->result;
  store::WriteBatch batch;
  if (edit.replace) result.status = plan_replacement(*edit.replace, *plan, batch);
  const std::size_t items = edit.add.size() + edit.remove.size();
  for (std::size_t i = 0; i < items && result.status; ++i) {
    const bool add = i < edit.add.size();
    auto ok = this->plan(add ? edit.add[i] : edit.remove[i - edit.add.size()], add, *plan, batch);
    if (ok) continue;
    if (!edit.in_part) result.status = ok;
    result.refused.push_back({i, std::move(ok.error())});
  }
  std::ranges::sort(plan->owners);
  const auto twice = std::ranges::unique(plan->owners);
  plan->owners.erase(twice.begin(), twice.end());
  for (const std::uint32_t owner : plan->owners)
    table_.begin_change(owner);
  if (!result.status || batch.empty()) return finish(*plan, result.status);
  write_(std::move(batch), [this, plan](Status durable) {
    post_([this, plan, durable = std::move(durable)] { finish(*plan, durable); });
  });
}

// Returns the changed selectors by tenant. A repeated request changes nothing, but its tenant is
// listed, because it must wait for the recalls of the first request.
std::map<std::uint16_t, SmallFilter> Selectors::changes_of(const Plan& plan) const {
  std::map<std::uint16_t, SmallFilter> changes;
  for (const std::uint16_t tenant : plan.tenants)
    changes.try_emplace(tenant);
  if (plan.replaced) changes[table_.owner(*plan.replaced).tenant] = SmallFilter::full();
  for (const auto* list : {&plan.add, &plan.remove}) {
    for (const OwnedSelector& owned : *list) {
      const std::uint16_t tenant = table_.owner(owned.owner).tenant;
      changes[tenant].add(owned.selector);
      // Publishers do not ask about the values of a field without subscribers.
      if (!table_.fields_of(tenant).may_contain(owned.field)) changes[tenant] = SmallFilter::full();
    }
  }
  return changes;
}

// Puts a change into effect when it is durable. If an agent has left in the meantime, its selectors
// are skipped: the store deletes them after this change.
void Selectors::finish(Plan& plan, const Status& durable) {
  for (const std::uint32_t owner : plan.owners) {
    table_.end_change(owner);
    const SelectorOwner& about = table_.owner(owner);
    if (on_pinned_ && plan.source == SelectorSource::kCommand && about.agent != kNoIndex &&
        about.selectors == 0)
      on_pinned_(registry_.agents().at(about.agent).id);
  }
  for (const auto& [tenant, count] : plan.planned)
    planned_[tenant] -= count;
  plan.result.status = durable;
  if (!durable) return plan.done(std::move(plan.result));
  const auto changes = changes_of(plan);
  if (plan.replaced && table_.owner(*plan.replaced).agent != kNoIndex) {
    const std::uint32_t agent = table_.owner(*plan.replaced).agent;
    plan.result.removed += table_.owner(*plan.replaced).selectors;
    table_.drop(*plan.replaced);
    const std::uint32_t next = table_.find_or_add(agent, plan.source);
    for (OwnedSelector& selector : plan.add)
      selector.owner = next;
  }
  plan.result.removed += table_.remove(plan.remove);
  plan.result.added += table_.add(plan.add);
  counters_.changes += plan.result.removed + plan.result.added;
  if (!plan.awaits_publishers) std::exchange(plan.done, [](const SelectorEdited&) {})(plan.result);
  const auto confirm = [left = std::make_shared<std::size_t>(changes.size() + 1),
                        done = std::move(plan.done), result = std::move(plan.result)] {
    if (--*left == 0) done(result);
  };
  for (const auto& [tenant, changed] : changes)
    leases_.recall(tenant, changed, confirm);
  confirm();
}

bool Selectors::is_busy(const Id& agent) const {
  if (leaving_.contains(agent)) return !cannot_forget_;
  const std::uint32_t owner = table_.find(agent, SelectorSource::kAgent);
  return owner != kNoIndex && table_.owner(owner).changes != 0;
}

// ---- agents and tenants that leave -------------------------------------------------------------

void Selectors::forget(const Agent& agent, std::uint16_t tenant) {
  const bool is_unread = unread_.contains(tenant);
  const std::size_t before = to_forget_.size();
  for (const auto source : {SelectorSource::kAgent, SelectorSource::kCommand}) {
    const std::uint32_t owner = table_.find(agent.id, source);
    if (owner == kNoIndex && !is_unread) continue;
    const bool is_stored =
        is_unread || table_.owner(owner).selectors != 0 || table_.owner(owner).changes != 0;
    if (owner != kNoIndex) table_.drop(owner);
    if (is_stored) to_forget_.push_back({tenant, selector_key(agent.id, source)});
  }
  if (to_forget_.size() == before) return;
  leaving_.insert(agent.id);
  if (reading_) gone_.insert(agent.id);
  if (before == 0) post_([this] { write_forgotten(); });
}

void Selectors::agent_removed(std::uint32_t slot) {
  const Agent& agent = registry_.agents().at(slot);
  leases_.forget(agent.id);
  forget(agent, agent.tenant);
}

void Selectors::agent_moved(std::uint32_t slot) {
  const Agent& agent = registry_.agents().at(slot);
  for (const auto source : {SelectorSource::kAgent, SelectorSource::kCommand}) {
    const std::uint32_t owner = table_.find(agent.id, source);
    if (owner == kNoIndex || table_.owner(owner).tenant == agent.tenant) continue;
    return forget(agent, table_.owner(owner).tenant);
  }
}

void Selectors::write_forgotten() {
  if (to_forget_.empty() || cannot_forget_) return;
  store::WriteBatch batch;
  std::set<std::uint16_t> tenants;
  for (const auto& [tenant, key] : to_forget_) {
    batch.erase(kSelectorsTable, tenant, key);
    if (tenants.insert(tenant).second) leases_.recall(tenant, SmallFilter::full(), [] {});
  }
  write_(std::move(batch), [this, keys = std::exchange(to_forget_, {})](Status durable) {
    post_([this, keys, durable = std::move(durable)] { forgotten(keys, durable); });
  });
}

void Selectors::forgotten(const std::vector<Forgotten>& keys, const Status& durable) {
  cannot_forget_ = !durable;
  if (!durable) {
    to_forget_.insert(to_forget_.end(), keys.begin(), keys.end());
    again_ns_ = monotonic_ns() + kAgainNs;
    return;
  }
  for (const auto& [tenant, key] : keys)
    leaving_.erase(decode_selector_key(key)->agent);
}

// Adapts the selectors to the new tenants. The agents of a removed tenant are deleted after this
// call, but their selectors remain in the store.
void Selectors::change_tenants(const Tenants& next) {
  std::set<std::uint16_t> gone;
  for (const auto& [tenant, about] : tenants_)
    if (!next.contains(tenant)) gone.insert(tenant);
  for (const auto& [tenant, about] : next)
    if (!tenants_.contains(tenant)) unread_.insert(tenant);
  if (gone.empty()) return;
  for (std::uint32_t owner = 0; owner < table_.owners_end(); ++owner) {
    const SelectorOwner& about = table_.owner(owner);
    if (about.agent != kNoIndex && gone.contains(about.tenant)) table_.drop(owner);
  }
  for (const std::uint16_t tenant : gone)
    unread_.erase(tenant);
  stop_reading(gone);
}

void Selectors::tick(std::uint64_t now_ns, const std::function<bool(std::uint16_t)>& is_returning) {
  table_.sweep();
  leases_.tick(now_ns);
  if (now_ns < again_ns_) return;
  cannot_forget_ = false;
  write_forgotten();
  if (unread_.empty() || reading_ || std::ranges::any_of(unread_, is_returning)) return;
  if (auto ok = begin_reading(unread_); !ok) return end_reading(ok);
  read_in_background();
}

// ---- searching ---------------------------------------------------------------------------------

Status Selectors::check_ready(std::span<const std::uint16_t> tenants) const {
  const auto unread =
      std::ranges::find_if(tenants, [&](std::uint16_t tenant) { return unread_.contains(tenant); });
  if (unread == tenants.end()) return {};
  return fail(ErrorCode::kUnavailable,
              fmt::format("the selectors (subscriptions) of tenant {} are still being read from "
                          "the store; try again in a few seconds",
                          *unread),
              ErrorSource::kStore, true);
}

SelectedAgents Selectors::find(std::span<const Id> selectors,
                               std::span<const std::uint16_t> tenants, SelectorPlace from,
                               std::size_t most, bool is_leased) {
  auto found = table_.find(selectors, tenants, from, most, is_leased);
  ++counters_.searches;
  counters_.selected += found.agents.size();
  return found;
}

}  // namespace sluice::controlplane
