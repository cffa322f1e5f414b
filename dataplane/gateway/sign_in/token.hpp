// An access token in the form of a JWT (RFC 7519): its checks, and what a good one says about its
// user. All of it is untrusted. No text that is returned has the token or its signature. Any
// thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/gateway.hpp"
#include "dataplane/gateway/common/json.hpp"
#include "dataplane/gateway/common/refusals.hpp"
#include "dataplane/gateway/sign_in/keys.hpp"
#include "sluice/agent/pass.hpp"

namespace sluice::gateway {

struct Token {
  static constexpr std::uint32_t kLeewayS = 30;   // for the issuer's clock
  static constexpr std::size_t kNameDigits = 16;  // at the end of the name of a user's agent

  std::string user;
  std::string client;
  std::uint32_t expires_s = 0;           // since 1970
  std::vector<std::string> only_at;      // paths; empty: it holds at all
  agent::PassClaims rights;              // only `call` and `tools`, in order
  std::uint64_t generation = 0;          // of the settings and keys that have accepted it
  Id key = {};                           // the digest of the one that has signed it
  std::vector<std::string> scopes = {};  // those that have matched a grant
  // Set if only the check of the user has failed. It then has no rights.
  std::optional<Failure> user_refusal = std::nullopt;

  bool has_rights() const noexcept { return agent::limits_calls(rights); }
  // Returns why its user may call nothing at all.
  std::optional<Failure> denial() const;
  std::uint64_t ends_s() const noexcept { return std::uint64_t{expires_s} + kLeewayS; }
  // Whether the gateway could have given this name to an instance of the user.
  bool owns(std::string_view instance) const;
  // Why it cannot be used now, at this path.
  std::optional<Failure> refusal(std::uint64_t now_s, std::string_view path) const;
};

Failure token_has_ended(const Token& token);
Failure rights_have_changed();

inline bool tests_scope(const config::Grant& grant) noexcept {
  return grant.claim == "scope" || grant.claim == "scp";
}

enum class Check : std::uint8_t { kForm, kTime, kIssuer, kAudience, kKey, kSignature, kUser };
inline constexpr std::array kChecks{Check::kForm,     Check::kTime, Check::kIssuer,
                                    Check::kAudience, Check::kKey,  Check::kSignature,
                                    Check::kUser};
std::string_view name_of(Check check) noexcept;

// What tokens are held against.
struct TokenRequirements {
  const config::GatewaySignIn& settings;
  std::string_view url;      // of the gateway
  std::string_view service;  // of the users' pass
  const KeySet& keys;
  std::uint64_t now_s = 0;
};

class TokenReader {
 public:
  // Both must outlive it.
  TokenReader(std::string_view text, const TokenRequirements& trust) : text_(text), trust_(trust) {}
  TokenReader(const TokenReader&) = delete;
  TokenReader& operator=(const TokenReader&) = delete;

  // Returns the refusal, whose detail begins with the name of the check. The form comes first, and
  // the key before the signature.
  std::optional<Failure> check(Check which);
  // What a check has found that has passed, for people.
  std::string finding_of(Check which) const;
  // What the token has in the claim of a grant.
  std::string finding_of(const config::Grant& grant) const;
  // Whether the check of the key has failed for want of one that the issuer may have by now.
  bool lacks_key() const noexcept { return lacks_key_; }
  // The positions of the grants that fit, after the check of the user.
  const std::vector<std::size_t>& grants() const noexcept { return grants_; }

  Token token;

 private:
  // These return why the check fails, or nothing.
  std::string check_form();
  std::string check_time();
  std::string check_issuer() const;
  std::string check_audience();
  std::string check_key();
  std::string check_user();

  Json claim(std::string_view name) const;
  bool is_unverified_address(const std::string& name) const;
  bool fits(const config::Grant& grant) const;

  std::string_view text_;
  const TokenRequirements& trust_;
  std::string header_text_;
  std::string claims_text_;
  JsonObject header_;  // these two view those
  JsonObject claims_;
  const IssuerKey* key_ = nullptr;
  bool lacks_key_ = false;
  std::vector<std::size_t> grants_;
};

}  // namespace sluice::gateway
