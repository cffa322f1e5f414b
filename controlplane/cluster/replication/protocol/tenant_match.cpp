#include "controlplane/cluster/replication/protocol/tenant_match.hpp"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

namespace sluice::replication {
namespace {

using Kind = TenantDifference::Kind;
using ByNumber = std::map<std::uint32_t, const Tenant*>;

ByNumber by_number(std::span<const Tenant> tenants) {
  ByNumber result;
  for (const Tenant& tenant : tenants)
    result[tenant.number()] = &tenant;
  return result;
}

// Returns how two tenants with the same number differ; empty: they are the same.
std::optional<Kind> difference(const Tenant& ours, const Tenant& theirs) {
  const bool has_keys = ours.key_check() != 0 && theirs.key_check() != 0;
  const bool is_accepted_here = ours.previous_key_check() == theirs.key_check();
  const bool is_accepted_there = theirs.previous_key_check() == ours.key_check();
  const bool same_key = has_keys && ours.key_check() == theirs.key_check();
  // While a key is changed, any common one shows that the tenants are the same.
  const bool shares_key = same_key || (has_keys && (is_accepted_here || is_accepted_there));
  const bool same_name = ours.name() == theirs.name();
  // A router with tens of thousands of tenants does not send their names.
  const bool has_names = !ours.name().empty() && !theirs.name().empty();
  if (has_names && !same_name) return shares_key ? Kind::kOtherName : Kind::kOtherTenant;
  if (has_keys && !shares_key) return same_name ? Kind::kOtherKey : Kind::kOtherTenant;
  if (has_keys && !same_key && !(is_accepted_here && is_accepted_there)) return Kind::kOtherKey;
  if (ours.only_passes() != theirs.only_passes()) return Kind::kOtherTokens;
  if (has_keys && !same_key) return Kind::kSwappedKeys;
  if (ours.previous_key_check() != theirs.previous_key_check()) return Kind::kOtherPreviousKey;
  return {};
}

Sealing sealing_of(const Tenant& tenant) {
  constexpr std::uint32_t kStrictest = std::to_underlying(Seal::kRequired);
  return {static_cast<Seal>(std::min(tenant.seal(), kStrictest)), tenant.seal_readable()};
}

std::size_t hash_of(std::span<const Tenant> tenants) {
  std::size_t hash = tenants.size();
  for (const Tenant& tenant : tenants) {
    hash = hash * 31 + tenant.number();
    hash = hash * 31 + std::hash<std::uint64_t>()(tenant.key_check());
    hash = hash * 31 + std::hash<std::string_view>()(tenant.name());
  }
  return hash;
}

bool are_same(std::span<const Tenant> some, std::span<const Tenant> others) {
  return std::ranges::equal(some, others, [](const Tenant& one, const Tenant& other) {
    return one.number() == other.number() && one.key_check() == other.key_check() &&
           one.previous_key_check() == other.previous_key_check() &&
           one.only_passes() == other.only_passes() && sealing_of(one) == sealing_of(other) &&
           one.name() == other.name();
  });
}

}  // namespace

std::vector<TenantDifference> compare_tenants(std::span<const Tenant> here,
                                              std::span<const Tenant> there) {
  const ByNumber ours = by_number(here);
  const ByNumber theirs = by_number(there);
  std::vector<TenantDifference> differences;
  const auto add = [&](std::uint32_t number, Kind kind, const std::string& name,
                       const std::string& other) {
    differences.push_back({static_cast<std::uint16_t>(number), kind, name, other});
  };
  for (const auto& [number, tenant] : ours) {
    const auto other = theirs.find(number);
    if (other == theirs.end()) {
      add(number, Kind::kOnlyHere, tenant->name(), "");
      continue;
    }
    const auto kind = difference(*tenant, *other->second);
    if (kind) add(number, *kind, tenant->name(), other->second->name());
    if (kind == Kind::kOtherTenant || sealing_of(*tenant) == sealing_of(*other->second)) continue;
    add(number, Kind::kOtherSeal, tenant->name(), other->second->name());
    differences.back().sealing_here = sealing_of(*tenant);
    differences.back().sealing_there = sealing_of(*other->second);
  }
  for (const auto& [number, tenant] : theirs)
    if (!ours.contains(number)) add(number, Kind::kOnlyThere, "", tenant->name());
  std::ranges::stable_sort(differences, {}, &TenantDifference::number);
  return differences;
}

void TenantLists::compare(TenantList& list) const {
  list.differences = compare_tenants(own_, list.tenants);
  list.other_tenants.clear();
  for (const TenantDifference& difference : list.differences)
    if (difference.kind == Kind::kOtherTenant) list.other_tenants.push_back(difference.number);
}

void TenantLists::set_own(std::vector<Tenant> own) {
  if (are_same(own_, own)) return;
  own_ = std::move(own);
  for (const auto& [hash, list] : lists_)
    if (const auto used = list.lock()) compare(*used);
}

std::shared_ptr<const TenantList> TenantLists::share(std::vector<Tenant> tenants) {
  std::erase_if(lists_, [](const auto& each) { return each.second.expired(); });
  const std::size_t hash = hash_of(tenants);
  const auto [first, last] = lists_.equal_range(hash);
  for (auto at = first; at != last; ++at)
    if (auto list = at->second.lock(); are_same(list->tenants, tenants)) return list;
  auto list = std::make_shared<TenantList>();
  list->tenants = std::move(tenants);
  compare(*list);
  lists_.emplace(hash, list);
  return list;
}

}  // namespace sluice::replication
