#include "controlplane/registry/credentials/job_passes.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "config/jobs.hpp"
#include "sluice/agent/pass.hpp"

namespace sluice::controlplane {
namespace job_passes {
namespace {

constexpr std::uint32_t kDaemonPeriodS = 30 * 86'400;  // A daemon's pass lasts for two periods.
constexpr std::uint32_t kOperatorLifetimeS = 60;

std::span<const std::uint8_t> bytes_of(const std::string& key) {
  return {reinterpret_cast<const std::uint8_t*>(key.data()), key.size()};
}

// Returns claims that allow no capability and no subscription.
agent::PassClaims internal_claims(std::uint32_t tenant, std::string_view service) {
  return {.tenant = static_cast<std::uint16_t>(tenant),
          .service = std::string(service),
          .offer = {std::string(config::kInternalPassMark)},
          .want = std::vector<std::string>()};
}

agent::PassClaims job_claims(const agent::PassClaims& submitter) {
  agent::PassClaims claims = internal_claims(submitter.tenant, submitter.service);
  claims.id = submitter.id;
  claims.issued_s = submitter.issued_s;
  claims.expires_s = submitter.expires_s;
  claims.sealed = submitter.sealed;
  claims.act_for = submitter.act_for;
  return claims;
}

const Revocations::Record* revocation_of(const Revocations& revocations,
                                         const agent::PassClaims& claims) {
  const std::string holders = claims.service + "/*";
  const Presented presented{claims.tenant, Id{}, holders, claims.id, claims.issued_s};
  return revocations.check(presented).record;
}

const std::string* find_key(const TenantInfo& tenant, std::uint32_t id) {
  for (const std::string* key : {&tenant.token_key, &tenant.previous_token_key})
    if (!key->empty() && agent::key_id(bytes_of(*key)) == id) return key;
  return nullptr;
}

}  // namespace
}  // namespace job_passes

Result<const TenantInfo*> JobPasses::enabled(std::uint32_t tenant) const {
  const auto known = tenants_.find(static_cast<std::uint16_t>(tenant));
  if (known == tenants_.end() || known->first != tenant)
    return fail(ErrorCode::kNotFound,
                fmt::format("there is no tenant {}; see 'sluice tenant list'", tenant));
  if (known->second.jobs && !known->second.token_key.empty()) return &known->second;
  return fail(
      ErrorCode::kInvalidArgument,
      fmt::format(
          "tenant {0} has not enabled durable jobs; run 'sluice config set tenants.{0}.jobs true'",
          known->second.name));
}

Result<std::string> JobPasses::for_job(std::uint32_t tenant, std::string_view submitter,
                                       std::uint64_t now_s) const {
  const auto info = enabled(tenant);
  if (!info) return std::unexpected(info.error());
  const auto given = agent::read_claims(submitter);
  if (!given) return fail(ErrorCode::kPermissionDenied, given.error().message());
  const auto deny = [&](std::string_view why) {
    return fail(
        ErrorCode::kPermissionDenied,
        fmt::format("pass {} of {} {}", agent::pass_id_text(given->id), given->service, why));
  };
  if (given->tenant != tenant) return deny("belongs to another tenant");
  if (given->users) return deny("is for signed-in users, who cannot submit jobs");
  if (jobs::is_reserved(given->service) && !config::is_internal_pass(given->offer))
    return deny("names a service that is reserved for sluice-jobs");
  if (now_s >= given->expires_s)
    return deny("expired at " + agent::pass_date_text(given->expires_s));
  if (job_passes::revocation_of(revocations_, *given) != nullptr) return deny("has been revoked");
  const std::string* key = job_passes::find_key(**info, given->key);
  if (key == nullptr) return deny("was made with a key that has been removed");
  if (given->has_unknown)
    return fail(ErrorCode::kUnavailable, "the pass has a claim of a later release");
  return agent::make_pass(job_passes::bytes_of(*key), job_passes::job_claims(*given));
}

bool JobPasses::fits(const agent::PassClaims& submitter) {
  agent::PassClaims claims = job_passes::job_claims(submitter);
  claims.key = UINT32_MAX;  // A renewal can change the key, and this id has the longest encoding.
  return agent::write_claims(claims).size() <= agent::kMaxClaimsBytes;
}

bool JobPasses::is_revoked(std::string_view submitter) const {
  const auto claims = agent::read_claims(submitter);
  if (!claims || !tenants_.contains(claims->tenant)) return false;
  return job_passes::revocation_of(revocations_, *claims) != nullptr ||
         job_passes::find_key(tenants_.at(claims->tenant), claims->key) == nullptr;
}

// The pass is not `sealed`, so that the daemon can tell a plaintext caller what to do.
Result<std::string> JobPasses::for_daemon(std::uint32_t tenant, std::uint64_t now_s) const {
  using job_passes::kDaemonPeriodS;
  const auto info = enabled(tenant);
  if (!info) return std::unexpected(info.error());
  agent::PassClaims claims = job_passes::internal_claims(tenant, jobs::kDaemonService);
  claims.offer.emplace_back(jobs::kCapability);
  claims.offer.push_back(fmt::format("{}/*", jobs::kCapability));
  // A revoked pass is replaced by the earliest one that the revocation does not cover.
  for (std::uint64_t issued_s = now_s - (now_s % kDaemonPeriodS);
       issued_s <= now_s + Revocations::kMostAheadS;) {
    claims.id = load<Big64>(id_of_name(fmt::format("{} {}", tenant, issued_s)).bytes.data()).get();
    claims.issued_s = static_cast<std::uint32_t>(issued_s);
    claims.expires_s = claims.issued_s + (2 * kDaemonPeriodS);
    const auto* revocation = job_passes::revocation_of(revocations_, claims);
    if (revocation == nullptr)
      return agent::make_pass(job_passes::bytes_of((*info)->token_key), std::move(claims));
    issued_s = std::clamp<std::uint64_t>(revocation->second.issued_s, issued_s, UINT32_MAX) + 1;
  }
  return fail(ErrorCode::kUnavailable, "the daemon's service is revoked until a future date");
}

Result<std::string> JobPasses::for_operator(std::uint32_t tenant, std::uint64_t now_s) {
  const auto info = enabled(tenant);
  if (!info) return std::unexpected(info.error());
  agent::PassClaims claims = job_passes::internal_claims(tenant, jobs::kOperatorService);
  claims.id = load<std::uint64_t>(random_bytes<8>().data()) | 1U;
  claims.issued_s = static_cast<std::uint32_t>(revocations_.issue_time_s(claims.tenant, now_s));
  claims.expires_s = claims.issued_s + job_passes::kOperatorLifetimeS;
  claims.sealed = true;
  return agent::make_pass(job_passes::bytes_of((*info)->token_key), std::move(claims));
}

}  // namespace sluice::controlplane
