#include "controlplane/routing/tables/member_table.hpp"

#include <string>

namespace sluice::controlplane {

Status MemberTable::check(const MemberSpec& spec) const {
  if (!spec.id.is_nil() && adjacencies_.is_valid(spec.adjacency) && spec.udp_port != 0) return {};
  return fail(ErrorCode::kInvalidArgument,
              "a replica needs an id, a known next hop and a UDP port");
}

Result<std::uint32_t> MemberTable::allocate(const MemberSpec& spec) {
  const auto removed = removed_.find({spec.id, spec.tenant});
  if (removed != removed_.end()) {
    const std::uint32_t member = removed->second;
    removed_.erase(removed);
    return member;
  }
  if (!free_.empty()) {
    const std::uint32_t member = free_.back();
    free_.pop_back();
    return member;
  }
  if (specs_.size() >= kMaxMembers) {
    return fail(ErrorCode::kExhausted,
                "the maximum of " + std::to_string(kMaxMembers) + " replicas is reached");
  }
  flags_.push_back(0);
  return specs_.append();
}

Result<std::uint32_t> MemberTable::add(const MemberSpec& spec) {
  if (auto ok = check(spec); !ok) return std::unexpected(ok.error());
  const auto member = allocate(spec);
  if (!member) return member;
  specs_[*member] = spec;
  mark(*member, kUsed | kUsable);
  adjacencies_.refer(spec.adjacency);
  queue(*member);
  return member;
}

Status MemberTable::set(std::uint32_t member, const MemberSpec& spec) {
  if (specs_[member] == spec) return {};
  if (auto ok = check(spec); !ok) return ok;
  adjacencies_.refer(spec.adjacency);
  adjacencies_.release(specs_[member].adjacency);
  specs_[member] = spec;
  queue(member);
  return {};
}

void MemberTable::set_usable(std::uint32_t member, bool usable) {
  if (has(member, kUsable) == usable) return;
  mark(member, kUsable, usable);
  if (!connection_.is_up() || !has(member, kSent) || has(member, kStateQueued)) return;
  mark(member, kStateQueued);
  states_.push_back(member);
  connection_.notify();
}

void MemberTable::remove(std::uint32_t member) {
  MemberSpec& spec = specs_[member];
  adjacencies_.release(spec.adjacency);
  spec.adjacency = kNoIndex;
  mark(member, kUsed | kUsable, false);
  if (!has(member, kSent)) return free(member);
  removed_.emplace(Key{spec.id, spec.tenant}, member);
  deletions_.push_back(member);
  connection_.notify();
}

void MemberTable::queue(std::uint32_t member) {
  if (!connection_.is_up()) return;
  if (!has(member, kQueued)) changes_.push_back(member);
  mark(member, kQueued);
  connection_.notify();
}

// Frees the handle. A queue may still contain it; the flags show that the entry is obsolete.
void MemberTable::free(std::uint32_t member) {
  specs_[member] = {};
  flags_[member] = 0;
  free_.push_back(member);
}

// ---- for the feed ------------------------------------------------------------------------------

void MemberTable::queue_all() {
  if (!connection_.is_up() || flags_.empty()) return;
  for (std::uint8_t& flags : flags_)
    flags = static_cast<std::uint8_t>((flags & kUsed) != 0 ? flags | kQueued : flags);
  unsent_ = unsent_end_ = specs_.size();
  connection_.notify();
}

void MemberTable::drop_queue() {
  states_.clear();
  changes_.clear();
  deletions_.clear();
  unsent_ = 0;
  for (const auto& [key, member] : removed_)
    free(member);
  removed_.clear();
  for (std::uint8_t& flags : flags_)
    flags &= kUsed | kUsable;
}

bool MemberTable::stage_state(Stage& stage) {
  if (states_.empty()) return false;
  const std::uint32_t member = states_.front();
  states_.pop_front();
  if (!has(member, kStateQueued)) return true;
  mark(member, kStateQueued, false);
  stage.add(link::CommandKind::kMemberState).body.member_state = {
      .member = member, .usable = has(member, kUsable) ? std::uint8_t{1} : std::uint8_t{0}};
  return true;
}

// Returns a handle that has been queued, or kNoIndex.
std::uint32_t MemberTable::next_change() {
  if (!changes_.empty()) {
    const std::uint32_t member = changes_.front();
    changes_.pop_front();
    return member;
  }
  while (unsent_ != 0)
    if (const std::uint32_t member = unsent_end_ - unsent_--; has(member, kQueued)) return member;
  return kNoIndex;
}

bool MemberTable::stage_next(Stage& stage) {
  const std::uint32_t member = next_change();
  if (member == kNoIndex) return false;
  if (!has(member, kQueued)) return true;
  mark(member, kQueued, false);
  if (!has(member, kUsed)) return true;
  mark(member, kSent);
  const MemberSpec& spec = specs_[member];
  stage.add(link::CommandKind::kMemberSet).body.member_set = {
      .id = spec.id,
      .member = member,
      .handle = adjacencies_.sent_as(spec.adjacency),
      .udp_port = spec.udp_port,
      .tenant = spec.tenant,
      .kind = ActionKind::kAdjacency,
      .usable = has(member, kUsable) ? std::uint8_t{1} : std::uint8_t{0}};
  return true;
}

bool MemberTable::stage_deletion(Stage& stage) {
  while (!deletions_.empty()) {
    const std::uint32_t member = deletions_.front();
    deletions_.pop_front();
    const auto removed = removed_.find({specs_[member].id, specs_[member].tenant});
    if (has(member, kUsed) || removed == removed_.end() || removed->second != member) continue;
    removed_.erase(removed);
    free(member);
    stage.add(link::CommandKind::kMemberDelete).body.member.member = member;
    return true;
  }
  return false;
}

}  // namespace sluice::controlplane
