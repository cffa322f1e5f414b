// What the library takes from libcrypto to encrypt: AES-256-GCM and X25519. All of it fails, and
// none crashes, once exit() has begun to free libcrypto's state. Each object is for one thread at a
// time.
#pragma once

#include <openssl/types.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>

namespace sluice::agentlib {

class GcmContext;

using Key = std::array<std::uint8_t, 32>;

// exit() frees libcrypto's state while the threads of open agents still run. It waits for those
// that hold one of these, and later ones are false.
class LibcryptoUse {
 public:
  LibcryptoUse() noexcept;
  ~LibcryptoUse();
  LibcryptoUse(const LibcryptoUse&) = delete;
  LibcryptoUse& operator=(const LibcryptoUse&) = delete;

  explicit operator bool() const noexcept;
};

// The nonce is four zero bytes and a counter, as in Noise. Keeping a key saves a third of the time
// for a short text, so use one object for each direction.
class Gcm {
 public:
  static constexpr std::size_t kTagBytes = 16;

  struct Input {
    const Key& key;
    std::uint64_t counter = 0;
    std::span<const std::byte> known;            // is covered by the tag, but not encrypted
    std::span<const std::byte> more_known = {};  // follows it
    std::span<const std::byte> text = {};
  };

  // Both write as many bytes to `out` as the text has.
  bool seal(const Input& input, std::byte* out, std::byte* tag);
  bool open(const Input& input, std::byte* out, const std::byte* tag);

 private:
  struct Free {
    void operator()(GcmContext* context) const noexcept;
  };

  bool run(const Input& input, std::byte* out, bool seals);

  std::unique_ptr<GcmContext, Free> context_;  // made at the first use
  std::optional<Key> key_;                     // that it has
};

// A key pair of X25519. Copies share the secret.
class KeyPair {
 public:
  static std::optional<KeyPair> of(const Key& secret);

  const Key& public_key() const noexcept { return public_key_; }
  // Returns nullopt for a key of low order, with which the result would be known to all.
  std::optional<Key> agree(const Key& other) const;

 private:
  KeyPair() = default;

  std::shared_ptr<EVP_PKEY> key_;
  Key public_key_{};
};

// Overwrites a secret in a way that the compiler cannot leave out.
void wipe(Key& key) noexcept;

}  // namespace sluice::agentlib
