// Computes SHA-256 and HMAC-SHA-256 (RFC 2104) without allocating. It uses the functions that
// OpenSSL 3 has deprecated, because only their state is a plain value: every other API allocates or
// looks up the algorithm for each digest, which costs more than the digest. Any thread may use this
// file.
#pragma once

#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <type_traits>

#include "sluice/base/names.hpp"
#include "sluice/wire/envelope.hpp"

namespace sluice {

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
class Sha256State {
 public:
  Sha256State() noexcept { SHA256_Init(&state_); }

  Sha256State& add(std::string_view bytes) noexcept {
    SHA256_Update(&state_, bytes.data(), bytes.size());
    return *this;
  }
  template <class T>
    requires std::has_unique_object_representations_v<T>
  Sha256State& add_bytes_of(const T& value) noexcept {
    return add({reinterpret_cast<const char*>(&value), sizeof value});
  }
  Sha256Digest finish() noexcept {
    Sha256Digest digest;
    SHA256_Final(digest.data(), &state_);
    return digest;
  }

 private:
  SHA256_CTX state_;
};
#pragma GCC diagnostic pop

// Holds a key with its two padded blocks already hashed.
class HmacKey {
 public:
  explicit HmacKey(std::span<const std::uint8_t> key) noexcept {
    std::array<std::uint8_t, SHA256_CBLOCK> block{};
    if (key.size() > block.size()) {
      const std::string_view text(reinterpret_cast<const char*>(key.data()), key.size());
      std::ranges::copy(Sha256State().add(text).finish(), block.begin());
    } else {
      std::ranges::copy(key, block.begin());
    }
    for (std::uint8_t& byte : block)
      byte ^= 0x36;
    inner_.add_bytes_of(block);
    for (std::uint8_t& byte : block)
      byte ^= 0x36 ^ 0x5c;
    outer_.add_bytes_of(block);
  }

  // Add the message to what begin() returns, and pass that to finish().
  Sha256State begin() const noexcept { return inner_; }
  Sha256Digest finish(Sha256State& message) const noexcept {
    return Sha256State(outer_).add_bytes_of(message.finish()).finish();
  }

 private:
  Sha256State inner_;
  Sha256State outer_;
};

// Derives the token of the request's sender, like make_token() in auth.hpp.
inline HmacKey token_of_sender(const HmacKey& tenant_key, const Envelope& request) noexcept {
  Sha256State message = tenant_key.begin();
  message.add("sluice-token-1").add_bytes_of(request.tenant).add_bytes_of(request.source);
  return HmacKey(tenant_key.finish(message));
}
// Computes the MAC that authenticates a request to the router, like make_mac() in auth.hpp.
inline Sha256Digest mac_of_request(const HmacKey& secret, const Envelope& request,
                                   std::string_view body) noexcept {
  Sha256State message = secret.begin();
  message.add("sluice-request-1").add_bytes_of(request.type).add_bytes_of(request.tenant);
  message.add_bytes_of(request.source).add_bytes_of(request.timestamp_ns).add(body);
  return secret.finish(message);
}

}  // namespace sluice
