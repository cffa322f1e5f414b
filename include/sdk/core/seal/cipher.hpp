// Wraps AES-256-GCM and X25519 from libcrypto. Once exit() has begun to free libcrypto's state, all
// operations fail instead of crashing. Each object is for one thread at a time.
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

// A guard that keeps exit() from freeing libcrypto's state while an agent's thread uses it. If the
// guard converts to false, that cleanup has begun and libcrypto must not be called.
class LibcryptoUse {
 public:
  LibcryptoUse() noexcept;
  ~LibcryptoUse();
  LibcryptoUse(const LibcryptoUse&) = delete;
  LibcryptoUse& operator=(const LibcryptoUse&) = delete;

  explicit operator bool() const noexcept;
};

// AES-256-GCM with a nonce of four zero bytes and a counter, as in Noise. Reusing the previous key
// saves a third of the time for a short text, so use one object for each direction.
class Gcm {
 public:
  static constexpr std::size_t kTagBytes = 16;

  struct Input {
    const Key& key;
    std::uint64_t counter = 0;
    std::span<const std::byte> known;            // Associated data, which is only authenticated.
    std::span<const std::byte> more_known = {};  // A second part of the associated data.
    std::span<const std::byte> text = {};        // The bytes to encrypt or decrypt.
  };

  // These encrypt and decrypt the text into `out`, which must have the same size. They return false
  // if libcrypto fails or the tag is wrong.
  bool seal(const Input& input, std::byte* out, std::byte* tag);
  bool open(const Input& input, std::byte* out, const std::byte* tag);

 private:
  struct Free {
    void operator()(GcmContext* context) const noexcept;
  };

  bool run(const Input& input, std::byte* out, bool seals);

  std::unique_ptr<GcmContext, Free> context_;  // This is created at the first use.
  std::optional<Key> key_;                     // The key that is loaded into `context_`.
};

// A key pair of X25519. Copies share the secret.
class KeyPair {
 public:
  static std::optional<KeyPair> of(const Key& secret);

  const Key& public_key() const noexcept { return public_key_; }
  // Returns the Diffie-Hellman shared secret. Returns nullopt for a public key of low order, which
  // would make the secret predictable.
  std::optional<Key> agree(const Key& other) const;

 private:
  KeyPair() = default;

  std::shared_ptr<EVP_PKEY> key_;
  Key public_key_{};
};

// Overwrites a secret in a way that the compiler cannot leave out.
void wipe(Key& key) noexcept;

}  // namespace sluice::agentlib
