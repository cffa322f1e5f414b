#include "dataplane/io/bond_control.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "sluice/base/clock.hpp"
#include "sluice/link/bond_state.hpp"

namespace sluice::dataplane {
namespace {

// The standard's periods, less the time that may pass until the next call.
constexpr std::uint64_t kFastPeriodNs = 900 * kNsPerMs;
constexpr std::uint64_t kSlowPeriodNs = 29 * kNsPerSecond;
constexpr std::uint64_t kShortTimeoutNs = 3 * kNsPerSecond;
constexpr std::uint64_t kLongTimeoutNs = 90 * kNsPerSecond;
// A partner may wait 2 s for further links before it agrees, and says so within another second.
constexpr std::uint64_t kAgreementNs = 5 * kNsPerSecond;

// The lowest priorities, as in Linux: the switch decides if it cannot use all members.
constexpr std::uint16_t kSystemPriority = 0xffff;
constexpr std::uint16_t kPortPriority = 0xff;
constexpr std::uint16_t kBondKey = 1;

}  // namespace

BondControl::BondControl(const config::Port& port, const MacAddress& system)
    : lacp_(port.bond == config::BondMode::kLacp),
      own_state_(link::kLacpActive | link::kLacpAggregates),
      members_(port.members.size()) {
  if (port.lacp_rate == config::LacpRate::kFast) own_state_ |= link::kLacpFast;
  for (std::uint16_t number = 1; Member & member : members_)
    member.actor = {{kSystemPriority, system, kBondKey, kPortPriority, number++}, own_state_};
}

void BondControl::set_link(std::size_t member, bool up, std::uint64_t now_ns) noexcept {
  Member& changed = members_[member];
  if (std::exchange(changed.link, up) == up) return;
  changed.link_since_ns = now_ns;
  changed.partner.reset();
  changed.overdue.reset();
  changed.news = true;
}

void BondControl::receive(std::size_t member, const Lacpdu& pdu, std::uint64_t now_ns) noexcept {
  constexpr std::uint8_t kMustBeKnown =
      link::kLacpActive | link::kLacpFast | link::kLacpAggregates | link::kLacpInSync;
  Member& to = members_[member];
  if (!lacp_ || !to.link) return;
  const bool is_new = !to.partner || to.partner->port != pdu.actor.port;
  constexpr std::uint8_t kProgress = link::kLacpInSync | link::kLacpCollecting;
  if (is_new || (pdu.actor.state & ~to.partner.value_or(LacpEnd{}).state & kProgress) != 0)
    to.given_up = false;
  to.partner = pdu.actor;
  to.overdue.reset();
  to.heard_ns = now_ns;
  to.known = pdu.partner.port == to.actor.port;
  if (is_new || !to.known || ((pdu.partner.state ^ to.actor.state) & kMustBeKnown) != 0)
    to.news = true;
}

bool BondControl::decide(std::uint64_t now_ns) noexcept {
  if (!lacp_) return choose_active();
  forget_silent(now_ns);
  choose_group(now_ns);
  for (Member& member : members_)
    follow_partner(member, now_ns);
  leave_stalled();
  const bool carries = std::ranges::count(members_, link::BondState::kActive, &Member::state) != 0;
  if (carries) trying_since_ns_ = now_ns;
  const auto before = std::exchange(carrier_, carries ? group_ : std::nullopt);
  return carrier_ && carrier_ != before;
}

// A member that returns does not take over again, because each change loses messages.
bool BondControl::choose_active() noexcept {
  using enum link::BondState;
  for (Member& member : members_)
    if (!member.link || member.state != kActive) member.state = member.link ? kStandby : kDown;
  leave_stalled();
  if (std::ranges::count(members_, kActive, &Member::state) != 0) return false;
  const auto next = std::ranges::find(members_, kStandby, &Member::state);
  if (next == members_.end()) return false;
  next->state = kActive;
  return true;
}

// The last member stays, because some of its queues may still work. With LACP, a stalled member
// keeps accepting frames, because it may be unable to tell its partner to stop.
void BondControl::leave_stalled() noexcept {
  const bool has_other = std::ranges::any_of(
      members_, [](const Member& member) { return is_usable(member.state) && !member.stalled; });
  for (Member& member : members_) {
    if (member.stalled && (has_other || !is_usable(member.state)))
      member.state = link::BondState::kDown;
  }
}

void BondControl::forget_silent(std::uint64_t now_ns) noexcept {
  for (Member& member : members_) {
    const bool soon = member.actor.has(link::kLacpFast) && !member.flooded;
    if (member.partner && now_ns - member.heard_ns >= (soon ? kShortTimeoutNs : kLongTimeoutNs)) {
      member.overdue = std::exchange(member.partner, std::nullopt);
      member.overdue_since_ns = now_ns;
    }
    if (now_ns - member.overdue_since_ns >= kShortTimeoutNs) member.overdue.reset();
  }
}

// Returns a value that is equal for members whose partners form one group; nullopt if the member
// cannot be used.
std::optional<LacpPort> BondControl::group_of(const Member& member) const noexcept {
  if (!member.partner || member.partner->port.system == member.actor.port.system)
    return std::nullopt;
  LacpPort group = member.partner->port;
  if (member.partner->has(link::kLacpAggregates)) group.priority = group.number = 0;
  return group;
}

// When all partners have had their turn, the others get another one.
void BondControl::give_up_group() noexcept {
  const auto is_untried = [&](const Member& member) {
    return group_of(member) && group_of(member) != group_ && !member.given_up;
  };
  const bool begins_anew = std::ranges::none_of(members_, is_untried);
  for (Member& member : members_)
    member.given_up = group_of(member) == group_ || (member.given_up && !begins_anew);
}

// Chooses the partner that agrees on most members; if none agrees, the one with most members, until
// it is given up. The present one stays unless another is better.
void BondControl::choose_group(std::uint64_t now_ns) noexcept {
  if (now_ns - trying_since_ns_ >= kAgreementNs && !carrier_) {
    give_up_group();
    trying_since_ns_ = now_ns;
  }
  const auto rank_of = [&](const std::optional<LacpPort>& group) {
    int agreeing = 0, untried = 0;
    bool exists = false;
    for (const Member& member : members_) {
      if (!group || group_of(member) != group) continue;
      exists = true;
      if (member.given_up && member.state != link::BondState::kActive) continue;
      ++untried;
      if (member.known && member.partner.value_or(LacpEnd{}).has(link::kLacpInSync)) ++agreeing;
    }
    return std::tuple(agreeing, agreeing == 0 ? untried : 0, exists);
  };
  for (const Member& member : members_) {
    const auto group = group_of(member);
    if (rank_of(group) <= rank_of(group_)) continue;
    group_ = group;
    trying_since_ns_ = now_ns;
  }
}

// Each end accepts frames once both are in sync, and sends only when the other accepts.
void BondControl::follow_partner(Member& member, std::uint64_t now_ns) noexcept {
  using enum link::BondState;
  std::uint8_t bits = own_state_;
  if (!member.partner) {
    const bool waits = now_ns - member.link_since_ns < kShortTimeoutNs;
    if (!member.overdue) bits |= link::kLacpDefaulted;
    if (member.overdue || waits) bits |= link::kLacpExpired;
    member.state = !member.link ? kDown : waits ? kNegotiating : kNoPartner;
  } else if (const auto group = group_of(member); !group || group != group_) {
    member.state = group ? kOtherPartner : kLooped;
  } else {
    const bool collects = member.known && member.partner->has(link::kLacpInSync);
    const bool distributes = collects && member.partner->has(link::kLacpCollecting);
    bits |= link::kLacpInSync;
    if (collects) bits |= link::kLacpCollecting;
    if (distributes) bits |= link::kLacpDistributing;
    member.state = distributes ? kActive : kNegotiating;
  }
  if (std::exchange(member.actor.state, bits) != bits) member.news = true;
}

bool BondControl::collects(std::size_t member) const noexcept {
  return state(member) == link::BondState::kActive ||
         members_[member].actor.has(link::kLacpCollecting);
}

std::optional<Lacpdu> BondControl::due(std::size_t member, std::uint64_t now_ns) const noexcept {
  const Member& from = members_[member];
  const auto is_within = [&](const std::optional<std::uint64_t>& then_ns, std::uint64_t ns) {
    return then_ns && now_ns - *then_ns < ns;
  };
  if (!lacp_ || !from.link) return std::nullopt;
  if (is_within(from.sent_ns.back(), kNsPerSecond)) return std::nullopt;  // at most three a second
  const bool fast = !from.partner || from.partner->has(link::kLacpFast);
  if (!from.news && is_within(from.sent_ns.front(), fast ? kFastPeriodNs : kSlowPeriodNs))
    return std::nullopt;
  if (!from.overdue) return Lacpdu{from.actor, from.partner.value_or(LacpEnd{})};
  const auto assumed = (from.overdue->state | link::kLacpFast) & ~link::kLacpInSync;
  return Lacpdu{from.actor, {from.overdue->port, static_cast<std::uint8_t>(assumed)}};
}

void BondControl::sent(std::size_t member, std::uint64_t now_ns) noexcept {
  Member& from = members_[member];
  from.sent_ns = {now_ns, from.sent_ns[0], from.sent_ns[1]};
  from.news = false;
}

}  // namespace sluice::dataplane
