#include "controlplane/registry/shares.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace sluice::controlplane {

std::uint64_t TenantCounts::largest() const {
  return by_tenant_.empty() ? 0 : std::ranges::max(by_tenant_);
}

void Reserves::configure(std::uint64_t capacity, std::uint32_t percent,
                         std::span<const std::uint16_t> tenants) {
  capacity_ = capacity;
  part_ = tenants.size() < 2 ? 0 : capacity * percent / 100 / tenants.size();
  kept_ = 0;
  configured_.clear();
  if (part_ == 0) return;
  configured_.resize(std::ranges::max(tenants) + std::size_t{1});
  for (const auto tenant : tenants) {
    configured_[tenant] = true;
    kept_ += kept_for(tenant);
  }
}

void WorkTime::set_limited(bool limited) {
  limited_ = limited;
  if (!limited) paid_ns_.clear();
}

bool WorkTime::allows(std::uint16_t tenant) const {
  const auto debt = paid_ns_.find(tenant);
  return debt == paid_ns_.end() || debt->second <= clocks_.now_ns() + kSlowdown * kAtOnceNs;
}

Status WorkTime::check(std::uint16_t tenant) const {
  if (allows(tenant)) return {};
  return fail(ErrorCode::kExhausted,
              fmt::format("tenant {} has used up its share of the router's CPU time for evaluating "
                          "capability expressions (limits.reserved-percent); try again",
                          tenant),
              ErrorSource::kLocal, true);
}

void WorkTime::run(std::uint16_t tenant, const std::function<void()>& work) {
  if (!limited_ || running_) {
    work();
    return;
  }
  running_ = true;
  const std::uint64_t began_ns = clocks_.now_ns();
  const std::uint64_t before_ns = clocks_.worked_ns();
  work();
  const std::uint64_t cost_ns = clocks_.worked_ns() - before_ns;
  running_ = false;
  std::erase_if(paid_ns_, [&](const auto& debt) { return debt.second <= began_ns; });
  std::uint64_t& paid_ns = paid_ns_.try_emplace(tenant, began_ns).first->second;
  paid_ns += cost_ns * kSlowdown * paid_ns_.size();
}

}  // namespace sluice::controlplane
