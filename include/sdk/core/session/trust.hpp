// Keeps what an agent with a pass needs to seal (encrypt) its calls: its tenant's seal mode, its
// voucher (certificate), and the keys that verify other agents' vouchers. The session fetches these
// from the router when next() says so. Only authenticated replies count, and they stay valid for
// hours if the control planes are down. Has no clock; one thread at a time.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sdk/core/session/replies.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/agent/seal.hpp"

namespace sluice::agentlib {

class TrustKeeper {
 public:
  // `spread` must differ between agents, so that they do not all ask at once. Here and in
  // registered(), `pass` is null if the agent cannot seal.
  TrustKeeper(std::uint16_t own_tenant, std::uint64_t spread, const agent::Pass* pass) noexcept;

  // Call this when the first router has accepted a registration. `announced` is the seal mode in
  // its reply. An agent with a ticket registers rarely, often because of a change, so it asks
  // sooner.
  void registered(const agent::Pass* pass, Seal announced, bool has_ticket, std::uint64_t now_ns);

  // Returns the seal mode in effect. An authenticated mode overrides an announced one.
  Seal seal() const noexcept;
  // Whether the reply to the last registration has enabled encryption.
  bool router_seals() const noexcept { return announced_ != Seal::kOff; }
  // Returns whether the agent should still wait for the first reply about its own tenant.
  bool is_pending(std::uint64_t now_ns) const noexcept { return now_ns < pending_until_ns_; }
  // Returns the pass to which the agent's voucher belongs, or null if there is no voucher.
  const agent::Pass* vouched() const noexcept { return vouched_ ? &*vouched_ : nullptr; }
  // Returns nullptr if there is no answer about the tenant, or it is too old.
  const TenantTrust* find(std::uint16_t tenant) const noexcept;
  // Grows when seal(), vouched() or the own tenant's answer may have changed.
  std::uint32_t changes() const noexcept { return changes_; }
  // Returns why the router has refused to issue a voucher, or an empty string.
  const std::string& refusal() const noexcept { return refusal_; }
  // Schedules a request about this tenant, because its keys seem to be missing or outdated.
  void want(std::uint16_t tenant, std::uint64_t now_ns);

  std::uint64_t next_ns() const noexcept;
  // Returns the tenant to ask about now. Then call asked(), with the pass that signs the request.
  std::optional<std::uint16_t> next(std::uint64_t now_ns);
  void asked(std::uint16_t tenant, std::uint32_t sequence, std::string mac,
             const agent::Pass& pass);
  // Returns false if the reply is to another question.
  bool take(const ResolveReply& reply, std::uint32_t sequence, std::uint64_t now_ns);

 private:
  // A request that awaits its reply. The MAC of the reply covers the MAC of the request.
  struct Question {
    std::uint32_t sequence = 0;
    std::string mac;
  };
  struct Entry {
    std::uint16_t tenant = 0;
    std::optional<TenantTrust> trust;
    std::uint64_t answered_ns = 0;
    std::uint64_t asked_ns = 0;
    std::uint64_t due_ns = 0;
    std::uint32_t tries = 0;          // The number of requests since the last reply.
    std::vector<Question> questions;  // The latest requests, all signed with `signing_pass_`.
  };

  // Schedules the next request for `pause_ns` after the last one, unless it is due earlier.
  void ask_after(Entry& entry, std::uint64_t pause_ns, std::uint64_t now_ns) noexcept;
  // Handles an authenticated reply about the agent's own tenant.
  void handle_own(const TenantTrust& trust);

  std::uint16_t own_tenant_;
  std::uint64_t spread_;
  std::vector<Entry> entries_;
  std::optional<agent::Pass> signing_pass_;
  std::optional<agent::Pass> vouched_;
  Seal announced_ = Seal::kOff;  // The mode in the last RegisterReply, which can be forged.
  std::optional<Seal> proven_;   // The mode in the last authenticated reply.
  bool is_sealed_pass_ = false;  // The pass itself requires sealing.
  std::uint64_t pending_until_ns_ = 0;
  std::uint32_t changes_ = 0;
  std::string refusal_;
};

}  // namespace sluice::agentlib
