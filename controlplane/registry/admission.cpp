#include "controlplane/registry/admission.hpp"

#include <fmt/format.h>

#include <string>

#include "config/jobs.hpp"

namespace sluice::controlplane {

Status Admission::check_new(const AgentSpec& spec, ClaimSource source, std::size_t agents) const {
  const bool checked = source == ClaimSource::kConfiguration || source == ClaimSource::kStore;
  if (!checked) {
    if (spec.peer == kNoIndex) {
      if (auto ok = check_address(spec.endpoint.address); !ok) return ok;
    }
    if (checks_.storage && !spec.is_stored) {
      if (auto ok = checks_.storage(); !ok) return ok;
    }
  }
  // For a registered agent, its credential decides.
  if (spec.kind != AgentKind::kRegistered && with_jobs_.contains(spec.tenant)) {
    if (auto error = config::reserved_name_error(spec.name, spec.capabilities); !error.empty())
      return fail(ErrorCode::kInvalidArgument, std::move(error));
  }
  if (is_reserved(spec.id)) {
    return fail(ErrorCode::kAlreadyExists, "id " + to_string(spec.id) + " belongs to a router");
  }
  if (agents >= limit_) {
    return fail(ErrorCode::kExhausted,
                "the limit of " + std::to_string(limit_) + " agents (store.agents) is reached");
  }
  return {};
}

bool Admission::set_tenants(const Tenants& tenants) {
  const auto before = std::exchange(names_, {});
  limits_.clear();
  taken_.clear();
  with_jobs_.clear();
  for (const auto& [id, tenant] : tenants) {
    if (tenant.jobs) with_jobs_.insert(id);
    if (tenant.agents != 0) limits_.emplace(id, tenant.agents);
    if (!tenant.names.empty()) names_.emplace(id, tenant.names);
    for (const std::string& pattern : tenant.names)
      taken_[pattern.substr(0, pattern.find('/'))].push_back(pattern);
  }
  return names_ != before;
}

Status Admission::check_name(std::uint16_t tenant, std::string_view name) const {
  if (names_.empty() || (jobs::is_reserved(name) && with_jobs_.contains(tenant))) return {};
  // An id does not show from which name it was made.
  if (name.empty()) {
    return fail(
        ErrorCode::kPermissionDenied,
        "an agent needs a name at this router, not only an id, because tenants[].names is set");
  }
  if (const auto own = names_.find(tenant); own != names_.end()) {
    if (covers(own->second, name)) return {};
    return fail(ErrorCode::kPermissionDenied,
                fmt::format("'{}' is not among the names allowed for tenant {} (tenants[].names)",
                            name, tenant));
  }
  for (const auto first : {name.substr(0, name.find('/')), std::string_view("*")}) {
    const auto taken = taken_.find(first);
    if (taken == taken_.end() || !covers(taken->second, name)) continue;
    return fail(ErrorCode::kPermissionDenied,
                fmt::format("the name '{}' belongs to another tenant (tenants[].names)", name));
  }
  return {};
}

Status Admission::check_share(const AgentSpec& spec, ClaimSource source, const AgentTable& agents,
                              std::uint32_t slot) const {
  if (source != ClaimSource::kMessage && source != ClaimSource::kCommand) return {};
  const Agent* held = slot == kNoIndex ? nullptr : &agents.at(slot);
  if (auto ok = check_limits(spec, agents, held); !ok) return ok;
  // New capabilities cost time for each expression that they fit. A renewal costs none.
  const bool must_wait = source == ClaimSource::kMessage && !spec.capabilities.empty() &&
                         !shares_.time.allows(spec.tenant) &&
                         (held == nullptr || !agents.has_capabilities(slot, spec.capabilities));
  return must_wait ? shares_.time.check(spec.tenant) : Status();
}

Status Admission::check_limits(const AgentSpec& spec, const AgentTable& agents,
                               const Agent* held) const {
  const auto limit = limits_.find(spec.tenant);
  if (limit == limits_.end()) return {};
  if (held == nullptr && agents.counts().of(spec.tenant) >= limit->second) {
    return fail(ErrorCode::kExhausted,
                fmt::format("tenant {} has {} agents at this router, which is its limit "
                            "(tenants[].agents)",
                            spec.tenant, limit->second));
  }
  if (spec.peer != kNoIndex) return {};
  const auto kept_for_others = [&](std::string_view key) {
    return fail(ErrorCode::kExhausted,
                fmt::format("tenant {} has used up its share of {}; the rest is reserved for other "
                            "tenants (limits.reserved-percent)",
                            spec.tenant, key));
  };
  const bool is_member = held != nullptr && held->capabilities != Capabilities::kNoSet;
  if (!is_member && !spec.capabilities.empty() && !shares_.members.may_take(spec.tenant))
    return kept_for_others("dataplane.members");
  if (!shares_.hosts.may_take(spec.tenant) && !checks_.has_host(spec.endpoint.address))
    return kept_for_others("dataplane.adjacencies");
  return {};
}

}  // namespace sluice::controlplane
