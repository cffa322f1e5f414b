// The handshake Noise_IX_25519_AESGCM_SHA256 (The Noise Protocol Framework, revision 34):
//   hello:   e, s
//   welcome: e, ee, se, s, es
// Neither side knows the other's key beforehand. The welcome proves the responder; the initiator is
// proven only by its first message with the new keys. Plain values; any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "sdk/core/seal/cipher.hpp"

namespace sluice::agentlib::noise {

struct Keys {
  Key send{};
  Key receive{};

  Keys() = default;
  Keys(const Keys&) = default;
  Keys& operator=(const Keys&) = default;
  ~Keys() {
    wipe(send);
    wipe(receive);
  }
};

// One side of a handshake. `ephemeral` must be new, and be used for nothing else.
struct Party {
  KeyPair lasting;
  KeyPair ephemeral;
};

// A hello is not encrypted, so its payload can be judged before any work is done.
struct Hello {
  Key ephemeral;
  Key lasting;
  std::string_view payload;
};
std::string write_hello(const Party& initiator, std::string_view payload);
std::optional<Hello> read_hello(std::string_view message) noexcept;

struct Answer {
  std::string welcome;
  Keys keys;
};
// Returns nullopt if a key of the hello is unusable.
std::optional<Answer> answer(const Party& responder, std::string_view prologue, const Hello& hello,
                             std::string_view payload);

struct Outcome {
  Key lasting;  // the responder's
  std::string payload;
  Keys keys;
};
// Returns nullopt unless the welcome answers this very hello. May be tried with several.
std::optional<Outcome> finish(const Party& initiator, std::string_view prologue, const Hello& hello,
                              std::string_view welcome);

}  // namespace sluice::agentlib::noise
