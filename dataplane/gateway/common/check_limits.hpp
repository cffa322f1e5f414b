// Limits how many unknown credentials are verified per second, in total and per client address. It
// covers passes, which the router must verify, and the signatures of tokens. Use it from one thread
// only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "config/gateway.hpp"
#include "dataplane/gateway/common/clock.hpp"
#include "dataplane/gateway/common/refusals.hpp"
#include "sluice/base/random.hpp"
#include "sluice/base/rate_limit.hpp"
#include "sluice/hash/siphash.hpp"

namespace sluice::gateway {

class CheckLimits {
 public:
  // Both arguments must outlive this object. The limits may change.
  CheckLimits(const config::GatewayLimits& limits, const Clock& clock)
      : limits_(limits), clock_(clock) {}

  // Counts the verification of a pass, or refuses it.
  std::optional<Failure> count_pass(const IpAddress& from) {
    if (address_allows(bucket_of(from)) && allows(all_, limits_.unknown_passes))
      return std::nullopt;
    return refused(Refusal::kUnknownPasses,
                   "too many new passes (credentials) to verify at once; try again in a second");
  }
  // Counts the verification of a signature, or refuses it. The users of a hosted client share a few
  // addresses, so only wrong signatures use up an address's limit.
  std::optional<Failure> count_signature(const IpAddress& from) {
    RateLimit copy = bucket_of(from);
    if (address_allows(copy) && allows(all_, limits_.unknown_passes)) return std::nullopt;
    return refused(Refusal::kUnknownPasses,
                   "too many new tokens to verify at once; try again in a second");
  }
  void count_wrong_signature(const IpAddress& from) { address_allows(bucket_of(from)); }

 private:
  static constexpr std::size_t kBuckets = 4096;

  RateLimit& bucket_of(const IpAddress& from) {
    const auto network = std::span(from.bytes).first(from.is_v4() ? 16 : 8);
    return by_address_[siphash24(secret_, network) % kBuckets];
  }
  bool allows(RateLimit& limit, std::uint32_t per_second) const {
    limit.set(per_second, kNsPerSecond / per_second);
    return limit.allow(clock_.now_ns());
  }
  bool address_allows(RateLimit& limit) const {
    return allows(limit, limits_.unknown_passes_per_address);
  }

  const config::GatewayLimits& limits_;
  const Clock& clock_;
  SipKey secret_ = SipKey::of(random_bytes<16>());
  RateLimit all_{0, 1};
  // Addresses are hashed into buckets to bound the memory.
  std::vector<RateLimit> by_address_{kBuckets, RateLimit(0, 1)};
};

}  // namespace sluice::gateway
