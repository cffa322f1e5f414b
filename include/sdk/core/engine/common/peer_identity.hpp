// The authenticated identity of the agent at the other end of an encrypted channel. A PeerIdentity
// never changes, so any thread may read it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "sluice/agent.h"

namespace sluice::agent {
struct PassClaims;
}

namespace sluice::agentlib {

class User;

// What an agent knows about a peer in relation to itself.
struct PeerRelation {
  bool is_of_own_tenant = false;
  bool reads_context = false;  // Its handshake has announced support for context blocks.
};

// Implements the C API's sluice_caller. Each message from the channel shares ownership of it.
class PeerIdentity : public sluice_caller, public std::enable_shared_from_this<PeerIdentity> {
 public:
  // `its_user` is empty unless the agent acts for a signed-in user.
  PeerIdentity(std::string its_name, std::string its_user,
               std::shared_ptr<const agent::PassClaims> claims, bool is_readable,
               std::uint64_t until_s, PeerRelation relation = {});
  PeerIdentity(const PeerIdentity&) = delete;
  PeerIdentity& operator=(const PeerIdentity&) = delete;

  // Returns the verified contents of the agent's pass.
  const agent::PassClaims& claims() const noexcept { return *claims_; }
  // Returns whether the agent's pass restricts what the agent may call.
  bool limits_calls() const noexcept { return limits_calls_; }
  // Returns the Unix time at which the channel expires.
  std::uint64_t until_s() const noexcept { return until_s_; }
  // Returns whether the channel authenticates payloads without encrypting them.
  bool is_readable() const noexcept { return is_readable_; }
  bool is_of_own_tenant() const noexcept { return relation_.is_of_own_tenant; }
  // Returns whether calls to the agent may have metadata and a user.
  bool accepts_context() const noexcept { return is_of_own_tenant() && relation_.reads_context; }
  // Returns null unless the agent is a signed-in user of this agent's tenant.
  const std::shared_ptr<const User>& signed_in_user() const noexcept { return signed_in_user_; }

 private:
  // The C strings of sluice_caller point into these three. `pass_id_` is the pass's id as text.
  std::string name_;
  std::string user_;
  std::string pass_id_;
  std::shared_ptr<const agent::PassClaims> claims_;
  std::uint64_t until_s_;
  bool limits_calls_;
  bool is_readable_;
  PeerRelation relation_;
  std::shared_ptr<const User> signed_in_user_;
};

// Decides which agents may receive this agent's calls.
class ReplicaAuthorizer {
 public:
  // Returns whether the agent may serve the capability. `member` is null in plaintext.
  virtual bool may_serve(const PeerIdentity* member, std::string_view capability) const = 0;

 protected:
  ~ReplicaAuthorizer() = default;
};

}  // namespace sluice::agentlib
