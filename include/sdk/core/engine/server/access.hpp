// Who has sent a sealed message, and who may call what: the lists of sluice_allow(), and the claims
// of the other agent's pass. A Caller never changes, and any thread may read it; Access is for one
// thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/agent.h"
#include "sluice/base/result.hpp"

namespace sluice::agent {
struct PassClaims;
}

namespace sluice::agentlib {

// The other end of a channel. Each of its messages keeps it.
class Caller : public sluice_caller, public std::enable_shared_from_this<Caller> {
 public:
  // `user`: empty if there is none. `is_readable`: payloads are proven, but not encrypted.
  // `until_s`: the end of the channel.
  Caller(std::string its_name, std::string its_user,
         std::shared_ptr<const agent::PassClaims> claims, bool is_readable, std::uint64_t until_s);
  Caller(const Caller&) = delete;
  Caller& operator=(const Caller&) = delete;

  const agent::PassClaims& claims() const noexcept { return *claims_; }
  bool limits_calls() const noexcept { return limits_calls_; }
  std::uint64_t until_s() const noexcept { return until_s_; }
  bool is_readable() const noexcept { return is_readable_; }

 private:
  std::string name_;
  std::string user_;
  std::string pass_id_;
  std::shared_ptr<const agent::PassClaims> claims_;
  std::uint64_t until_s_;
  bool limits_calls_;
  bool is_readable_;
};

// Whether a pattern such as "acme/*/web" or "tools/**@2" matches the caller.
bool matches_caller(std::string_view pattern, const sluice_caller& caller,
                    std::uint16_t own_tenant) noexcept;

// The services that may call.
class CallerList {
 public:
  // Errors: kInvalidArgument, with a text for users.
  static Result<CallerList> parse(std::span<const std::string> patterns, std::uint16_t own_tenant);
  bool has(const Caller& caller) const noexcept;

 private:
  struct Entry {
    std::string service;
    std::uint16_t tenant = 0;
  };
  std::vector<Entry> entries_;
};

class Access {
 public:
  // What the agent's routers know.
  class Registry {
   public:
    // The agent's own capability whose id begins with these 7 bytes, or nullptr.
    virtual std::shared_ptr<const std::string> capability_of(std::uint64_t id_begin) const = 0;
    // Whether this member, which is null in plaintext, may take the agent's calls to the
    // capability.
    virtual bool may_answer(const Caller* member, std::string_view capability) const = 0;

   protected:
    ~Registry() = default;
  };

  // Call this before the first Caller is judged. `registry` must outlive this object.
  void consult(const Registry& registry) noexcept { registry_ = &registry; }
  // `capability`: the first 8 bytes of its id; 0: for messages that no other list is for.
  // nullopt removes the list.
  void allow(std::uint64_t capability, std::optional<CallerList> callers);
  // For programs that receive all messages in one loop. Until allow() is called for capability 0, a
  // message that names no capability of the agent, or only a label, must satisfy every list.
  void guard_aliases() noexcept { guards_aliases_ = true; }
  bool has_lists() const noexcept { return !lists_.empty(); }

  // Returns a denied_type, or 0 if the message may be taken. `caller`: nullptr if it came in clear.
  std::uint16_t denial(const Caller* caller, std::uint64_t sent_to) const {
    const bool is_free = lists_.empty() && (caller == nullptr || !caller->limits_calls());
    return is_free ? 0 : judge(caller, sent_to);
  }
  // Returns the address of the MCP server that gets routed tool calls to this capability, or 0 if
  // the agent does not offer both.
  std::uint64_t tool_server_of(std::uint64_t function) const;
  // Whether the agent that answers an offer to this capability may take the message.
  bool may_serve(const Caller* member, std::string_view capability) const;

 private:
  struct List {
    std::uint64_t capability = 0;  // 7 bytes, as a piece has them
    CallerList callers;
  };

  bool is_listed(const Caller* caller, std::uint64_t sent_to) const;
  std::uint16_t judge(const Caller* caller, std::uint64_t sent_to) const;

  std::vector<List> lists_;
  const Registry* registry_ = nullptr;
  bool guards_aliases_ = false;
};

}  // namespace sluice::agentlib
