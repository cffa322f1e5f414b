#include "controlplane/delivery/capabilities/shared_expressions.hpp"

#include <utility>

namespace sluice::controlplane {

void SharedExpressions::for_each_used(const std::function<void(const Id& address)>& visit) const {
  for (const auto& [id, booked] : book_.all())
    if (!used(id).text.empty()) visit(id);
}

UsedExpression SharedExpressions::used(const Id& address) const {
  const BookedAddress* booked = book_.find(address);
  if (booked == nullptr || booked->expression.is_name()) return {};
  std::vector<std::uint16_t> tenants;
  for (const AddressUse& use : booked->uses) {
    if (use.origin == AddressOrigin::kRouter) continue;
    if (use.tenant == AddressUse::kAllTenants) return {booked->expression.text(), {}};
    if (tenants.empty() || tenants.back() != use.tenant) tenants.push_back(use.tenant);
  }
  if (tenants.empty()) return {};
  return {booked->expression.text(), std::move(tenants)};
}

Status SharedExpressions::share(const std::string& text, std::uint16_t tenant, bool at_once) {
  const auto expression = Expression::parse(text);
  if (!expression) return std::unexpected(expression.error());
  if (expression->text() != text)
    return fail(ErrorCode::kInvalidArgument,
                "the capability expression is not in its canonical form");
  change({tenant, expression->id()}, *expression, at_once);
  return {};
}

void SharedExpressions::unshare(const Id& address, std::uint16_t tenant) {
  change({tenant, address}, std::nullopt, false);
}

void SharedExpressions::change(const Use& use, Change wanted, bool at_once) {
  if (at_once || time_.allows(use.first)) {
    waiting_.erase(use);
    // Work that could not wait leaves no debt, or the tenant would stand still after each restart.
    if (at_once) return apply(use, wanted);
    time_.run(use.first, [&] { apply(use, wanted); });
  } else if (waiting_.insert_or_assign(use, std::move(wanted)).second) {
    turns_.push(use.first, use.second);
  }
}

void SharedExpressions::apply(const Use& use, const Change& wanted) {
  if (wanted) {
    book_.share(*wanted, use.first);
  } else {
    [[maybe_unused]] const auto gone = book_.remove(use.second, use.first, AddressOrigin::kRouter);
  }
  groups_.settle(use.second, use.first);  // the other router sends as soon as it hears of members
}

void SharedExpressions::catch_up() {
  const auto has_time = [this](std::uint16_t tenant) { return time_.allows(tenant); };
  while (const auto use = turns_.take(has_time)) {
    const auto waiting = waiting_.extract(*use);
    if (!waiting.empty()) time_.run(use->first, [&] { apply(*use, waiting.mapped()); });
  }
}

void SharedExpressions::on_change(std::function<void(const Id&)> used,
                                  std::function<void(const Id&)> fits) {
  used_changed_ = std::move(used);
  groups_.on_fits(std::move(fits));
}

}  // namespace sluice::controlplane
