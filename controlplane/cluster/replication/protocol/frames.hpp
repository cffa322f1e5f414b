// Encodes frames, and validates received frames. Each frame is checked on its own, without regard
// to earlier ones. Any thread; no state.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "controlplane/cluster/replication/protocol/claim.hpp"
#include "replication.pb.h"
#include "sluice/base/bytes.hpp"
#include "sluice/base/result.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::replication {

inline constexpr std::uint32_t kProtocol = 5;        // the newest version that this router speaks
inline constexpr std::uint32_t kOldestProtocol = 1;  // it also speaks all versions from this one on
inline constexpr std::uint32_t kOffersProtocol = 2;  // offers exist since this version
inline constexpr std::uint32_t kExpressionsProtocol = 3;  // Wanted and Fitting do
inline constexpr std::uint32_t kRevocationsProtocol = 4;  // revocations do
inline constexpr std::uint32_t kPassesProtocol = 4;       // routers that speak it know passes
inline constexpr std::uint32_t kSettingsProtocol = 5;     // they send Settings
inline constexpr std::size_t kMostFrameBytes = 1u << 20;
// Maximum number of claims that this router puts into a frame.
inline constexpr std::size_t kMostClaims = 4096;
inline constexpr std::size_t kClaimBytes = 23;    // the usual size of a claim in a frame
inline constexpr std::size_t kMostOffers = 2048;  // also expressions in a Wanted or Fitting

// A serialized Frame, shared by all peers that get the same one. Null: none.
using FrameBytes = std::shared_ptr<const std::string>;

inline FrameBytes encoded(const Frame& frame) {
  return std::make_shared<const std::string>(frame.SerializeAsString());
}

inline std::string_view as_text(const Id& id) noexcept {
  return {reinterpret_cast<const char*>(id.bytes.data()), id.bytes.size()};
}
void append(Claims& claims, const Claim& claim);
// Endpoints in Way, Take and Given. The message must have been checked.
template <class Message>
void set_endpoint(Message& message, const Endpoint& endpoint) {
  const auto& bytes = endpoint.address.bytes;
  const std::size_t skipped = endpoint.address.is_v4() ? bytes.size() - 4 : 0;
  message.set_address(bytes.data() + skipped, bytes.size() - skipped);
  message.set_port(endpoint.port);
}
template <class Message>
Endpoint endpoint_of(const Message& message) {
  const std::string& bytes = message.address();
  if (bytes.empty()) return {};
  return {bytes.size() == 4 ? IpAddress::v4(load<Big32>(bytes.data()))
                            : IpAddress::v6(load<std::array<std::uint8_t, 16>>(bytes.data())),
          static_cast<std::uint16_t>(message.port())};
}

// Calls `visit(const Id&)` for each id in `ids`, which must have been checked.
template <class Visit>
void for_each_id(std::string_view ids, Visit&& visit) {
  for (std::size_t i = 0; i < ids.size(); i += sizeof(Id))
    visit(load<Id>(ids.data() + i));
}
inline Claim claim_at(const Claims& claims, int i) noexcept {
  return {.id = load<Id>(claims.ids().data() + static_cast<std::size_t>(i) * sizeof(Id)),
          .since_s = claims.since_s(i),
          .tenant = static_cast<std::uint16_t>(claims.tenant(i)),
          .kind = static_cast<ClaimKind>(claims.kind(i))};
}
// Calls `visit(const Claim&)` for each claim.
template <class Visit>
void for_each_claim(const Claims& claims, Visit&& visit) {
  for (int i = 0; i < claims.since_s_size(); ++i)
    visit(claim_at(claims, i));
}

// These functions fail with kCorrupt if the frame is invalid. For a Hello, kUnsupported means that
// the routers have no protocol version in common. A frame of a kind that only a later release knows
// is valid, and has no body.
Result<Frame> decode(std::string_view bytes);
Status check(const Hello& hello);
Status check(const Changes& changes);
Status check(const Part& part);
Status check(const Take& take);
Status check(const Given& given);
Status check(const Find& find);
Status check(const Found& found);
Status check(const Wanted& wanted);
Status check(const Rosters& rosters);
Status check(const NamePatterns& patterns);
Status check(const Fitting& fitting);

// Returns the router that sent this frame, which must be a Hello.
Result<Id> sender_of(std::string_view bytes);

}  // namespace sluice::replication
