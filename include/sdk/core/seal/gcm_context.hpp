// A context of AES-256-GCM in the provider that libcrypto's configuration selects. It calls the
// provider's functions directly (see provider-cipher(7)), because the EVP layer looks up several
// parameters by name for each datagram, which takes a fifth of the time for 1 kB. One thread at a
// time, which must hold a LibcryptoUse, also for the destructor.
#pragma once

#include <openssl/core_dispatch.h>
#include <openssl/types.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>

namespace sluice::agentlib {

class GcmContext {
 public:
  // Returns null if libcrypto does not offer the cipher.
  static std::unique_ptr<GcmContext> create();
  ~GcmContext();
  GcmContext(const GcmContext&) = delete;
  GcmContext& operator=(const GcmContext&) = delete;

  // Starts to encrypt a message if `seals` is set, and otherwise to decrypt one. An empty key keeps
  // the previous key.
  bool begin(bool seals, std::span<const std::uint8_t> key,
             std::span<const std::uint8_t> nonce) noexcept;
  // If `out` is null, the bytes are only authenticated.
  bool update(std::byte* out, std::span<const std::byte> in) noexcept;
  // Finishes the encryption and writes the authentication tag.
  bool end_sealing(std::span<std::byte> tag) noexcept;
  // Returns false if the tag is wrong.
  bool end_opening(std::span<const std::byte> tag) noexcept;

 private:
  GcmContext() = default;
  // Looks up the provider's functions and creates its context.
  bool bind(const OSSL_DISPATCH* functions, void* provider_context) noexcept;
  bool end_text() noexcept;

  EVP_CIPHER* cipher_ = nullptr;  // This reference keeps the provider loaded.
  void* context_ = nullptr;
  OSSL_FUNC_cipher_freectx_fn* free_ = nullptr;
  OSSL_FUNC_cipher_encrypt_init_fn* begin_sealing_ = nullptr;
  OSSL_FUNC_cipher_decrypt_init_fn* begin_opening_ = nullptr;
  OSSL_FUNC_cipher_update_fn* update_ = nullptr;
  OSSL_FUNC_cipher_final_fn* final_ = nullptr;
  OSSL_FUNC_cipher_get_ctx_params_fn* get_ = nullptr;
  OSSL_FUNC_cipher_set_ctx_params_fn* set_ = nullptr;
};

}  // namespace sluice::agentlib
