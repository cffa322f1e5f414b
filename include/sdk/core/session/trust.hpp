// Keeps what an agent with a pass needs to seal: whether its tenant does, its voucher, and the keys
// that check the vouchers of others. Only answers with the right MAC count, and they outlast the
// control planes by hours. Says what to ask the router; has no clock. One thread at a time.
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
  // `spread`: differs between agents, so that they do not ask together. `pass`, here and below:
  // nullptr if the agent cannot seal.
  TrustKeeper(std::uint16_t own_tenant, std::uint64_t spread, const agent::Pass* pass) noexcept;

  // Call this when the first router has accepted a registration with this pass. `has_ticket`: short
  // heartbeats renew the lease, so the registration may have been asked for because of a change.
  void registered(const agent::Pass* pass, Seal announced, bool has_ticket, std::uint64_t now_ns);

  Seal seal() const noexcept;
  // Whether the reply to the last registration has enabled encryption.
  bool router_seals() const noexcept { return announced_ != Seal::kOff; }
  // Whether the first answer is worth waiting for.
  bool is_pending(std::uint64_t now_ns) const noexcept { return now_ns < pending_until_ns_; }
  // The pass that the own voucher is for; nullptr without a voucher.
  const agent::Pass* vouched() const noexcept { return vouched_ ? &*vouched_ : nullptr; }
  // Returns nullptr if there is no answer about the tenant, or it is too old.
  const TenantTrust* find(std::uint16_t tenant) const noexcept;
  // Grows when seal(), vouched() or the own tenant's answer may have changed.
  std::uint32_t changes() const noexcept { return changes_; }
  // Why the router has given no voucher; empty if it has not said so.
  const std::string& refusal() const noexcept { return refusal_; }
  // Asks soon, because another agent shows that the answer about this tenant is missing or old.
  void want(std::uint16_t tenant, std::uint64_t now_ns);

  std::uint64_t next_ns() const noexcept;
  // Returns the tenant to ask about now. Then call asked(), with the pass that signs the request.
  std::optional<std::uint16_t> next(std::uint64_t now_ns);
  void asked(std::uint16_t tenant, std::uint32_t sequence, std::string mac,
             const agent::Pass& pass);
  // Returns false if the reply is to another question.
  bool take(const ResolveReply& reply, std::uint32_t sequence, std::uint64_t now_ns);

 private:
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
    std::uint32_t tries = 0;          // since the last answer
    std::vector<Question> questions;  // the last few, all signed with signing_pass_
  };

  void ask_after(Entry& entry, std::uint64_t pause_ns, std::uint64_t now_ns) noexcept;
  void take_own(const TenantTrust& trust);

  std::uint16_t own_tenant_;
  std::uint64_t spread_;
  std::vector<Entry> entries_;
  std::optional<agent::Pass> signing_pass_;
  std::optional<agent::Pass> vouched_;
  Seal announced_ = Seal::kOff;  // by the reply to a registration, which anybody could forge
  std::optional<Seal> proven_;   // by the last answer
  bool is_sealed_pass_ = false;
  std::uint64_t pending_until_ns_ = 0;
  std::uint32_t changes_ = 0;
  std::string refusal_;
};

}  // namespace sluice::agentlib
