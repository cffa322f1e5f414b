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
  // Parses 1 to 1000 service patterns, which belong to `own_tenant` unless they end in "@TENANT".
  // Errors: kInvalidArgument, with a text for users.
  static Result<CallerList> parse(std::span<const std::string> patterns, std::uint16_t own_tenant);
  // Returns whether any pattern matches the caller's service and tenant.
  bool has(const PeerIdentity& caller) const noexcept;

 private:
  struct Entry {
    std::string service;  // a pattern, which may contain wildcards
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

  // Checks a message to the address `sent_to` against the lists and the caller's pass. Returns a
  // denied_type, or 0 if it is allowed. `caller` is null in plaintext.
  std::uint16_t denial(const PeerIdentity* caller, std::uint64_t sent_to) const {
    const bool is_free = lists_.empty() && (caller == nullptr || !caller->limits_calls());
    return is_free ? 0 : judge(caller, sent_to);
  }
  // Returns whether the address is that of one of the agent's capabilities.
  bool is_offered(std::uint64_t sent_to) const {
    return registry_ != nullptr && registry_->capability_of(sent_to) != nullptr;
  }
  // Returns the address of the MCP server that gets routed tool calls to this capability, or 0 if
  // the agent does not offer both.
  std::uint64_t tool_server_of(std::uint64_t function) const;
  // For outgoing calls. Returns whether both the replica's pass and the registry allow it to serve
  // the capability. `member` is null in plaintext, and then only the registry decides.
  bool may_serve(const PeerIdentity* member, std::string_view capability) const override;

 private:
  struct List {
    std::uint64_t capability = 0;  // the first 7 bytes of its id, or 0 for the default list
    CallerList callers;
  };

  // Returns whether the address's own list, or else the default one, has the caller. Without
  // either, everyone passes. Weight labels and guarded aliases must satisfy every list. A plaintext
  // caller is on no list.
  bool is_listed(const PeerIdentity* caller, std::uint64_t sent_to) const;
  // The slow path of denial(). Returns kClear or kCallers if a list excludes the caller, kPass if
  // its pass does not allow this capability, and otherwise 0.
  std::uint16_t judge(const PeerIdentity* caller, std::uint64_t sent_to) const;

  std::vector<List> lists_;
  const Registry* registry_ = nullptr;
  bool guards_aliases_ = false;
};

}  // namespace sluice::agentlib
