#include "sdk/core/seal/gcm_context.hpp"

#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/params.h>
#include <openssl/provider.h>

#include <array>
#include <string_view>

namespace sluice::agentlib {
namespace {

// libcrypto names a cipher after the first of the names that its provider lists.
const OSSL_DISPATCH* find_algorithm(const OSSL_ALGORITHM* all, std::string_view name) noexcept {
  for (; all != nullptr && all->algorithm_names != nullptr; ++all) {
    const std::string_view names = all->algorithm_names;
    if (names.substr(0, names.find(':')) == name) return all->implementation;
  }
  return nullptr;
}

template <class Function>
bool find_function(const OSSL_DISPATCH* all, int id, Function*& found) noexcept {
  for (; all->function_id != 0 && found == nullptr; ++all)
    if (all->function_id == id) found = reinterpret_cast<Function*>(all->function);
  return found != nullptr;
}

std::array<OSSL_PARAM, 2> tag_parameter(std::byte* tag, std::size_t bytes) noexcept {
  return {{OSSL_PARAM_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG, tag, bytes), OSSL_PARAM_END}};
}

}  // namespace

std::unique_ptr<GcmContext> GcmContext::create() {
  std::unique_ptr<GcmContext> made(new GcmContext());
  made->cipher_ = EVP_CIPHER_fetch(nullptr, "AES-256-GCM", nullptr);
  if (made->cipher_ == nullptr) return nullptr;
  const OSSL_PROVIDER* provider = EVP_CIPHER_get0_provider(made->cipher_);
  int no_cache = 0;
  const OSSL_ALGORITHM* all = OSSL_PROVIDER_query_operation(provider, OSSL_OP_CIPHER, &no_cache);
  const OSSL_DISPATCH* functions = find_algorithm(all, EVP_CIPHER_get0_name(made->cipher_));
  const bool ok =
      functions != nullptr && made->bind(functions, OSSL_PROVIDER_get0_provider_ctx(provider));
  OSSL_PROVIDER_unquery_operation(provider, OSSL_OP_CIPHER, all);
  return ok ? std::move(made) : nullptr;
}

bool GcmContext::bind(const OSSL_DISPATCH* functions, void* provider_context) noexcept {
  OSSL_FUNC_cipher_newctx_fn* make = nullptr;
  if (find_function(functions, OSSL_FUNC_CIPHER_NEWCTX, make) &&
      find_function(functions, OSSL_FUNC_CIPHER_FREECTX, free_) &&
      find_function(functions, OSSL_FUNC_CIPHER_ENCRYPT_INIT, begin_sealing_) &&
      find_function(functions, OSSL_FUNC_CIPHER_DECRYPT_INIT, begin_opening_) &&
      find_function(functions, OSSL_FUNC_CIPHER_UPDATE, update_) &&
      find_function(functions, OSSL_FUNC_CIPHER_FINAL, final_) &&
      find_function(functions, OSSL_FUNC_CIPHER_GET_CTX_PARAMS, get_) &&
      find_function(functions, OSSL_FUNC_CIPHER_SET_CTX_PARAMS, set_)) {
    context_ = make(provider_context);
  }
  return context_ != nullptr;
}

GcmContext::~GcmContext() {
  if (context_ != nullptr) free_(context_);
  EVP_CIPHER_free(cipher_);
}

bool GcmContext::begin(bool seals, std::span<const std::uint8_t> key,
                       std::span<const std::uint8_t> nonce) noexcept {
  const auto function = seals ? begin_sealing_ : begin_opening_;
  return function(context_, key.empty() ? nullptr : key.data(), key.size(), nonce.data(),
                  nonce.size(), nullptr) == 1;
}

bool GcmContext::update(std::byte* out, std::span<const std::byte> in) noexcept {
  std::size_t written = 0;
  return in.empty() || update_(context_, reinterpret_cast<unsigned char*>(out), &written, in.size(),
                               reinterpret_cast<const unsigned char*>(in.data()), in.size()) == 1;
}

bool GcmContext::end_text() noexcept {
  unsigned char none = 0;
  std::size_t written = 0;
  return final_(context_, &none, &written, 0) == 1;
}

bool GcmContext::end_sealing(std::span<std::byte> tag) noexcept {
  return end_text() && get_(context_, tag_parameter(tag.data(), tag.size()).data()) == 1;
}

bool GcmContext::end_opening(std::span<const std::byte> tag) noexcept {
  const auto parameter = tag_parameter(const_cast<std::byte*>(tag.data()), tag.size());
  return set_(context_, parameter.data()) == 1 && end_text();
}

}  // namespace sluice::agentlib
