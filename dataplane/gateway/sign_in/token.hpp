// Checks an OAuth access token in the form of a JWT (RFC 7519), and extracts its user and rights.
// The token is untrusted. No returned text contains the token or its signature. Any thread may use
// this file.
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
  static constexpr std::uint32_t kLeewayS = 30;  // The issuer's clock may differ by this much.
  // The name of a user's agent ends with this many random hex digits.
  static constexpr std::size_t kNameDigits = 16;

  std::string user;
  std::string client;           // This is the id of the OAuth client.
  std::uint32_t expires_s = 0;  // This is the claim `exp`, a Unix time.
  // The audience limits the token to these paths. If there are none, it is valid everywhere.
  std::vector<std::string> only_at;
  // Only `call` and `tools` are set, from the matching grants, and both are sorted.
  agent::PassClaims rights;
  std::uint64_t generation = 0;  // This was SignIn::generation() when the token was accepted.
  Id key = {};                   // This is the IssuerKey::digest of the signing key.
  std::vector<std::string> scopes = {};  // These scopes have matched a grant.
  // This is set if the token is genuine, but its user is rejected. The token then has no rights.
  std::optional<Failure> user_refusal = std::nullopt;

  bool has_rights() const noexcept { return agent::limits_calls(rights); }
  // Returns why its user may call nothing at all.
  std::optional<Failure> denial() const;
  std::uint64_t ends_s() const noexcept { return std::uint64_t{expires_s} + kLeewayS; }
  // Returns whether the gateway could have given this instance name to an agent of the user.
  bool owns(std::string_view instance) const;
  // Returns a refusal if the token has expired, or is not valid at this path.
  std::optional<Failure> refusal(std::uint64_t now_s, std::string_view path) const;
};

// These two functions return the refusals for an expired token and for changed rights.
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

// Holds the settings, keys and time against which tokens are checked.
struct TokenRequirements {
  const config::GatewaySignIn& settings;
  std::string_view url;      // The gateway's URL is the expected audience.
  std::string_view service;  // This is the service of the users' pass.
  const KeySet& keys;
  std::uint64_t now_s = 0;
};

class TokenReader {
 public:
  // Both arguments must outlive the reader.
  TokenReader(std::string_view text, const TokenRequirements& trust) : text_(text), trust_(trust) {}
  TokenReader(const TokenReader&) = delete;
  TokenReader& operator=(const TokenReader&) = delete;

  // Runs one check. If it fails, the refusal's detail begins with the check's name. Run kForm
  // first, and kKey before kSignature.
  std::optional<Failure> check(Check which);
  // Describes what a successful check has found, for an operator.
  std::string finding_of(Check which) const;
  // Describes the token's value of the claim that a grant tests.
  std::string finding_of(const config::Grant& grant) const;
  // Returns whether kKey has failed because the key is unknown, so that a new download may help.
  bool lacks_key() const noexcept { return lacks_key_; }
  // Returns the indexes of the matching grants in the settings, after the check kUser.
  const std::vector<std::size_t>& grants() const noexcept { return grants_; }

  Token token;  // The checks fill in this result.

 private:
  // These functions return why their check fails, or "" if it succeeds.
  std::string check_form();
  std::string check_time();
  std::string check_issuer() const;
  std::string check_audience();
  std::string check_key();
  std::string check_user();

  // Returns the first value of a claim. The name may be a path with dots.
  Json claim(std::string_view name) const;
  // Returns whether this claim holds an email address that the issuer marks as unverified.
  bool is_unverified_address(const std::string& name) const;
  bool fits(const config::Grant& grant) const;

  std::string_view text_;
  const TokenRequirements& trust_;
  std::string header_text_;
  std::string claims_text_;
  // These two objects point into the decoded texts above.
  JsonObject header_;
  JsonObject claims_;
  const IssuerKey* key_ = nullptr;
  bool lacks_key_ = false;
  std::vector<std::size_t> grants_;
};

}  // namespace sluice::gateway
