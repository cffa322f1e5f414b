// Support for serf, the most common member of such clusters besides routers: encodes and decodes
// what serf stores in the fields that memberlist leaves to applications: tags (in Meta) and a
// Lamport clock. We write Meta in the same format, so that `serf members` shows our tags, and
// announce a leave in the way that serf understands. Any thread; no state.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/cluster/membership/codec/messages.hpp"
#include "sluice/base/result.hpp"

namespace sluice::membership {

using Tags = std::vector<std::pair<std::string, std::string>>;

// Encodes the tags as Meta. kExhausted: the result exceeds kMaxMetaBytes.
Result<Bytes> encode_tags(const Tags& tags);
// Returns no tags if `meta` is not in serf's format. The returned texts are valid UTF-8 without
// control characters.
Tags decode_tags(ByteView meta);
std::string_view find_tag(const Tags& tags, std::string_view key) noexcept;

// Whether this Meta belongs to a Sluice router, which understands our user messages: it has the tag
// "sluice".
inline constexpr std::string_view kSluiceTag = "sluice";
bool is_router(ByteView meta);

// Returns the user message that informs serf agents that a member is leaving, not failing. serf
// accepts it only if its time is later than the time of the last intent for this member.
Bytes leave_intent(std::uint64_t lamport_time, std::string_view name);
// A message of serf that a member joins or leaves. `name` points into the message.
struct Intent {
  std::uint64_t time = 0;
  std::string_view name;
};
constexpr bool is_intent(std::uint8_t type) noexcept {
  return type <= 1;
}
std::optional<Intent> read_intent(ByteView user_message);
// Reads a leave intent; nullopt for any other message. A serf agent sends a leave intent for
// itself, or for a failed member that an operator forces to leave.
std::optional<Intent> read_leave_intent(ByteView user_message);
// Reads the Lamport time of one of serf's intents, events or queries; nullopt if it has none or an
// implausible one.
std::optional<std::uint64_t> message_time(ByteView user_message);
// Returns the latest time that a serf agent has used: the user state of its push/pull has the next
// one. nullopt if the state is not serf's or the value is implausible.
std::optional<std::uint64_t> lamport_time_of(ByteView user_state);

}  // namespace sluice::membership
