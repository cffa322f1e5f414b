// What an agent has proved itself with, and the reasons for which that is not accepted. A request
// has a credential, and so has the lease that it leads to. Plain values; any thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace sluice::controlplane {

// The numbers are stored.
enum class CredentialKind : std::uint8_t {
  kUnknown = 0,  // a token or nothing: the lease is from the store of an earlier release
  kNone = 1,     // registration.require-token is off
  kToken = 2,
  kPass = 3,
};

// All tokens of one key are one credential, which counts as issued at time 0.
struct Credential {
  CredentialKind kind = CredentialKind::kUnknown;
  std::uint16_t tenant = 0;
  std::uint32_t key = 0;  // agent::key_id() of the tenant's key; 0 unless token or pass
  // The rest is set only for a pass.
  std::uint64_t pass_id = 0;
  std::uint32_t issued_s = 0;  // since the Unix epoch
  std::uint32_t expires_s = 0;
  std::string_view service;  // whoever has handed out the credential owns the text
  // A pass from job_passes.hpp. A job pass equals its submitter's pass in all other fields.
  bool is_internal = false;

  bool is_pass() const noexcept { return kind == CredentialKind::kPass; }
  friend bool operator==(const Credential&, const Credential&) = default;
};

// Why a request is refused or a lease is ended.
enum class Denial : std::uint8_t {
  kUnknownTenant,
  kNoProof,
  kBadToken,
  kTokensOff,
  kKeyRemoved,
  kClock,
  kPassDamaged,
  kPassForged,
  kPassTenant,
  kPassEnded,
  kPassEarly,
  kPassUnsupported,
  kPassName,
  kPassOffer,
  kPassWeight,
  kPassShard,
  kPassInstances,
  kTenantNames,
  kRevoked,
  kSealNeeded,
  kReservedName,
  kJobsOff,
};
inline constexpr std::size_t kDenials = static_cast<std::size_t>(Denial::kJobsOff) + 1;

// The label in metrics and logs.
constexpr std::string_view to_string(Denial denial) noexcept {
  constexpr std::array<std::string_view, kDenials> kNames = {
      "unknown_tenant", "no_proof",         "bad_token",    "tokens_off",  "key_removed",
      "clock",          "pass_damaged",     "pass_forged",  "pass_tenant", "pass_ended",
      "pass_early",     "pass_unsupported", "pass_name",    "pass_offer",  "pass_weight",
      "pass_shard",     "pass_instances",   "tenant_names", "revoked",     "seal_needed",
      "reserved_name",  "jobs_off"};
  return kNames[static_cast<std::size_t>(denial)];
}

class DenialCounts {
 public:
  std::uint64_t operator[](Denial denial) const {
    return counts_[static_cast<std::size_t>(denial)];
  }
  void add(Denial denial) { ++counts_[static_cast<std::size_t>(denial)]; }

 private:
  std::array<std::uint64_t, kDenials> counts_{};
};

}  // namespace sluice::controlplane
