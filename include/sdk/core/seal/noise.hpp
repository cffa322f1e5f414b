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

// The keys of one side of a handshake. `lasting` is the static key in Noise's terms. `ephemeral`
// must be new, and be used for nothing else.
struct Party {
  KeyPair lasting;
  KeyPair ephemeral;
};

// The initiator's message. It is not encrypted, so its payload can be checked before any key
// agreement.
struct Hello {
  Key ephemeral;
  Key lasting;
  std::string_view payload;
};
std::string write_hello(const Party& initiator, std::string_view payload);
std::optional<Hello> read_hello(std::string_view message) noexcept;

// The responder's result: the message to send, and the keys of the channel.
struct Answer {
  std::string welcome;
  Keys keys;
};
// Runs the responder's side. Returns nullopt if a key of the hello is unusable.
std::optional<Answer> answer(const Party& responder, std::string_view prologue, const Hello& hello,
                             std::string_view payload);

// The initiator's result: the responder's static key and payload, and the keys of the channel.
struct Outcome {
  Key lasting;
  std::string payload;
  Keys keys;
};
// Completes the initiator's side. Returns nullopt if the welcome does not answer this hello. The
// caller may then try another welcome.
std::optional<Outcome> finish(const Party& initiator, std::string_view prologue, const Hello& hello,
                              std::string_view welcome);

}  // namespace sluice::agentlib::noise
