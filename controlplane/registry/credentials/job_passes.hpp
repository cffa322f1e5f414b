// Issues the internal passes of durable jobs: for the daemon, for the agents that make attempts in
// a submitter's name, and for the operator. It keeps no state, so a restarted control plane gives
// the daemon the same passes. Control thread only; time is injected.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "controlplane/registry/revocations.hpp"
#include "controlplane/registry/tenants.hpp"

namespace sluice::agent {
struct PassClaims;
}

namespace sluice::controlplane {

class JobPasses {
 public:
  JobPasses(const Tenants& tenants, Revocations& revocations)
      : tenants_(tenants), revocations_(revocations) {}

  // `submitter` is a serialised Claims. Only kPermissionDenied means that the pass is invalid for
  // good.
  Result<std::string> for_job(std::uint32_t tenant, std::string_view submitter,
                              std::uint64_t now_s) const;
  // Returns whether the job pass for these claims stays within the size limit of a pass.
  static bool fits(const agent::PassClaims& submitter);
  Result<std::string> for_daemon(std::uint32_t tenant, std::uint64_t now_s) const;
  Result<std::string> for_operator(std::uint32_t tenant, std::uint64_t now_s);
  // Returns whether the pass has been revoked or its key removed, even if it has also expired.
  bool is_revoked(std::string_view submitter) const;
  // Fails unless the tenant exists and has enabled jobs.
  Result<const TenantInfo*> enabled(std::uint32_t tenant) const;

 private:
  const Tenants& tenants_;
  Revocations& revocations_;
};

}  // namespace sluice::controlplane
