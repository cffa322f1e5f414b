// The public keys of an issuer (RFC 7517), and the check of a signature with one. libcjose does the
// mathematics, and gets only what has been checked here. Any thread, one at a time for each set.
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
  std::optional<std::string> id;
  std::string type;       // "RSA" or "EC"; a key of another is not kept
  std::string algorithm;  // empty: any of its type. A curve has only one
  std::string flaw;       // not empty: why it cannot be used
  std::size_t signature_bytes = 0;
  std::shared_ptr<void> parsed;
  Id digest;  // of its numbers

  // For one of the algorithms that is_accepted().
  bool fits(std::string_view wanted) const noexcept;
  // Whether the compact JWS has a signature of this key, by the algorithm in its header.
  bool has_signed(std::string_view token) const;
};

struct KeySet {
  static constexpr std::size_t kMostKeys = 64;

  // Keeps the keys for signatures. Errors: kInvalidArgument.
  static Result<KeySet> parse(std::string_view json);

  std::vector<IssuerKey> keys;
  Id digest;  // of the text
};

constexpr bool is_accepted(std::string_view algorithm) noexcept {
  return algorithm.size() == 5 &&
         (algorithm.starts_with("RS") || algorithm.starts_with("PS") ||
          algorithm.starts_with("ES")) &&
         (algorithm.ends_with("256") || algorithm.ends_with("384") || algorithm.ends_with("512"));
}

}  // namespace sluice::gateway
