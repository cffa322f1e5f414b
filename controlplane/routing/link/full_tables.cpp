#include "controlplane/routing/link/full_tables.hpp"

#include <algorithm>

#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

namespace {

// Minimum time between two attempts.
constexpr std::uint64_t kResendNs = 5 * kNsPerSecond;

bool has_shrunk(std::uint64_t& most, const std::uint64_t& entries) {
  const std::uint64_t now = link::read(entries);
  most = std::max(most, now);
  return now < most;
}

// An older dataplane reports no capacity for a table that it lacks.
bool has_room(const std::uint64_t& entries, const std::uint64_t& capacity) {
  return link::read(capacity) == 0 || link::read(entries) < link::read(capacity) / 16 * 15;
}

}  // namespace

bool FullTables::resend_due(const link::TableInfo& tables, std::uint64_t now_ns,
                            const link::MemberInfo& members) {
  if (!most_) return false;
  // No call is skipped, because each maximum must be recorded.
  const bool shrunk = std::ranges::max(
      {has_shrunk(most_->routes, tables.routes), has_shrunk(most_->adjacencies, tables.adjacencies),
       has_shrunk(most_->groups, tables.groups), has_shrunk(most_->members, members.members),
       has_shrunk(most_->slot_bytes, members.slot_bytes),
       has_shrunk(most_->grace_pending, tables.grace_pending)});
  const bool room = has_room(tables.routes, tables.routes_capacity) &&
                    has_room(tables.adjacencies, tables.adjacencies_capacity) &&
                    has_room(tables.groups, tables.groups_capacity) &&
                    has_room(members.members, members.members_capacity) &&
                    has_room(members.slot_bytes, members.slot_bytes_capacity);
  if ((!shrunk && !room) || now_ns - resent_ns_ < kResendNs) return false;
  most_.reset();
  resent_ns_ = now_ns;
  return true;
}

}  // namespace sluice::controlplane
