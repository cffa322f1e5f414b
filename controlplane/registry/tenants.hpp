// The tenants of this router from its configuration: their token keys, the tenants that they may
// address, and their rate limits. One thread; plain containers.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/agent/binding.hpp"
#include "sluice/agent/seal.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::controlplane {

struct TenantInfo {
  std::string name;
  std::string token_key;  // raw bytes; empty: tokens cannot be created or checked
  std::vector<std::uint16_t> allow;
  std::uint32_t rate_per_second = 0;
  std::uint32_t burst = 0;
  std::uint32_t addresses = 10'000;     // patterns and expressions that it may use
  std::uint32_t selectors = 0;          // the most that all its agents together may have
  std::string previous_token_key = {};  // is accepted, but issues nothing
  bool tokens = true;                   // false: only passes are accepted
  std::uint32_t agents = 0;             // the most that it may have at this router; 0: no limit
  std::vector<std::string> names;       // patterns of the names that only it may register
  // For those of `allow` whose agents are not members of all its capabilities: the patterns.
  std::map<std::uint16_t, std::vector<std::string>> allow_only;
  Seal seal = Seal::kOff;
  bool seal_readable = false;
  bool jobs = false;
  // The destinations of its content rules. The nil id stands for all destinations.
  std::map<Id, agent::Binding> bindings = {};

  friend bool operator==(const TenantInfo&, const TenantInfo&) = default;
};

using Tenants = std::map<std::uint16_t, TenantInfo>;

bool has_jobs(const Tenants& tenants, std::uint16_t tenant);
// Whether the tenant reserves this name for sluice-jobs.
bool reserves(const Tenants& tenants, std::uint16_t tenant, std::string_view name);
// Whether a list of the names that fit this pattern or prefix omits the name.
bool hides(const Tenants& tenants, std::uint16_t tenant, std::string_view name,
           std::string_view pattern);

// Whether one of the patterns fits the name. If that is a pattern, too: all names that fit it.
bool covers(std::span<const std::string> patterns, std::string_view name);

// Returns the tenants whose agents are members of an address for this sender, its own first.
// `address`: the canonical text; if it is empty, the tenants that are allowed for all addresses.
std::vector<std::uint16_t> serving_tenants(const Tenants& tenants, std::uint16_t sender,
                                           std::string_view address);

// Whether every agent that the tenant may call checks its callers.
bool calls_only_sealed(const Tenants& tenants, const TenantInfo& tenant);

// For each tenant that seals, a hash of all that its agents learn about sealing, vouchers aside.
using SealTerms = std::map<std::uint16_t, Id>;
SealTerms seal_terms_of(const Tenants& tenants);

}  // namespace sluice::controlplane
