#include "sdk/core/seal/cipher.hpp"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <atomic>
#include <chrono>
#include <thread>

#include "sdk/core/seal/gcm_context.hpp"
#include "sluice/base/bytes.hpp"

namespace sluice::agentlib {
namespace {

// Either a thread sees `libcrypto_is_gone`, or end_libcrypto() sees it in `libcrypto_users`: all
// accesses are in one order.
std::atomic<int> libcrypto_users = 0;
std::atomic<bool> libcrypto_is_gone = false;

[[maybe_unused]] void end_libcrypto() {
  constexpr int kMaxMs = 1000;  // a child of fork() may count a thread that it does not have
  libcrypto_is_gone = true;
  for (int waited_ms = 0; libcrypto_users != 0 && waited_ms < kMaxMs; ++waited_ms)
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
}

// Takes constant time. CRYPTO_memcmp() compares 16 bytes at once, but other lengths byte by byte.
bool is_same_key(const Key& a, const Key& b) noexcept {
  constexpr std::size_t kHalf = sizeof(Key) / 2;
  return (CRYPTO_memcmp(a.data(), b.data(), kHalf) | CRYPTO_memcmp(&a[kHalf], &b[kHalf], kHalf)) ==
         0;
}

void free_key(EVP_PKEY* key) noexcept {
  if (const LibcryptoUse use; use) EVP_PKEY_free(key);
}

}  // namespace

LibcryptoUse::LibcryptoUse() noexcept {
#if OPENSSL_VERSION_MAJOR < 4  // Later releases do not free their state at exit.
  [[maybe_unused]] static const int watches = OPENSSL_atexit(end_libcrypto);
#endif
  ++libcrypto_users;
}

LibcryptoUse::~LibcryptoUse() {
  --libcrypto_users;
}

LibcryptoUse::operator bool() const noexcept {
  return !libcrypto_is_gone;
}

void Gcm::Free::operator()(GcmContext* context) const noexcept {
  if (const LibcryptoUse use; use) std::default_delete<GcmContext>()(context);
}

bool Gcm::run(const Input& input, std::byte* out, bool seals) {
  std::array<std::uint8_t, 12> nonce{};
  store(nonce.data() + 4, Big64(input.counter));
  if (!context_) context_.reset(GcmContext::create().release());
  const bool has_key = key_ && is_same_key(*key_, input.key);
  if (!context_ || !context_->begin(seals, {input.key.data(), has_key ? 0 : sizeof(Key)}, nonce)) {
    key_.reset();
    return false;
  }
  key_ = input.key;
  return context_->update(nullptr, input.known) && context_->update(nullptr, input.more_known) &&
         context_->update(out, input.text);
}

bool Gcm::seal(const Input& input, std::byte* out, std::byte* tag) {
  const LibcryptoUse use;
  return use && run(input, out, true) && context_->end_sealing({tag, kTagBytes});
}

bool Gcm::open(const Input& input, std::byte* out, const std::byte* tag) {
  const LibcryptoUse use;
  return use && run(input, out, false) && context_->end_opening({tag, kTagBytes});
}

std::optional<KeyPair> KeyPair::of(const Key& secret) {
  const LibcryptoUse use;
  if (!use) return std::nullopt;
  KeyPair pair;
  pair.key_.reset(
      EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, nullptr, secret.data(), sizeof(Key)), free_key);
  std::size_t size = sizeof(Key);
  const bool ok = pair.key_ &&
                  EVP_PKEY_get_raw_public_key(pair.key_.get(), pair.public_key_.data(), &size) == 1;
  return ok ? std::optional(std::move(pair)) : std::nullopt;
}

std::optional<Key> KeyPair::agree(const Key& other) const {
  const LibcryptoUse use;
  if (!use) return std::nullopt;
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> peer(
      EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, nullptr, other.data(), sizeof(Key)),
      EVP_PKEY_free);
  const std::unique_ptr<EVP_PKEY_CTX, decltype(&EVP_PKEY_CTX_free)> context(
      EVP_PKEY_CTX_new(key_.get(), nullptr), EVP_PKEY_CTX_free);
  Key shared{};
  std::size_t size = shared.size();
  const bool ok = peer && context && EVP_PKEY_derive_init(context.get()) == 1 &&
                  EVP_PKEY_derive_set_peer_ex(context.get(), peer.get(), 0) == 1 &&
                  EVP_PKEY_derive(context.get(), shared.data(), &size) == 1;
  return ok ? std::optional(shared) : std::nullopt;
}

void wipe(Key& key) noexcept {
  OPENSSL_cleanse(key.data(), key.size());
}

}  // namespace sluice::agentlib
