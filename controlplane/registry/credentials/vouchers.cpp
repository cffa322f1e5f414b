#include "controlplane/registry/credentials/vouchers.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "agent.pb.h"
#include "sluice/agent/voucher.hpp"
#include "sluice/base/names.hpp"

namespace sluice::controlplane {
namespace vouching {
namespace {

constexpr std::size_t kMostVouchers = 8192;    // about 1 kB each
constexpr std::size_t kMostTrustBytes = 1100;  // with its MAC, less than other replies have

std::span<const std::uint8_t> bytes_of(std::string_view text) {
  return {reinterpret_cast<const std::uint8_t*>(text.data()), text.size()};
}

std::string hash_of(const std::string& key) {
  return to_string(id_of_name(key));
}

std::unexpected<Error> cannot_sign() {
  return fail(ErrorCode::kUnavailable,
              "this router's libcrypto cannot sign the certificates that agents need for "
              "encryption; check the router's OpenSSL installation");
}

bool allows(const TenantInfo& tenant, std::uint16_t other) {
  return std::ranges::find(tenant.allow, other) != tenant.allow.end();
}

// The router still chooses members by the whole list.
void add_offers(const TenantInfo& asker, std::uint16_t other, agent::Trust& trust) {
  if (const auto only = asker.allow_only.find(other); only != asker.allow_only.end()) {
    trust.mutable_offers()->Add(only->second.begin(), only->second.end());
    if (trust.ByteSizeLong() <= kMostTrustBytes) return;
    trust.clear_offers();
  }
  trust.add_offers("**");
}

}  // namespace
}  // namespace vouching

Result<std::string> Vouchers::answer(const Proof& proof, const SignedParts& request,
                                     std::uint32_t tenant, std::uint64_t now_s) {
  if (proof.claims == nullptr) {
    return fail(
        ErrorCode::kPermissionDenied,
        "only an agent with a pass (credential) can encrypt its calls; see 'sluice pass create'");
  }
  const std::uint16_t own_number = proof.claims->tenant;
  const TenantInfo& own = tenants_.at(own_number);
  const auto about =
      tenant <= UINT16_MAX ? tenants_.find(static_cast<std::uint16_t>(tenant)) : tenants_.end();
  const bool is_own = tenant == own_number;
  if (about == tenants_.end() || !(is_own || vouching::allows(own, about->first) ||
                                   vouching::allows(about->second, own_number))) {
    return fail(ErrorCode::kNotFound,
                fmt::format("tenants {} and {} may not address each other", own_number, tenant));
  }
  if (const std::uint64_t hour = now_s / 3600; std::exchange(hour_, hour) != hour) {
    signers_.clear();
    vouchers_.clear();
  }
  const std::string& key = proof.is_of_previous_key ? own.previous_token_key : own.token_key;
  agent::Trust trust;
  trust.set_tenant(tenant);
  if (auto ok = add_signers(about->second, trust); !ok) return std::unexpected(ok.error());
  if (is_own) {
    const std::uint64_t until_s = agent::voucher_until_s(now_s, proof.claims->expires_s);
    if (auto ok = add_voucher(key, request.claims, until_s, trust); !ok)
      return std::unexpected(ok.error());
    trust.set_seal(static_cast<agent::SealMode>(own.seal));
    trust.set_readable(own.seal_readable);
    trust.set_jobs(own.jobs);
  } else if (vouching::allows(own, about->first)) {
    vouching::add_offers(own, about->first, trust);
  }
  ++(is_own ? counters_.own : counters_.other);
  agent::ResolveReply reply;
  reply.set_trust(trust.SerializeAsString());
  const agent::Token secret = agent::detail::hmac_sha256(
      vouching::bytes_of(key), std::string(agent::kPassContext).append(request.claims));
  const agent::Mac mac = agent::trust_mac(secret, request.mac, reply.trust());
  reply.set_trust_mac(mac.data(), mac.size());
  return reply.SerializeAsString();
}

Status Vouchers::add_signers(const TenantInfo& tenant, agent::Trust& trust) {
  for (const std::string* key : {&tenant.token_key, &tenant.previous_token_key}) {
    if (key->empty()) continue;
    std::string& known = signers_[vouching::hash_of(*key)];
    if (known.empty()) {
      const auto made = agent::signer_key(vouching::bytes_of(*key));
      if (!made) return vouching::cannot_sign();
      known.assign(made->begin(), made->end());
    }
    agent::Signer& signer = *trust.add_signers();
    signer.set_key(agent::key_id(vouching::bytes_of(*key)));
    signer.set_public_key(known);
  }
  return {};
}

Status Vouchers::add_voucher(const std::string& key, std::string_view claims, std::uint64_t until_s,
                             agent::Trust& trust) {
  std::string name = vouching::hash_of(key).append(claims);
  auto known = vouchers_.find(name);
  if (known == vouchers_.end()) {
    auto made = agent::make_voucher(vouching::bytes_of(key), claims, until_s);
    if (!made) return vouching::cannot_sign();
    ++counters_.signatures;
    if (vouchers_.size() >= vouching::kMostVouchers) {
      const auto next = vouchers_.lower_bound(name);
      vouchers_.erase(next == vouchers_.end() ? vouchers_.begin() : next);
    }
    known = vouchers_.emplace(std::move(name), *std::move(made)).first;
  }
  trust.set_voucher(known->second);
  return {};
}

}  // namespace sluice::controlplane
