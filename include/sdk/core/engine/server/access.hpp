// Decides who may call what, from the lists of sluice_allow() and the claims of the other agent's
// pass. One thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sdk/core/engine/common/peer_identity.hpp"
#include "sluice/agent.h"
#include "sluice/base/result.hpp"

namespace sluice::agentlib {

// Whether a pattern such as "acme/*/web" or "tools/**@2" matches the caller.
bool matches_caller(std::string_view pattern, const sluice_caller& caller,
                    std::uint16_t own_tenant) noexcept;

// The services that may call.
class CallerList {
 public:
  // Errors: kInvalidArgument, with a text for users.
  static Result<CallerList> parse(std::span<const std::string> patterns, std::uint16_t own_tenant);
  bool has(const PeerIdentity& caller) const noexcept;

 private:
  struct Entry {
    std::string service;
    std::uint16_t tenant = 0;
  };
  std::vector<Entry> entries_;
};

class Access final : public ReplicaAuthorizer {
 public:
  // What the agent's routers know.
  class Registry {
   public:
    // The agent's own capability whose id begins with these 7 bytes, or nullptr.
    virtual std::shared_ptr<const std::string> capability_of(std::uint64_t id_begin) const = 0;
    // Whether this member, which is null in plaintext, may take the agent's calls to the
    // capability.
    virtual bool may_answer(const PeerIdentity* member, std::string_view capability) const = 0;

   protected:
    ~Registry() = default;
  };

  // Sets the registry, which must outlive this object. Call this before denial().
  void consult(const Registry& registry) noexcept { registry_ = &registry; }
  // Sets the allowed callers of the capability whose id begins with these 8 bytes, or removes them
  // with nullopt. Capability 0 covers the messages to which no other list applies.
  void allow(std::uint64_t capability, std::optional<CallerList> callers);
  // For programs that receive all messages in one loop. Until allow() is called for capability 0, a
  // message that names no capability of the agent, or only a label, must satisfy every list.
  void guard_aliases() noexcept { guards_aliases_ = true; }
  bool has_lists() const noexcept { return !lists_.empty(); }

  // Returns a denied_type, or 0 if the message may be taken. `caller`: nullptr if it came in clear.
  std::uint16_t denial(const PeerIdentity* caller, std::uint64_t sent_to) const {
    const bool is_free = lists_.empty() && (caller == nullptr || !caller->limits_calls());
    return is_free ? 0 : judge(caller, sent_to);
  }
  // Returns the address of the MCP server that gets routed tool calls to this capability, or 0 if
  // the agent does not offer both.
  std::uint64_t tool_server_of(std::uint64_t function) const;
  bool may_serve(const PeerIdentity* member, std::string_view capability) const override;

 private:
  struct List {
    std::uint64_t capability = 0;  // 7 bytes, as a piece has them
    CallerList callers;
  };

  bool is_listed(const PeerIdentity* caller, std::uint64_t sent_to) const;
  std::uint16_t judge(const PeerIdentity* caller, std::uint64_t sent_to) const;

  std::vector<List> lists_;
  const Registry* registry_ = nullptr;
  bool guards_aliases_ = false;
};

}  // namespace sluice::agentlib
