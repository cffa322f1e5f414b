// The rules for durable jobs that the configuration checks, the control plane and sluice-jobs
// share: which passes are internal, and which agents use a reserved name. Any thread; no state.
#pragma once

#include <algorithm>
#include <span>
#include <string>
#include <string_view>

#include "sluice/agent/job_protocol.hpp"

namespace sluice::config {

// This entry of `offer` marks the passes of the daemon, its job agents and its operator. It allows
// no capability, `sluice pass create` has always rejected it, and release 0.4.0 accepts it, unlike
// a new claim.
inline constexpr std::string_view kInternalPassMark = "weight:jobs";

inline bool is_internal_pass(std::span<const std::string> offer) {
  return std::ranges::find(offer, kInternalPassMark) != offer.end();
}

// Returns why a tenant with jobs rejects this agent or service, or an empty string.
inline std::string reserved_name_error(std::string_view name,
                                       std::span<const std::string> capabilities) {
  const auto offered = std::ranges::find_if(capabilities, jobs::is_reserved);
  if (offered != capabilities.end()) name = *offered;
  if (!jobs::is_reserved(name)) return {};
  return "the name '" + std::string(name) +
         "' is reserved for sluice-jobs, because the tenant has 'jobs: true'";
}

}  // namespace sluice::config
