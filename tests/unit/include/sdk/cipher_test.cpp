// Gcm calls libcrypto's provider directly, and must agree with the EVP interface.
#include "sdk/core/seal/cipher.hpp"

#include <gtest/gtest.h>
#include <openssl/evp.h>

#include <random>
#include <vector>

#include "sluice/base/bytes.hpp"

namespace sluice::agentlib::cipher_test {
namespace {

// `all` has the authenticated bytes, the text and room for the tag.
void seal_with_evp(const Key& key, std::uint64_t counter, int known, std::vector<std::byte>& all) {
  std::array<std::uint8_t, 12> nonce{};
  store(&nonce[4], Big64(counter));
  auto* bytes = reinterpret_cast<unsigned char*>(all.data());
  const auto tag_at = static_cast<int>(all.size() - Gcm::kTagBytes);
  EVP_CIPHER_CTX* context = EVP_CIPHER_CTX_new();
  int size = 0;
  EVP_EncryptInit_ex(context, EVP_aes_256_gcm(), nullptr, key.data(), nonce.data());
  EVP_EncryptUpdate(context, nullptr, &size, bytes, known);
  EVP_EncryptUpdate(context, bytes + known, &size, bytes + known, tag_at - known);
  EVP_EncryptFinal_ex(context, bytes + tag_at, &size);
  EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, Gcm::kTagBytes, bytes + tag_at);
  EVP_CIPHER_CTX_free(context);
}

TEST(Gcm, AgreesWithEvpAndDetectsAnyFlippedBit) {
  std::mt19937_64 random(60);
  Gcm sealing;
  Gcm opening;
  Key key{};
  for (std::size_t length = 0; length < 1500; ++length) {
    if (length % 3 == 0) ++key[random() % key.size()];
    const std::uint64_t counter = random();
    const std::size_t known = random() % 200;
    std::vector<std::byte> all(known + length + Gcm::kTagBytes);
    for (std::byte& byte : all)
      byte = static_cast<std::byte>(random());
    const std::span header = std::span(all).first(known);
    const std::span text = std::span(all).subspan(known, length);
    std::byte* tag = &all[known + length];
    const std::vector plaintext(text.begin(), text.end());
    const Gcm::Input job{key, counter, header.first(known / 2), header.subspan(known / 2), text};

    auto wanted = all;
    seal_with_evp(key, counter, static_cast<int>(known), wanted);
    ASSERT_TRUE(sealing.seal(job, text.data(), tag));
    ASSERT_EQ(all, wanted) << length;
    std::vector<std::byte> opened(length);
    ASSERT_TRUE(opening.open(job, opened.data(), tag));
    ASSERT_EQ(opened, plaintext);
    all[random() % all.size()] ^= std::byte{1} << random() % 8;
    ASSERT_FALSE(opening.open(job, opened.data(), tag)) << length;
  }
}

}  // namespace
}  // namespace sluice::agentlib::cipher_test
