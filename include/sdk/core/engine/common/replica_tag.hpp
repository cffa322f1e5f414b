// A client that moves between gateways has several agents, but a router excludes only the sending
// one from a capability. These functions let the others recognise the client's own messages. Tags
// are not authenticated, because a false one only keeps the sender's message from a replica. Any
// thread.
#pragma once

#include <array>
#include <cstdint>

#include "sdk/core/engine/common/datagram.hpp"
#include "sdk/core/engine/common/options.hpp"
#include "sluice/wire/frame_views.hpp"
#include "sluice/wire/options.hpp"

namespace sluice::agentlib {

// A post has no frame, so a stand-in states its tag in this option.
struct ReplicaTagOption {
  OptionKind kind = OptionKind::kReplicaTag;
  std::uint8_t units = 1;
  Big16 zero{};
  Big32 tag{};
  std::array<std::uint8_t, 8> padding{};
};
static_assert(sizeof(ReplicaTagOption) == kHeaderUnitBytes && alignof(ReplicaTagOption) == 1);

inline std::uint32_t tag_of(const Id& id) noexcept {
  return load<Big32>(id.bytes.data()).get();
}

// Returns the tag that an agent and its stand-ins have in common.
inline std::uint32_t own_tag(const EngineOptions& options) noexcept {
  return options.replica_tag != 0 ? options.replica_tag : tag_of(options.self);
}

// Returns the room that a post of this agent needs for its tag.
inline std::size_t post_tag_bytes(const EngineOptions& options, bool is_to_capability) noexcept {
  return is_to_capability && options.replica_tag != 0 ? sizeof(ReplicaTagOption) : 0;
}

// One of the two must be a stand-in, so that other agents with similar ids are not affected.
inline bool is_own_tag(const EngineOptions& options, const Id& source, std::uint32_t tag) noexcept {
  return tag == own_tag(options) && (options.replica_tag != 0 || tag != tag_of(source));
}

// Returns whether another agent of the same client has sent this frame to a capability.
inline bool is_own_message(const EngineOptions& options, const Envelope& envelope,
                           MessageView frame) noexcept {
  return !names_receiver(envelope) && is_own_tag(options, envelope.source, frame.replica_tag());
}

// Like is_own_message(), for a datagram without a frame.
inline bool is_own_post(const EngineOptions& options, const Received& in) noexcept {
  if (names_receiver(in.envelope)) return false;
  const Bytes option = find_option(in.header, OptionKind::kReplicaTag);
  const Id& source = in.envelope.source;
  return is_own_tag(
      options, source,
      option.empty() ? tag_of(source) : load<ReplicaTagOption>(option.data()).tag.get());
}

}  // namespace sluice::agentlib
