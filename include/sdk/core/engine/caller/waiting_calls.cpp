#include "sdk/core/engine/caller/waiting_calls.hpp"

#include <algorithm>
#include <utility>

namespace sluice::agentlib {

// A replica that has a ticket for the call invites it anyway.
bool WaitingCalls::Line::may_target(const Call& call, const Id& replica,
                                    std::uint64_t now_ns) const {
  const ReplicaSelection& selection = *call.as<ReplicaSelection>();
  return (call.options.conversation == 0 || now_ns < ignores_keys_until_ns) &&
         !selection.awaits_target(now_ns) && !selection.has_met(replica) && call.admits(replica);
}

bool WaitingCalls::Line::is_eligible(const Id& replica, std::uint64_t now_ns) const {
  const auto member = members.find(replica);
  return member != members.end() && now_ns < member->second;
}

void WaitingCalls::add(Call& call, std::uint64_t now_ns) {
  if (lines_.size() >= max_lines_) {
    std::erase_if(lines_, [](const auto& line) { return line.second.calls.empty(); });
    max_lines_ = kMaxIdleLines + (2 * lines_.size());
  }
  Line& line = lines_[call.options.to.id];
  // With a sticky policy, a key cannot change its replica this often within a second.
  const ReplicaSelection& selection = *call.as<ReplicaSelection>();
  if (call.options.conversation != 0 && !selection.was_targeted() &&
      selection.occupied().size() >= 4 && now_ns < call.attempts.first_ns + kNsPerSecond)
    line.ignores_keys_until_ns = now_ns + kMemberNs;
  line.calls.try_emplace(position_of(call), &call);
}

void WaitingCalls::remove(const Call& call) {
  if (const auto line = lines_.find(call.options.to.id); line != lines_.end())
    line->second.calls.erase(position_of(call));
}

bool WaitingCalls::has_calls_like(const Call& call) const {
  const auto line = lines_.find(call.options.to.id);
  return line != lines_.end() && !line->second.calls.empty();
}

bool WaitingCalls::note_member(const Call& call, const Id& replica, std::uint64_t now_ns) {
  constexpr std::uint32_t kMaxNewMembers = 128;  // This limits the search in a large busy fleet.
  const auto known = lines_.find(call.options.to.id);
  if (known == lines_.end()) return false;
  Line& line = known->second;
  if (now_ns >= line.period_end_ns) {
    line.period_end_ns = now_ns + kMemberNs;
    line.new_members = 0;
    std::erase_if(line.members, [now_ns](const auto& member) { return now_ns >= member.second; });
  }
  const std::uint64_t until_ns = std::exchange(line.members[replica], now_ns + kMemberNs);
  return line.members.size() > 1 && until_ns < now_ns + (kMemberNs / 2) &&
         ++line.new_members <= kMaxNewMembers;
}

Call* WaitingCalls::match(const Call& finished, const Id& replica, std::uint64_t now_ns) {
  constexpr std::size_t kMaxExamined = 16;
  constexpr std::size_t kMaxFree = 64;
  const auto known = lines_.find(finished.options.to.id);
  if (known == lines_.end() || !known->second.is_eligible(replica, now_ns)) return nullptr;
  Line& line = known->second;
  std::size_t examined = 0;
  for (const auto& [position, call] : line.calls) {
    if (line.may_target(*call, replica, now_ns)) return call;
    if (++examined == kMaxExamined) break;
  }
  std::erase(line.free, replica);
  if (line.free.size() == kMaxFree) line.free.erase(line.free.begin());
  line.free.push_back(replica);
  return nullptr;
}

std::optional<Id> WaitingCalls::pop_free(const Call& call, std::uint64_t now_ns) {
  Line& line = lines_[call.options.to.id];
  for (auto at = line.free.end(); at != line.free.begin();) {
    const Id replica = *--at;
    if (!line.may_target(call, replica, now_ns)) continue;
    at = line.free.erase(at);
    if (line.is_eligible(replica, now_ns)) return replica;
  }
  return std::nullopt;
}

}  // namespace sluice::agentlib
