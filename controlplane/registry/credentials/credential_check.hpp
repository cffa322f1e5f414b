// Checks the token or pass of a request as agent.proto specifies, and has the leases ended whose
// credential has ceased to count. Everything in a request is untrusted. A request that is accepted
// costs no allocation, except the first one with a pass. Control thread only; time is injected.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/registry/agent.hpp"
#include "controlplane/registry/credentials/credential.hpp"
#include "controlplane/registry/tenants.hpp"
#include "sluice/wire/envelope.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::agent {
struct PassClaims;
}

namespace sluice::controlplane {

struct Registry;

// The message Signed of agent.proto; points into the request.
struct SignedParts {
  std::string_view body;
  std::string_view mac;
  std::string_view claims;
  std::string_view instance;
};
std::optional<SignedParts> read_signed(std::string_view payload);

// What a request has proved. Valid while the request's bytes are, and until the next verify().
struct Proof {
  Credential credential;
  bool is_of_previous_key = false;
  const agent::PassClaims* claims = nullptr;  // null: no pass
  std::string_view instance;
};

struct Denied {
  Denial reason;
  std::string why;  // for users; has no secret

  int status() const;  // ReplyStatus of agent.proto
};

class CredentialCheck {
 public:
  struct Hooks {
    // Returns why this agent may not use this credential, or nothing if it may. `name` is empty if
    // the router does not know it. Asked for Register and Resolve, after all has been proved.
    std::function<std::optional<std::string>(const Credential&, const Id& agent,
                                             std::string_view name)>
        veto;
    // Called by review(), for the leases that the veto would not have allowed.
    std::function<void()> review;
    // Called when a pass has no place for another instance. Returns whether it has ended one of the
    // leases with this credential.
    std::function<bool(const Credential&)> make_room;
  };
  CredentialCheck(Registry& registry, const Tenants& tenants, bool require_token, Hooks hooks);
  ~CredentialCheck();
  CredentialCheck(const CredentialCheck&) = delete;
  CredentialCheck& operator=(const CredentialCheck&) = delete;

  void set_require_token(bool required) { require_token_ = required; }
  // The addresses that gateways can have. Only from these a pass may have claims that nobody else
  // enforces: source guard then binds its agent to the gateway's port.
  void set_gateways(std::vector<IpAddress> addresses) { gateways_ = std::move(addresses); }

  // Checks who has sent a request of any type, and when.
  std::expected<Proof, Denied> verify(const Envelope& envelope, const SignedParts& parts,
                                      std::uint64_t realtime_ns, const IpAddress& from = {});
  // These check whether the proven sender may do what it asks for; nothing: it may.
  std::optional<Denied> check_register(const Proof& proof, const Id& agent, std::string_view name,
                                       std::span<const std::string> capabilities, bool seals);
  std::optional<Denied> check_selector(const Proof& proof, std::string_view selector);
  std::optional<Denied> check_resolve(const Proof& proof, const Id& agent);

  // Call this after a change of the tenants or of set_require_token(): starts the searches for
  // leases that the change ends.
  void review();
  // Starts the searches for leases whose pass has ended, and for those from the store.
  void tick(std::uint64_t realtime_ns);

  // Whether the agent has a lease with this credential.
  bool holds(const Id& agent, const Credential& credential) const;
  const DenialCounts& refused() const { return refused_; }
  // Genuine requests whose time was too far from the router's.
  struct WrongTimes {
    std::uint64_t count = 0;
    std::int64_t ahead_ns = 0;  // the last one
  };
  const WrongTimes& wrong_times() const { return wrong_times_; }

 private:
  struct Keys;
  struct CheckedPass;
  struct State;

  Denied deny(Denial reason, std::string why);
  const Keys& keys_of(std::uint16_t number, const TenantInfo& tenant);
  std::expected<Proof, Denied> verify_token(const Envelope& envelope, const SignedParts& parts,
                                            const TenantInfo& tenant);
  std::expected<Proof, Denied> verify_pass(const Envelope& envelope, const SignedParts& parts,
                                           const TenantInfo& tenant, std::uint64_t realtime_ns);
  std::expected<const CheckedPass*, Denied> find_pass(const Envelope& envelope,
                                                      const SignedParts& parts, const Keys& keys);
  void note_time(const Envelope& envelope, std::uint64_t realtime_ns);
  std::optional<Denied> check_clock(const Envelope& envelope, std::uint64_t realtime_ns);
  std::optional<Denied> check_rights(const Proof& proof, const Id& agent,
                                     std::span<const std::string> capabilities);
  std::optional<Denied> check_seals(const Proof& proof, bool seals);
  std::optional<Denied> ask_veto(const Proof& proof, const Id& agent, std::string_view name);
  std::optional<Denial> why_void(const Credential& credential) const;
  void end_unsealed();
  void end_reserved();

  Registry& registry_;
  const Tenants& tenants_;
  bool require_token_;
  std::vector<IpAddress> gateways_;
  Hooks hooks_;
  std::unique_ptr<State> state_;
  DenialCounts refused_;
  WrongTimes wrong_times_;
};

}  // namespace sluice::controlplane
