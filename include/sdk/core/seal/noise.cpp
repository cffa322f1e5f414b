#include "sdk/core/seal/noise.hpp"

#include <span>
#include <utility>

#include "sluice/agent/hmac.hpp"
#include "sluice/base/bytes.hpp"

namespace sluice::agentlib::noise {
namespace {

std::string_view text_of(const Key& key) noexcept {
  return {reinterpret_cast<const char*>(key.data()), key.size()};
}

Key hmac(const Key& key, std::string_view first, std::string_view second = {}) noexcept {
  const HmacKey keyed(key);
  return keyed.finish(Sha256State(keyed.begin()).add(first).add(second));
}

// SymmetricState of section 5.2, from the moment at which the hello has been processed.
class Transcript {
 public:
  Transcript(std::string_view prologue, const Hello& hello) noexcept {
    constexpr std::string_view kName = "Noise_IX_25519_AESGCM_SHA256";
    std::ranges::copy(kName, hash_.begin());
    chain_ = hash_;
    for (const auto part :
         {prologue, text_of(hello.ephemeral), text_of(hello.lasting), hello.payload}) {
      mix_hash(part);
    }
  }
  ~Transcript() {
    wipe(chain_);
    wipe(key_);
  }
  Transcript(const Transcript&) = delete;
  Transcript& operator=(const Transcript&) = delete;

  void mix_hash(std::string_view data) noexcept {
    hash_ = Sha256State().add_bytes_of(hash_).add(data).finish();
  }
  bool mix_key(const KeyPair& own, const Key& other) {
    std::optional<Key> shared = own.agree(other);
    if (!shared) return false;
    derive(text_of(*shared), chain_, key_);
    wipe(*shared);
    return true;
  }
  // In this pattern each key encrypts one text, so the nonce is always 0.
  bool encrypt(std::string_view plain, std::string& to) {
    const std::size_t at = to.size();
    to.resize(at + plain.size() + Gcm::kTagBytes);
    auto* out = reinterpret_cast<std::byte*>(to.data() + at);
    const bool ok = cipher_.seal(input(plain), out, out + plain.size());
    mix_hash(std::string_view(to).substr(at));
    return ok;
  }
  // `sealed` must be as long as a tag, and `to` have room for the rest.
  bool decrypt(std::string_view sealed, void* to) {
    const std::string_view text = sealed.substr(0, sealed.size() - Gcm::kTagBytes);
    const bool ok = cipher_.open(input(text), static_cast<std::byte*>(to),
                                 reinterpret_cast<const std::byte*>(sealed.data() + text.size()));
    mix_hash(sealed);
    return ok;
  }
  void split(Key& of_initiator, Key& of_responder) const noexcept {
    derive({}, of_initiator, of_responder);
  }

 private:
  // HKDF() of section 4.3.
  void derive(std::string_view material, Key& first, Key& second) const noexcept {
    Key temporary = hmac(chain_, material);
    first = hmac(temporary, "\1");
    second = hmac(temporary, text_of(first), "\2");
    wipe(temporary);
  }
  Gcm::Input input(std::string_view text) const noexcept {
    return {.key = key_,
            .known = std::as_bytes(std::span(hash_)),
            .text = std::as_bytes(std::span(text))};
  }

  Key hash_{};
  Key chain_{};
  Key key_{};
  Gcm cipher_;
};

}  // namespace

std::string write_hello(const Party& initiator, std::string_view payload) {
  return std::string(text_of(initiator.ephemeral.public_key()))
      .append(text_of(initiator.lasting.public_key()))
      .append(payload);
}

std::optional<Hello> read_hello(std::string_view message) noexcept {
  if (message.size() < 2 * sizeof(Key)) return std::nullopt;
  return Hello{load<Key>(message.data()), load<Key>(message.data() + sizeof(Key)),
               message.substr(2 * sizeof(Key))};
}

std::optional<Answer> answer(const Party& responder, std::string_view prologue, const Hello& hello,
                             std::string_view payload) {
  Transcript transcript(prologue, hello);
  Answer answer{.welcome = std::string(text_of(responder.ephemeral.public_key())), .keys = {}};
  transcript.mix_hash(answer.welcome);
  if (!transcript.mix_key(responder.ephemeral, hello.ephemeral) ||
      !transcript.mix_key(responder.ephemeral, hello.lasting) ||
      !transcript.encrypt(text_of(responder.lasting.public_key()), answer.welcome) ||
      !transcript.mix_key(responder.lasting, hello.ephemeral) ||
      !transcript.encrypt(payload, answer.welcome)) {
    return std::nullopt;
  }
  transcript.split(answer.keys.receive, answer.keys.send);
  return answer;
}

std::optional<Outcome> finish(const Party& initiator, std::string_view prologue, const Hello& hello,
                              std::string_view welcome) {
  constexpr std::size_t kPayloadAt = 2 * sizeof(Key) + Gcm::kTagBytes;
  if (welcome.size() < kPayloadAt + Gcm::kTagBytes) return std::nullopt;
  Transcript transcript(prologue, hello);
  const auto ephemeral = load<Key>(welcome.data());
  transcript.mix_hash(text_of(ephemeral));
  Outcome outcome{};
  outcome.payload.resize(welcome.size() - kPayloadAt - Gcm::kTagBytes);
  if (!transcript.mix_key(initiator.ephemeral, ephemeral) ||
      !transcript.mix_key(initiator.lasting, ephemeral) ||
      !transcript.decrypt(welcome.substr(sizeof(Key), kPayloadAt - sizeof(Key)),
                          outcome.lasting.data()) ||
      !transcript.mix_key(initiator.ephemeral, outcome.lasting) ||
      !transcript.decrypt(welcome.substr(kPayloadAt), outcome.payload.data())) {
    return std::nullopt;
  }
  transcript.split(outcome.keys.send, outcome.keys.receive);
  return outcome;
}

}  // namespace sluice::agentlib::noise
