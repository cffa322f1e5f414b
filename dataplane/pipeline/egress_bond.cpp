// The part of Egress that spreads frames over the members of a bond. It calls the members' drivers
// itself, because the bonding driver does not say which member has refused a frame.

#include <array>
#include <bit>
#include <utility>

#include "dataplane/pipeline/egress.hpp"
#include "sluice/cpu/cycles.hpp"

namespace sluice::dataplane {

unsigned Egress::member_for(unsigned port, const rte_mbuf& frame) const noexcept {
  const auto* bytes = rte_pktmbuf_mtod(&frame, const std::uint8_t*);
  return backlog_[port]->member_of[member_bucket(bytes, frame.data_len)];
}

// Call this before each use of the members, which may be closed once the worker has been quiescent.
void Egress::follow_bond(unsigned port) noexcept {
  TransmitPaths& paths = *ways_[port].paths;
  TransmitBacklog& backlog = *backlog_[port];
  const bool has_posts = paths.claim_posts();
  if (const MemberSet members = paths.members(); members != backlog.members) [[unlikely]]
    change_members(port, members);
  if (has_posts || backlog.controls != 0) [[unlikely]]
    send_controls(port, has_posts);
}

void Egress::send_controls(unsigned port, bool has_posts) noexcept {
  TransmitBacklog& backlog = *backlog_[port];
  backlog.controls = 0;
  for (unsigned member = 0; member < backlog.outlets().size(); ++member) {
    Outlet& outlet = backlog.outlets()[member];
    if (rte_mbuf* newer = has_posts ? ways_[port].paths->take(member) : nullptr)
      rte_pktmbuf_free(std::exchange(outlet.control, newer));
    if (!backlog.members.has(member)) rte_pktmbuf_free(std::exchange(outlet.control, nullptr));
    if (outlet.control == nullptr) continue;
    const bool sent = give_to_member(port, member, &outlet.control, 1) != 0;
    note_offer(port, member, sent);
    if (sent) outlet.control = nullptr;
    backlog.controls |= unsigned{!sent} << member;
  }
}

// The frames that wait move with their flows, so newer frames cannot overtake them. Frames in the
// ring of a congested member cannot move, so a member that joins waits until they have left.
void Egress::change_members(unsigned port, MemberSet members) noexcept {
  constexpr std::uint64_t kUsPerSecond = 1'000'000;
  TransmitBacklog& backlog = *backlog_[port];
  const auto outlets = backlog.outlets();
  const auto count = static_cast<unsigned>(outlets.size());
  const MemberSet before = std::exchange(backlog.members, members);
  backlog.member_of = assign_buckets(members, count);
  backlog.active = 0;
  bool is_congested = false;
  for (unsigned member = 0; member < count; ++member) {
    if (!members.is_active(member)) continue;
    ++backlog.active;
    is_congested = is_congested || (before.is_active(member) && !outlets[member].queue.empty());
  }
  const std::uint64_t settle_tsc = ways_[port].paths->settle_us() * tsc_hz_ / kUsPerSecond;
  for (unsigned member = 0; member < count; ++member) {
    Outlet& outlet = outlets[member];
    if (members.is_active(member) && !before.is_active(member))
      outlet.held_until_tsc = is_congested ? cpu::cycles() + settle_tsc : 0;
    std::array<rte_mbuf*, ClassQueue::kLimit> frames;
    const std::uint32_t n = outlet.queue.size();
    for (std::uint32_t i = 0; i < n; ++i)
      frames[i] = outlet.queue.take();
    for (std::uint32_t i = 0; i < n; ++i)
      enqueue(port, frames[i]);
    if (!members.has(member) || (outlet.queue.empty() && outlet.control == nullptr))
      outlet.forget_stall();
  }
}

// Returns whether the member may be given messages now.
bool Egress::is_open(unsigned port, unsigned member) noexcept {
  TransmitBacklog& backlog = *backlog_[port];
  Outlet& outlet = backlog.outlets()[member];
  if (outlet.held_until_tsc != 0 && cpu::cycles() >= outlet.held_until_tsc)
    outlet.held_until_tsc = 0;
  return backlog.members.is_active(member) && outlet.control == nullptr &&
         outlet.held_until_tsc == 0;
}

unsigned Egress::give_to_member(unsigned port, unsigned member, rte_mbuf** frames,
                                unsigned n) noexcept {
  const unsigned sent = give(backlog_[port]->members.dpdk_port(member), port, frames, n);
  link::add(progress(port, member)->accepted, sent);
  return sent;
}

// Returns how many frames were accepted. Their tags are then the first of `tags`, and the other
// frames and their tags follow in their old order.
unsigned Egress::offer_to_bond(unsigned port, rte_mbuf** frames, std::uint32_t* tags,
                               unsigned n) noexcept {
  follow_bond(port);
  TransmitBacklog& backlog = *backlog_[port];
  const auto offer = [&](unsigned member, rte_mbuf** some, unsigned count) {
    const bool is_clear = backlog.outlets()[member].queue.empty() && is_open(port, member);
    return is_clear ? give_to_member(port, member, some, count) : 0;
  };
  if (backlog.active <= 1) return offer(backlog.member_of[0], frames, n);

  std::array<std::array<rte_mbuf*, std::bit_ceil(kBuffer)>, kMaxTransmitters> sorted;
  std::array<unsigned, kMaxTransmitters> counts{};
  std::array<unsigned, kBuffer> member_of;
  for (unsigned i = 0; i < n; ++i) {
    const unsigned member = member_of[i] = member_for(port, *frames[i]);
    sorted[member][counts[member]++] = frames[i];
  }
  unsigned sent = 0;
  for (unsigned member = 0; member < backlog.outlets().size(); ++member) {
    if (counts[member] == 0) continue;
    const unsigned taken = offer(member, sorted[member].data(), counts[member]);
    counts[member] -= taken;
    sent += taken;
  }
  // Each member has refused its last frames.
  for (unsigned i = n, end = n; end > sent;) {
    if (counts[member_of[--i]] == 0) continue;
    --counts[member_of[i]];
    frames[--end] = frames[i];
    std::swap(tags[i], tags[end]);
  }
  return sent;
}

}  // namespace sluice::dataplane
