// A voucher is a router's signed statement that a Diffie-Hellman key belongs to a pass with these
// claims; agent.proto specifies it. Routers make vouchers, and agents check each other's. All keys
// are derived from the tenant's key or the pass, so nothing is stored. Any thread may use this
// file.
#pragma once

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "sluice/agent/hmac.hpp"
#include "sluice/agent/pass.hpp"

namespace sluice::agent {

using PublicKey = std::array<std::uint8_t, 32>;  // This is an X25519 or Ed25519 key.

inline constexpr std::size_t kSignatureBytes = 64;

// The views point into the encoded voucher.
struct Voucher {
  std::uint64_t until_s = 0;  // The voucher expires at this Unix time.
  std::uint32_t key = 0;      // The signing key derives from the tenant key with this key_id().
  std::string_view signature;
  std::string_view claims;
};

namespace detail {

using KeyPtr = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;
using DigestPtr = std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)>;

inline KeyPtr private_key(int type, const Token& secret) noexcept {
  return {EVP_PKEY_new_raw_private_key(type, nullptr, secret.data(), secret.size()), EVP_PKEY_free};
}

inline std::optional<PublicKey> public_key_of(const KeyPtr& key) noexcept {
  PublicKey bytes{};
  std::size_t size = bytes.size();
  if (!key || EVP_PKEY_get_raw_public_key(key.get(), bytes.data(), &size) != 1) return std::nullopt;
  return bytes;
}

inline KeyPtr signer_of(std::span<const std::uint8_t> tenant_key) noexcept {
  return private_key(EVP_PKEY_ED25519, hmac_sha256(tenant_key, "sluice-signer-1"));
}

// Returns the bytes that a voucher's signature covers.
inline std::string vouched_text(std::uint64_t until_s, const PublicKey& key,
                                std::string_view claims) {
  std::string text = "sluice-voucher-1";
  append(text, Big64(until_s));
  append(text, key);
  return text.append(claims);
}

inline const unsigned char* unsigned_data(std::string_view text) noexcept {
  return reinterpret_cast<const unsigned char*>(text.data());
}

}  // namespace detail

// Returns the secret of the X25519 key with which the holders of a pass prove themselves.
inline Token static_secret(const Token& pass_secret) noexcept {
  return detail::hmac_sha256(pass_secret, "sluice-static-1");
}

// Returns the public key that verifies this tenant key's vouchers, or nullopt if libcrypto fails.
inline std::optional<PublicKey> signer_key(std::span<const std::uint8_t> tenant_key) noexcept {
  return detail::public_key_of(detail::signer_of(tenant_key));
}

// Returns the expiry for a voucher that is made now. It stays the same for a whole hour.
constexpr std::uint64_t voucher_until_s(std::uint64_t now_s, std::uint64_t pass_end_s) noexcept {
  constexpr std::uint64_t kHourS = 3600;
  return std::min((now_s / kHourS + 3) * kHourS, pass_end_s);
}

// `claims` must be encoded exactly as they were issued. Returns nullopt if libcrypto fails.
inline std::optional<std::string> make_voucher(std::span<const std::uint8_t> tenant_key,
                                               std::string_view claims, std::uint64_t until_s) {
  const Token secret = detail::hmac_sha256(tenant_key, std::string(kPassContext).append(claims));
  const auto key =
      detail::public_key_of(detail::private_key(EVP_PKEY_X25519, static_secret(secret)));
  const auto signer = detail::signer_of(tenant_key);
  const detail::DigestPtr context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  if (!key || !signer || !context) return std::nullopt;
  const std::string text = detail::vouched_text(until_s, *key, claims);
  std::array<unsigned char, kSignatureBytes> signature{};
  std::size_t size = signature.size();
  if (EVP_DigestSignInit(context.get(), nullptr, nullptr, nullptr, signer.get()) != 1 ||
      EVP_DigestSign(context.get(), signature.data(), &size, detail::unsigned_data(text),
                     text.size()) != 1) {
    return std::nullopt;
  }
  std::string voucher;
  detail::append(voucher, Big64(until_s));
  detail::append(voucher, Big32(key_id(tenant_key)));
  detail::append(voucher, signature);
  return voucher.append(claims);
}

// Checks only the length.
inline std::optional<Voucher> read_voucher(std::string_view bytes) noexcept {
  constexpr std::size_t kSignatureAt = 12;
  constexpr std::size_t kClaimsAt = kSignatureAt + kSignatureBytes;
  if (bytes.size() <= kClaimsAt || bytes.size() > kClaimsAt + kMaxClaimsBytes) return std::nullopt;
  return Voucher{.until_s = load<Big64>(bytes.data()).get(),
                 .key = load<Big32>(bytes.data() + 8).get(),
                 .signature = bytes.substr(kSignatureAt, kSignatureBytes),
                 .claims = bytes.substr(kClaimsAt)};
}

// Returns whether the signer has made this voucher for the holder of `key`.
inline bool is_signed(const Voucher& voucher, const PublicKey& signer, const PublicKey& key) {
  const detail::KeyPtr checker(
      EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr, signer.data(), signer.size()),
      EVP_PKEY_free);
  const detail::DigestPtr context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  const std::string text = detail::vouched_text(voucher.until_s, key, voucher.claims);
  return checker && context &&
         EVP_DigestVerifyInit(context.get(), nullptr, nullptr, nullptr, checker.get()) == 1 &&
         EVP_DigestVerify(context.get(), detail::unsigned_data(voucher.signature),
                          voucher.signature.size(), detail::unsigned_data(text), text.size()) == 1;
}

// Returns ResolveReply.trust_mac, which proves to the holder of a pass that `trust` is its router's
// answer to this request.
inline Mac trust_mac(const Token& pass_secret, std::string_view request_mac,
                     std::string_view trust) {
  const HmacKey key(pass_secret);  // HmacKey still works while exit() frees libcrypto's state.
  return key.finish(Sha256State(key.begin()).add("sluice-trust-1").add(request_mac).add(trust));
}

}  // namespace sluice::agent
