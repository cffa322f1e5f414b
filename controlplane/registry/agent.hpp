// An agent of the registry (64 bytes), and the data needed to add one. Plain values; the registry
// owns the texts that an agent points to.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "controlplane/registry/capabilities.hpp"
#include "controlplane/registry/name_arena.hpp"
#include "sluice/agent/capability_list.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/base/result.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::controlplane {

// An agent that has reached the limit can still be marked as draining.
inline constexpr std::size_t kMaxCapabilitiesPerAgent = agent::kMaxCapabilities + 1;

// How the registry learned of an agent.
enum class AgentKind : std::uint8_t {
  kNone = 0,
  kStatic = 1,      // configuration, agents file or API
  kRegistered = 2,  // registered itself by message, with a lease
  kPeer = 3,        // reached through another router
};
constexpr std::string_view to_string(AgentKind kind) noexcept {
  constexpr std::string_view kNames[] = {"none", "static", "registered", "peer"};
  return kNames[static_cast<std::size_t>(kind)];
}

struct Time {
  std::uint64_t monotonic_ns = 0;
  std::uint64_t realtime_ns = 0;
};

struct Agent {
  Id id;
  Endpoint endpoint;  // unspecified for an agent behind a peer
  std::uint16_t tenant = 0;
  std::uint32_t capabilities = Capabilities::kNoSet;
  const char* name = nullptr;      // in the table's NameArena; null: only the id is known
  std::uint32_t lease = kNoIndex;  // in Leases; only registered agents have one
  std::uint32_t peer = kNoIndex;   // number of the peer through which the agent is reached
  AgentKind kind : 6 = AgentKind::kNone;
  // Registered here only in case its first router, which is another one, fails.
  bool standby : 1 = false;
  bool waits : 1 = false;       // a standby whose first router is up: no route or group leads to it
  std::uint8_t generation = 0;  // latest configuration that contains this agent; 0: not configured
  std::uint16_t contact = 0;    // number in Contacts of the router's address that it registered at
  std::uint32_t added_s = 0;    // since the Unix epoch

  bool is_used() const noexcept { return kind != AgentKind::kNone; }
  bool is_configured() const noexcept { return generation != 0; }
  std::string_view name_view() const noexcept { return NameArena::view(name); }
};
static_assert(sizeof(Agent) == 64);

struct AgentSpec {
  Id id;
  std::string_view name;  // empty, or the name from which the id is derived
  std::uint16_t tenant = 0;
  AgentKind kind = AgentKind::kStatic;
  Endpoint endpoint;
  std::span<const std::string> capabilities;
  std::uint32_t peer = kNoIndex;
  std::uint8_t generation = 0;
  std::uint16_t contact = 0;  // in Contacts
  bool standby = false;
  bool is_stored = false;  // The agent has left, but the store still has its registration.
};

// Returns an error if the id is all zero, the name does not match the id, or the capabilities are
// invalid.
Status check_spec(const Id& id, std::string_view name, std::span<const std::string> capabilities);

}  // namespace sluice::controlplane
