// What the two processes tell each other about short heartbeats (sluice/wire/heartbeat.hpp): the
// settings for the workers, and the batches of heartbeats for the control plane. Plain values of
// fixed layout; any thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "sluice/base/ids.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::link {

// A bit of Region::features: the dataplane takes Settings::heartbeats. It uses all else in this
// file only after a control plane has sent them.
inline constexpr std::uint32_t kShortHeartbeats = 2048;

struct HeartbeatSettings {
  std::uint32_t per_second;   // passed to the control plane; 0: it takes none
  std::uint32_t old_until_s;  // since the Unix epoch: tickets of another generation end then
  std::uint16_t generation;
  std::uint8_t leaving;  // 1: the router will leave the cluster soon
  std::uint8_t reports;  // 1: the control plane takes them; requires kCallReports

  friend bool operator==(const HeartbeatSettings&, const HeartbeatSettings&) = default;
};
static_assert(sizeof(HeartbeatSettings) == 12);

// Bits of SlotHeader::detail for a request of an agent.
inline constexpr std::uint32_t kFairlyMetered = 1;  // its sender has had no more than its share
inline constexpr std::uint32_t kGuardedPort = 2;    // its port has source guard

enum class BeatKind : std::uint8_t {
  kFirst = 0,    // a heartbeat with a valid ticket, which has passed source guard
  kStandby = 1,  // one with the valid ticket of a standby registration
  // The router has dropped a heartbeat or a request of this agent, and perhaps of others of the
  // same tenant and beat_class(). Only `agent` and `tenant` are set.
  kDropped = 2,
  kLost = 3,  // heartbeats of any agents were lost; no other field is set
};

struct Beat {
  Id agent;
  IpAddress remote;  // with the next five fields: the way back to the agent
  IpAddress local;
  MacAddress mac;
  std::uint16_t udp_port;
  std::uint16_t vlan;
  std::uint8_t port;
  BeatKind kind;
  std::uint16_t tenant;
  std::uint16_t selectors;  // selectors_digest()
};
static_assert(sizeof(Beat) == 64);
inline constexpr std::uint32_t kBeatsPerSlot = 31;  // at most, in a slot of kind kBeats

inline Beat dropped_beat(const Id& agent, std::uint16_t tenant) noexcept {
  Beat beat{};
  beat.agent = agent;
  beat.kind = BeatKind::kDropped;
  beat.tenant = tenant;
  return beat;
}

inline constexpr std::uint32_t kBeatClasses = 4096;
inline std::uint32_t beat_class(const Id& agent) noexcept {
  const auto both = [&](std::size_t i) -> std::uint32_t {
    return agent.bytes[i] ^ agent.bytes[15 - i];
  };
  return (both(0) | both(1) << 8) % kBeatClasses;
}

}  // namespace sluice::link
