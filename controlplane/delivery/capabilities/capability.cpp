#include "controlplane/delivery/capabilities/capability.hpp"

#include "sluice/link/messages.hpp"

namespace sluice::controlplane {

CapabilityGroups::CapabilityGroups(Directory& directory, const Forwarding& forwarding,
                                   const Peers& peers, Programmer& programmer,
                                   const Tenants& tenants, const Router& router,
                                   Callbacks callbacks)
    : agents_(directory.agents()),
      programmer_(programmer),
      shares_(directory.admission().shares()),
      small_(directory, forwarding, peers, programmer),
      any_size_({directory, forwarding, peers, programmer, tenants, book_, shares_}),
      failed_(directory.agents(), any_size_, programmer.members(), std::move(callbacks.renewals)),
      breaker_(directory.agents(), any_size_, book_, std::move(callbacks.program_of)),
      shared_(book_, any_size_, shares_.time),
      active_(&any_size_) {
  small_.stop();
  any_size_.set_router(router.id, router.secrets);
  any_size_.start();
  book_.set_limit([&tenants](std::uint16_t tenant) {
    const auto known = tenants.find(tenant);
    return known == tenants.end() ? AddressBook::kDefaultLimit : known->second.addresses;
  });
  book_.on_change([this](const Id& address) {
    any_size_.address_changed(address);
    shared_.book_changed(address);
  });
  small_.on_dirty(callbacks.request_flush);
  any_size_.on_dirty(callbacks.request_flush);
}

bool CapabilityGroups::flush() {
  const bool more = active_->flush();
  if (!more && !held_) programmer_.feed().hold_sweep(false);
  return more;
}

void CapabilityGroups::when_flushed(std::optional<std::uint16_t> tenant,
                                    std::function<void()> callback) {
  if (is_any_size()) return any_size_.when_flushed(tenant, std::move(callback));
  flush();  // Small groups need only one step.
  callback();
}

void CapabilityGroups::use(std::uint32_t features) {
  GroupKeeper* fitting = &small_;
  if ((features & link::kMemberGroups) != 0) fitting = &any_size_;
  if (fitting != active_) {
    active_->stop();
    active_ = fitting;
    active_->start();
    for (const Id& capability : elsewhere_)
      active_->refresh(capability);
    hold(held_);
  }
  // Sends everything now, because the dataplane soon deletes the groups that it has not received.
  while (flush()) {
  }
}

void CapabilityGroups::on_event(const link::Event& event) {
  if (event.kind != link::EventKind::kCommandRefused) return;
  const link::CommandRefused& refused = event.body.refused;
  const bool about_group = refused.kind == link::CommandKind::kGroupDefine ||
                           refused.kind == link::CommandKind::kGroupSlots ||
                           refused.kind == link::CommandKind::kGroupCount;
  if (about_group) programmer_.groups().note_refusal(refused.handle, refused.reason);
}

Result<std::uint32_t> CapabilityGroups::lease(const Expression& expression, std::uint16_t tenant,
                                              std::uint64_t now_ns, const Id& agent) {
  if (!is_any_size()) {
    return fail(ErrorCode::kUnavailable,
                "the router's dataplane is older than its control plane and does not support "
                "capability expressions");
  }
  const Id id = expression.id();
  // A renewal is never too early: libraries of earlier releases would stop using the address.
  const bool is_new = book_.settings(id, tenant) == nullptr;
  if (auto ok = is_new ? shares_.time.check(tenant) : Status(); !ok)
    return std::unexpected(ok.error());
  if (!is_new || shares_.groups.may_take(tenant)) {
    if (auto ok = book_.lease(expression, tenant, now_ns, agent); !ok)
      return std::unexpected(ok.error());
    // The agent may send to the address as soon as it has the answer.
    if (any_size_.settle(id, tenant)) return AddressBook::kLeaseSeconds;
    [[maybe_unused]] const auto removed = book_.remove(id, tenant, AddressOrigin::kAgent);
  }
  return fail(ErrorCode::kExhausted,
              "tenant " + std::to_string(tenant) +
                  " has used up its share of the router's load-balancing groups; the rest is "
                  "reserved for other tenants (limits.reserved-percent)");
}

// Expressions of departed agents must not take the dataplane's groups from any tenant, or the room
// that other routers have for this router's expressions.
void CapabilityGroups::release_abandoned() {
  const bool is_book_tight = 3 * book_.all().size() >= 2 * kMaxSharedExpressions;
  if (is_book_tight || shares_.groups.is_tight() || shares_.slots.is_tight() ||
      shares_.routes.is_tight())
    book_.release_abandoned(shares_.time);
}

bool CapabilityGroups::has_policy(const Id& address, std::uint16_t tenant) const {
  return book_.has_policy(address, tenant);
}

void CapabilityGroups::configure(const std::vector<std::pair<Expression, AddressUse>>& uses) {
  for (const Id& capability : with_policy_)
    small_.set_policy(capability, GroupPolicy::kRoundRobin);
  with_policy_.clear();
  for (const auto& [expression, use] : uses) {
    if (!expression.is_name() || use.settings.policy != GroupPolicy::kHash) continue;
    with_policy_.push_back(expression.id());
    small_.set_policy(expression.id(), GroupPolicy::kHash);
  }
  any_size_.tenants_changed();
  book_.configure(uses);
}

void CapabilityGroups::set_routers(const RouterMembers& routers) {
  routers_ = &routers;
  small_.set_routers(routers);
  any_size_.set_routers(routers);
}

void CapabilityGroups::refresh(const Id& capability) {
  if (routers_ != nullptr && routers_->has(capability)) {
    elsewhere_.insert(capability);
  } else {
    elsewhere_.erase(capability);
  }
  active_->refresh(capability);
}

// A dataplane looks for groups of any size only after it has received one on this connection. While
// all groups are held, an unused group is sent for this purpose.
void CapabilityGroups::hold(bool held) {
  held_ = held;
  if (held) programmer_.feed().hold_sweep(true);
  active_->hold(held);
  Id sign;
  sign.bytes.fill(0xff);
  auto& groups = programmer_.groups();
  if (held && is_any_size()) {
    [[maybe_unused]] const auto defined = groups.define(sign, GroupPolicy::kRoundRobin);
  } else if (const auto known = groups.find(sign)) {
    groups.drop(*known);
  }
}

}  // namespace sluice::controlplane
