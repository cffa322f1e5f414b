// Answers Resolve.trust of agent.proto: the keys with which an agent checks the vouchers of a
// tenant, and its own voucher. A voucher is signed once an hour for all instances of a pass.
// Control thread only; time is injected.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "controlplane/registry/credentials/credential_check.hpp"
#include "controlplane/registry/tenants.hpp"
#include "sluice/base/result.hpp"

namespace sluice::agent {
class Trust;
}

namespace sluice::controlplane {

struct VoucherCounters {
  std::uint64_t signatures = 0;
  std::uint64_t own = 0;  // answers, by the tenant that they are about
  std::uint64_t other = 0;
};

class Vouchers {
 public:
  explicit Vouchers(const Tenants& tenants) : tenants_(tenants) {}

  // Returns the serialized ResolveReply for a request that has passed all checks. kNotFound:
  // neither of the two tenants may address the other.
  Result<std::string> answer(const Proof& proof, const SignedParts& request, std::uint32_t tenant,
                             std::uint64_t now_s);
  const VoucherCounters& counters() const { return counters_; }

 private:
  Status add_signers(const TenantInfo& tenant, agent::Trust& trust);
  Status add_voucher(const std::string& key, std::string_view claims, std::uint64_t until_s,
                     agent::Trust& trust);

  const Tenants& tenants_;
  // These two have what was needed in this hour.
  std::uint64_t hour_ = 0;
  std::map<std::string, std::string> signers_;   // by a hash of the tenant's key
  std::map<std::string, std::string> vouchers_;  // by that hash and the claims
  VoucherCounters counters_;
};

}  // namespace sluice::controlplane
