// The payloads of a handshake: how this agent introduces itself, and whether to believe another
// one. A voucher that has been checked is remembered, because all instances of a service show the
// same. Has no clock; one thread.
#pragma once

#include <cstdint>
#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "sdk/core/engine/access.hpp"
#include "sdk/core/seal/cipher.hpp"
#include "sdk/core/session/trust.hpp"
#include "sluice/wire/envelope.hpp"

namespace sluice::agentlib {

// What an agent says of itself in a handshake, beside its voucher and its name.
struct HandshakeTerms {
  std::uint64_t incarnation = 0;
  std::uint32_t features = 0;
  std::uint32_t channel = 0;
};

struct Introduction {
  std::shared_ptr<const Caller> caller;
  HandshakeTerms terms;
};

// Why an introduction is not believed.
struct HandshakeError {
  const char* text;
  bool lacks_trust = false;  // the router's next answer may end it
};

class VoucherKeeper {
 public:
  // `trust` must outlive this object.
  VoucherKeeper(const TrustKeeper& trust, std::uint16_t tenant, std::string_view name);

  // Call this after each change of the TrustKeeper.
  void refresh();
  // The agent's key, or nullptr if it has no voucher that holds at this time.
  const KeyPair* key(std::uint64_t now_s) const noexcept {
    return key_ && now_s < until_s_ ? &*key_ : nullptr;
  }
  std::uint64_t until_s() const noexcept { return until_s_; }
  bool is_readable() const noexcept { return is_readable_; }
  // Grows when channels should be renewed, because the agent would introduce itself otherwise.
  std::uint32_t edition() const noexcept { return edition_; }

  // Needs a key().
  std::string introduce(const HandshakeTerms& terms) const;
  // `key`: the other agent's static key in the handshake; `envelope`: of its datagram.
  std::expected<Introduction, HandshakeError> check(std::string_view payload, const Key& key,
                                                    const Envelope& envelope, std::uint64_t now_s);

 private:
  using Claims = std::shared_ptr<const agent::PassClaims>;

  std::expected<Claims, HandshakeError> check_voucher(std::string_view bytes, const Key& key,
                                                      std::uint16_t tenant, std::uint64_t now_s);

  const TrustKeeper& trust_;
  std::uint16_t tenant_;
  std::string instance_;
  std::optional<KeyPair> key_;
  std::string claims_;  // of the pass that the key belongs to
  std::string voucher_;
  std::uint64_t until_s_ = 0;
  bool is_readable_ = false;
  std::uint32_t edition_ = 0;
  std::map<Key, Claims> checked_;  // by the hash of signer, key and voucher
};

}  // namespace sluice::agentlib
