// Parses an issuer's public keys (RFC 7517), and verifies signatures with them. libcjose does the
// cryptography, and gets only input that has been validated here. Any thread may use a key set, but
// only one at a time.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/base/ids.hpp"
#include "sluice/base/result.hpp"

namespace sluice::gateway {

struct IssuerKey {
  std::optional<std::string> id;  // This is the key's `kid`.
  std::string type;               // The type is "RSA" or "EC". Other keys are ignored.
  // If this is empty, every algorithm of the type is allowed. A curve has only one.
  std::string algorithm;
  std::string flaw;  // If the key cannot be used, this text says why.
  std::size_t signature_bytes = 0;
  std::shared_ptr<void> parsed;  // This is libcjose's key object.
  Id digest;                     // This is a hash of the key's public parameters.

  // Returns whether the key suits this algorithm, for which is_accepted() must be true.
  bool fits(std::string_view wanted) const noexcept;
  // Returns whether this key has signed the compact JWS, with the algorithm in its header.
  bool has_signed(std::string_view token) const;
};

struct KeySet {
  static constexpr std::size_t kMostKeys = 64;

  // Parses a JWKS, and keeps only the signing keys. Fails with kInvalidArgument.
  static Result<KeySet> parse(std::string_view json);

  std::vector<IssuerKey> keys;
  Id digest;  // This is a hash of the JWKS text.
};

constexpr bool is_accepted(std::string_view algorithm) noexcept {
  return algorithm.size() == 5 &&
         (algorithm.starts_with("RS") || algorithm.starts_with("PS") ||
          algorithm.starts_with("ES")) &&
         (algorithm.ends_with("256") || algorithm.ends_with("384") || algorithm.ends_with("512"));
}

}  // namespace sluice::gateway
