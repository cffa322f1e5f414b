#include "sdk/core/engine/server/admission.hpp"

#include <algorithm>
#include <utility>

#include "sdk/core/engine/server/request_policy.hpp"

namespace sluice::agentlib {
namespace {

constexpr std::uint64_t kWatchNs = 250 * kNsPerMs;
constexpr std::size_t kMaxTickets = 65'536;
constexpr std::size_t kMaxInvitations = 256;

}  // namespace

void Admission::limit(std::uint64_t capability, std::uint32_t count, std::uint64_t now_ns) {
  const std::uint64_t key = capability >> 8;
  auto slots = std::ranges::find(slots_, key, &HandlerSlots::capability);
  if (slots == slots_.end()) slots = slots_.emplace(slots);
  slots->capability = key;
  slots->count = count == 0 ? UINT32_MAX : count;
  fill(*slots, now_ns);
  wake();
}

std::uint32_t Admission::slots_of(std::uint64_t sent_to) const noexcept {
  std::uint32_t others = 0;
  for (std::uint32_t index = 1; index < slots_.size(); ++index) {
    if (slots_[index].capability == sent_to >> 8) return index;
    if (slots_[index].capability == HandlerSlots::kOthers) others = index;
  }
  return others;
}

// ---- Offers.

Wait Admission::wait(std::uint64_t sent_to, std::uint64_t now_ns) noexcept {
  if (is_blocked_) return Wait::kLong;
  return std::max(backlog_.wait(now_ns), slots_[slots_of(sent_to)].wait(now_ns));
}

// A program that has set no limit has a free thread only as long as it fetches its messages.
bool Admission::has_free_slot(const HandlerSlots& slots) const noexcept {
  if (&slots == slots_.data()) return backlog_.empty() && slots.invited == 0;
  return slots.taken + slots.waiting.size() + slots.invited < slots.count;
}

Admission::Verdict Admission::judge(const Candidate& offer, std::uint64_t now_ns) {
  constexpr std::uint64_t kTicketNs = 10 * kNsPerSecond;  // its sender asks other members, too
  if (offer.is_routed) rotation_.note_routed(offer.ticket.capability, now_ns);
  if (const auto open = find(offer.ticket.from, offer.ticket.transfer);
      open != invitations_.end()) {
    open->is_sent = false;
    is_due_ = true;
    return Verdict::kInvited;
  }
  HandlerSlots& slots = slots_[slots_of(offer.sent_to)];
  if (slots.line.empty() && wait(offer.sent_to, now_ns) == Wait::kNone &&
      (!offer.ticket.needs_free_slot || has_free_slot(slots)) &&
      (offer.is_routed || rotation_.state(offer.ticket.capability, now_ns) == Rotation::State::kIn))
    return Verdict::kTake;
  if (offer.sender != SenderKind::kTakesTurns) return judge_older(offer, slots, now_ns);
  if (offer.is_request) add_ticket(slots, offer.ticket, kTicketNs, now_ns);
  return Verdict::kRefuse;
}

// An older sender leaves its tickets behind, and each would keep a slot empty for a moment. So its
// messages wait here if that is short, once they have found no idle member.
Admission::Verdict Admission::judge_older(const Candidate& offer, HandlerSlots& slots,
                                          std::uint64_t now_ns) {
  constexpr std::uint64_t kCameBackNs = 50 * kNsPerMs;
  constexpr std::uint64_t kLastChanceNs = 5 * kNsPerSecond;
  const std::uint64_t age_ns = now_ns - offer.ticket.turn.since_ns;
  const bool is_soon =
      offer.is_request ? wait(offer.sent_to, now_ns) != Wait::kLong : !is_stalled();
  if (age_ns >= (is_soon            ? kCameBackNs
                 : offer.is_request ? kNever
                                    : 10 * kCameBackNs) ||
      (age_ns >= kLastChanceNs && offer.sender == SenderKind::kGivesUp)) {
    remove_tickets(offer.ticket.from, offer.ticket.transfer, offer.ticket.transfer);
    return Verdict::kMayWait;
  }
  // It would take the invitation of a whole message for its acceptance.
  if (!is_soon && offer.is_request && !offer.is_whole && slots.waiting.empty() && ready_.empty())
    add_ticket(slots, offer.ticket, 2 * kNsPerSecond, now_ns);
  return Verdict::kRefuse;
}

void Admission::add_ticket(HandlerSlots& slots, OfferTicket ticket, std::uint64_t for_ns,
                           std::uint64_t now_ns) {
  if (ticket_count_ >= kMaxTickets) return;  // its sender asks again
  ticket.until_ns = now_ns + for_ns;
  slots.line.add(ticket);
  count_tickets();
  is_due_ = true;
  watch(now_ns);
}

void Admission::remove_tickets(const Id& from, std::uint64_t first, std::uint64_t last) {
  for (HandlerSlots& slots : slots_)
    slots.line.remove(from, first, last);
  count_tickets();
}

void Admission::count_tickets() noexcept {
  ticket_count_ = 0;
  for (const HandlerSlots& slots : slots_)
    ticket_count_ += slots.line.size();
}

void Admission::withdraw(const Id& from, std::uint64_t transfer) {
  if (ticket_count_ != 0) remove_tickets(from, transfer, transfer);
  if (const auto open = find(from, transfer); open != invitations_.end()) drop(open);
}

void Admission::close() {
  for (HandlerSlots& slots : slots_)
    slots.line = {};
  ticket_count_ = 0;
  while (!invitations_.empty())
    drop(invitations_.end() - 1);
}

// ---- Invitations.

std::optional<OfferTicket> Admission::pop_invitation(std::uint64_t now_ns) {
  constexpr std::uint64_t kLeastNs = 100 * kNsPerMs;
  auto next = std::ranges::find(invitations_, false, &Invitation::is_sent);
  if (next == invitations_.end()) {
    fill_and_invite(now_ns);
    next = std::ranges::find(invitations_, false, &Invitation::is_sent);
  }
  is_due_ = next != invitations_.end();
  if (!is_due_) return std::nullopt;
  if (rotation_.state(next->ticket.capability, now_ns) == Rotation::State::kUnknown) {
    rotation_.request_answer();
    is_due_ = false;
    return std::nullopt;
  }
  next->is_sent = true;
  if (next->ticket.until_ns != 0) return next->ticket;  // a repetition gains no time
  // A sender whose host stands still for a moment should not lose a turn for which it has waited
  // long.
  const std::uint64_t waited_ns = now_ns - std::min(now_ns, next->ticket.turn.since_ns);
  next->ticket.until_ns =
      now_ns + std::clamp(waited_ns / 4, kLeastNs, kNsPerSecond) + 2 * next->ticket.answer_ns;
  watch_ns_ = std::min({watch_ns_, next->ticket.until_ns, now_ns + kWatchNs});
  return next->ticket;
}

void Admission::fill_and_invite(std::uint64_t now_ns) {
  for (HandlerSlots& slots : slots_)
    fill(slots, now_ns);
  while (ticket_count_ != 0 && invite_next(now_ns)) {
  }
}

bool Admission::invite_next(std::uint64_t now_ns) {
  if (is_blocked_ || invitations_.size() >= kMaxInvitations ||
      !backlog_.takes_more(invitations_.size(), now_ns)) {
    return false;
  }
  Turns::First best;
  HandlerSlots* chosen = nullptr;
  for (HandlerSlots& slots : slots_) {
    if (slots.line.empty()) continue;
    const Rank turn = slots.line.first(slots.turns).turn;
    const OfferTicket& ticket = slots.line.at(turn);
    if (ticket.needs_free_slot ? !has_free_slot(slots)
                               : slots.wait(now_ns, ticket.answer_ns) != Wait::kNone)
      continue;
    if (between_handlers_.compare(best, {turn, turn.since_ns})) chosen = &slots;
  }
  if (chosen == nullptr) return false;
  between_handlers_.take(best);
  chosen->turns.take(chosen->line.first(chosen->turns));
  invite(*chosen, best.turn,
         chosen->line.at(best.turn).needs_free_slot ? Invitation::Holds::kPlace
                                                    : Invitation::Holds::kNothing);
  return true;
}

void Admission::invite(HandlerSlots& slots, const Rank& turn, Invitation::Holds holds) {
  OfferTicket ticket = slots.line.at(turn);
  ticket.until_ns = 0;  // until it is sent
  invitations_.push_back({ticket, static_cast<std::uint32_t>(&slots - slots_.data()), holds});
  slots.line.remove(ticket.from, ticket.transfer, ticket.transfer);
  --ticket_count_;
  ++slots.invited;
  if (holds == Invitation::Holds::kPlace) ++slots.held;
  if (holds == Invitation::Holds::kProgram) ++holds_;
  is_due_ = true;
}

// Invites a request from the line if its turn comes before `first` of a queue. Without this,
// messages that need no ticket could keep all requests out.
bool Admission::invite_ahead(HandlerSlots& slots, Turns& turns, Turns::First first,
                             Invitation::Holds holds) {
  if (slots.line.empty() || is_stalled() || invitations_.size() >= kMaxInvitations ||
      !turns.compare(first, slots.line.first(turns))) {
    return false;
  }
  turns.take(first);
  invite(slots, first.turn, holds);
  return true;
}

Admission::Invitations::iterator Admission::find(const Id& from, std::uint64_t transfer) noexcept {
  return std::ranges::find_if(invitations_, [&](const Invitation& one) {
    return one.ticket.transfer == transfer && one.ticket.from == from;
  });
}

Admission::Invitations::iterator Admission::drop(Invitations::iterator invitation) {
  HandlerSlots& slots = slots_[invitation->slots];
  --slots.invited;
  if (invitation->holds == Invitation::Holds::kPlace) --slots.held;
  if (invitation->holds == Invitation::Holds::kProgram) --holds_;
  is_due_ = true;
  return invitations_.erase(invitation);
}

// A message gets a new number when it is sent, so any of its sender's invitations will do.
bool Admission::redeem(const Id& from, std::uint64_t sent_to, std::uint64_t transfer,
                       std::uint64_t now_ns) {
  if (invitations_.empty()) return false;
  const std::uint32_t slots = slots_of(sent_to);
  const auto open = std::ranges::find_if(invitations_, [&](const Invitation& one) {
    return one.ticket.until_ns != 0 && !one.is_arriving && one.slots == slots &&
           one.ticket.from == from;
  });
  if (open == invitations_.end()) return false;
  open->is_arriving = open->is_sent = true;
  open->ticket.transfer = transfer;
  open->ticket.until_ns = now_ns + Pace::kLongNs;
  return true;
}

void Admission::prolong(const Id& from, std::uint64_t transfer, std::uint64_t now_ns) noexcept {
  if (const auto open = find(from, transfer); open != invitations_.end())
    open->ticket.until_ns = now_ns + Pace::kLongNs;
}

void Admission::end_invitation(Message& message, std::uint64_t transfer) {
  const auto open = find(message.sender(), transfer);
  if (open == invitations_.end()) return;
  if (!policy_of(message).needs_free_slot || open->holds != Invitation::Holds::kNothing)
    message.turn.priority = Rank::kInvited;
  drop(open);
}

// A sender that ignores an invitation may be gone, and must not hold up the line with each of its
// tickets. If it lives, its next offers bring them back.
void Admission::expire(std::uint64_t now_ns) {
  for (auto one = invitations_.begin(); one != invitations_.end();) {
    if (one->ticket.until_ns == 0 || now_ns < one->ticket.until_ns) {
      if (one->ticket.until_ns != 0) watch_ns_ = std::min(watch_ns_, one->ticket.until_ns);
      if (!one->is_arriving) {  // it may have been lost
        one->is_sent = false;
        is_due_ = true;
        watch(now_ns);
      }
      ++one;
      continue;
    }
    if (!one->is_arriving) remove_tickets(one->ticket.from, 0, UINT64_MAX);
    one = drop(one);
  }
  if (ticket_count_ == 0) return;
  watch(now_ns);
  if (now_ns < swept_ns_ + kNsPerSecond) return;
  swept_ns_ = now_ns;
  for (HandlerSlots& slots : slots_)
    slots.line.remove_old(now_ns);
  count_tickets();
}

// ---- Accepted messages.

void Admission::add(MessagePtr message, std::uint64_t now_ns) {
  const std::uint32_t index = slots_of(message->slot_address());
  HandlerSlots& slots = slots_[index];
  if (index == 0) return make_ready(std::move(message), now_ns);
  const bool was_full = slots.taken >= slots.count;
  if (was_full && message->id != 0) watch(now_ns);
  slots.waiting.push(std::move(message));
  if (was_full) return;
  fill(slots, now_ns);
  if (slots.taken >= slots.count) slots.pace.start(now_ns);
}

void Admission::fill(HandlerSlots& slots, std::uint64_t now_ns) {
  while (!slots.waiting.empty() && slots.taken + std::uint64_t{slots.held} < slots.count) {
    const Turns::First first = slots.waiting.first(slots.turns);
    if (first.turn.priority != Rank::kInvited) {
      // Short requests go on meanwhile: the invited one will be first in the queue.
      const bool needs_slot =
          !slots.line.empty() && slots.line.at(slots.line.first(slots.turns).turn).needs_free_slot;
      const auto holds = slots.pace.is_slow() || needs_slot ? Invitation::Holds::kPlace
                                                            : Invitation::Holds::kNothing;
      if (!invite_ahead(slots, slots.turns, first, holds)) {
        slots.turns.take(first);
      } else if (holds == Invitation::Holds::kPlace) {
        continue;
      }
    }
    MessagePtr message = slots.waiting.pop(first.turn);
    ++slots.taken;
    message->place = static_cast<std::uint32_t>(&slots - slots_.data());
    make_ready(std::move(message), now_ns);
  }
}

void Admission::make_ready(MessagePtr message, std::uint64_t now_ns) {
  if (message->id != 0) watch(now_ns);
  backlog_.add(now_ns);
  ready_.push(std::move(message));
  events_.count_message();
}

MessagePtr Admission::fetch(std::uint64_t now_ns) {
  if (ready_.empty() && !is_blocked_ && backlog_.find_nothing(now_ns)) wake();
  if (fetchable() == 0) return nullptr;
  const Turns::First first = ready_.first(turns_);
  if (first.turn.priority != Rank::kInvited &&
      (ticket_count_ == 0 || !invite_any_ahead(first, now_ns)))
    turns_.take(first);
  if (holds_ != 0) {
    backlog_.hold(now_ns);
    return nullptr;
  }
  MessagePtr message = ready_.pop(first.turn);
  backlog_.fetch(now_ns);
  if (message->place != 0) handled_bytes_ += message->size;
  wake();
  return message;
}

void Admission::visit_new(const Visitor& visit) {
  if (!ready_.visit_unmarked(visit, false)) return;
  for (HandlerSlots& slots : slots_)
    if (!slots.waiting.visit_unmarked(visit, true)) return;
}

bool Admission::invite_any_ahead(const Turns::First& first, std::uint64_t now_ns) {
  const auto holds =
      backlog_.is_slow(now_ns) ? Invitation::Holds::kProgram : Invitation::Holds::kNothing;
  return std::ranges::any_of(slots_, [&](HandlerSlots& slots) {
    return slots.taken + slots.waiting.size() + slots.invited < slots.count &&
           invite_ahead(slots, turns_, first, holds);
  });
}

void Admission::leave(std::uint32_t& place, std::uint64_t bytes, std::uint64_t now_ns) {
  if (place == 0) return;
  HandlerSlots& slots = slots_[std::exchange(place, 0)];
  handled_bytes_ -= bytes;
  --slots.taken;
  slots.pace.step(now_ns);
  fill(slots, now_ns);
  wake();
}

// ---- Health.

void Admission::set_stalled(bool is_blocked) noexcept {
  if (std::exchange(is_blocked_, is_blocked) == is_blocked) return;
  if (is_blocked) watch_ns_ = 0;
  wake();
}

void Admission::watch(std::uint64_t now_ns) noexcept {
  watch_ns_ = std::min(watch_ns_, now_ns + kWatchNs);
}

std::vector<MessagePtr> Admission::advance(const Filter& may_return, std::uint64_t now_ns) {
  watch_ns_ = kNever;
  expire(now_ns);
  std::vector<MessagePtr> taken;
  const bool is_stalled = backlog_.watch(now_ns) || is_blocked_;
  for (HandlerSlots& slots : slots_) {
    if (slots.waiting.empty()) continue;
    if (is_stalled || slots.pace.still_ns(now_ns) >= Pace::kLongNs) {
      slots.waiting.pop_matching(may_return, taken);
    } else {
      watch(now_ns);
    }
  }
  if (is_stalled) {
    const std::size_t before = ready_.size();
    ready_.pop_matching(may_return, taken);
    backlog_.remove(before - ready_.size());
  } else if (!ready_.empty()) {
    watch(now_ns);
  }
  return taken;
}

std::vector<MessagePtr> Admission::pop_all() {
  const auto any = [](const Message&) { return true; };
  std::vector<MessagePtr> taken;
  for (HandlerSlots& slots : slots_)
    slots.waiting.pop_matching(any, taken);
  backlog_.remove(ready_.size());
  ready_.pop_matching(any, taken);
  return taken;
}

}  // namespace sluice::agentlib
