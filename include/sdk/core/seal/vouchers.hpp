// Writes this agent's handshake payload and verifies those of its peers. A payload contains a
// voucher, which is a certificate from a router that binds a public key to a service. Verified
// vouchers are cached, because all replicas of a service present the same one. Has no clock; one
// thread.
#pragma once

#include <cstdint>
#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "sdk/core/engine/server/access.hpp"
#include "sdk/core/seal/cipher.hpp"
#include "sdk/core/session/trust.hpp"
#include "sluice/wire/envelope.hpp"

namespace sluice::agentlib {

// The parameters that an agent sends in a handshake, in addition to its voucher and name.
struct HandshakeTerms {
  std::uint64_t incarnation = 0;  // Identifies this run of the sender's program.
  std::uint32_t features = 0;     // The sender's agent_feature bits.
  std::uint32_t channel = 0;      // The number under which the sender receives on the new channel.
};

// The verified identity and parameters of a peer.
struct Introduction {
  std::shared_ptr<const PeerIdentity> caller;
  HandshakeTerms terms;
};

// The reason why a peer's handshake payload is rejected.
struct HandshakeError {
  const char* text;
  bool lacks_trust = false;  // A key is missing, which the router may still provide.
};

class VoucherKeeper {
 public:
  // `trust` must outlive this object.
  VoucherKeeper(const TrustKeeper& trust, std::uint16_t tenant, std::string_view name);

  // Loads the agent's own voucher and key. Call this after each change of the TrustKeeper.
  void refresh();
  // Returns the agent's static key, or null if it has no voucher that is valid at this time.
  const KeyPair* key(std::uint64_t now_s) const noexcept {
    return key_ && now_s < until_s_ ? &*key_ : nullptr;
  }
  // Returns when the agent's voucher expires, in Unix time.
  std::uint64_t until_s() const noexcept { return until_s_; }
  // Returns whether the tenant wants payloads to be authenticated, but not encrypted.
  bool is_readable() const noexcept { return is_readable_; }
  // Returns a number that grows when the pass or is_readable() changes. Channels are then renewed.
  std::uint32_t edition() const noexcept { return edition_; }

  // Returns this agent's handshake payload. key() must not be null.
  std::string introduce(const HandshakeTerms& terms) const;
  // Verifies a peer's payload against its static `key` and the sender in its datagram's `envelope`.
  std::expected<Introduction, HandshakeError> check(std::string_view payload, const Key& key,
                                                    const Envelope& envelope, std::uint64_t now_s);

 private:
  using Claims = std::shared_ptr<const agent::PassClaims>;

  std::expected<Claims, HandshakeError> check_voucher(std::string_view bytes, const Key& key,
                                                      std::uint16_t tenant, std::uint64_t now_s);

  const TrustKeeper& trust_;
  std::uint16_t tenant_;
  std::string instance_;  // The last part of the agent's name.
  std::optional<KeyPair> key_;
  std::string claims_;  // The serialised claims of the pass from which `key_` is derived.
  std::string voucher_;
  std::uint64_t until_s_ = 0;
  bool is_readable_ = false;
  std::uint32_t edition_ = 0;
  std::map<Key, Claims> checked_;  // Verified vouchers, by the hash of signer, key and voucher.
};

}  // namespace sluice::agentlib
