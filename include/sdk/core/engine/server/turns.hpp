// The order in which an agent's handlers get their work: the most urgent first, the oldest among
// equals, and now and then the oldest of all. It holds for accepted messages and for the offers
// that wait at their senders. No clock; one thread.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <map>
#include <tuple>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/fifo.hpp"
#include "sdk/core/engine/common/message.hpp"
#include "sdk/core/engine/common/timers.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::agentlib {

// Chooses the next entry of a queue by priority and age. It counts how often the oldest entry was
// passed over, so that none starves.
class Turns {
 public:
  // The best candidate so far.
  struct First {
    Rank turn;
    // When the oldest of all candidates began to wait, or kNever if there is none.
    std::uint64_t oldest_ns = kNever;
  };

  // Merges `other` into `first`, and returns whether `other` is the better candidate.
  bool compare(First& first, const First& other) const noexcept {
    const Rank& ours = first.turn;
    const bool is_invited = std::max(ours.priority, other.turn.priority) == Rank::kInvited;
    const bool by_age =
        (passed_ >= kMaxPassed && !is_invited) || other.turn.priority == ours.priority;
    const bool is_before =
        first.oldest_ns == kNever ||
        (by_age ? other.turn.since_ns < ours.since_ns : other.turn.priority > ours.priority);
    if (is_before) first.turn = other.turn;
    first.oldest_ns = std::min(first.oldest_ns, other.oldest_ns);
    return is_before;
  }
  // Call this when the candidate is served. Counts whether it has passed over the oldest one.
  void take(const First& first) noexcept {
    passed_ = first.turn.since_ns == first.oldest_ns ? 0 : passed_ + 1;
  }

 private:
  // After the oldest entry was passed over this often in a row, age decides instead of priority.
  static constexpr std::uint32_t kMaxPassed = 7;

  std::uint32_t passed_ = 0;
};

// Accepted messages, by their Message::turn.
class MessageQueue {
 public:
  bool empty() const noexcept { return size_ == 0; }
  std::size_t size() const noexcept { return size_; }

  void push(MessagePtr message) {
    const std::uint8_t priority = message->turn.priority;
    levels_[priority].push(std::move(message));
    used_ |= 1U << priority;
    ++size_;
  }
  // Returns the rank of the message whose turn it is, without removing that message.
  Turns::First first(const Turns& turns) const noexcept {
    Turns::First first;
    for (std::uint32_t left = used_; left != 0; left &= left - 1) {
      const Rank turn = levels_[std::countr_zero(left)].front()->turn;
      turns.compare(first, {turn, turn.since_ns});
    }
    return first;
  }
  // Removes the earliest message with this rank's priority, which must exist.
  MessagePtr pop(const Rank& first) {
    auto& level = levels_[first.priority];
    MessagePtr message = level.pop();
    if (level.empty()) used_ &= ~(1U << first.priority);
    --size_;
    return message;
  }
  // Visits the unmarked messages of each priority in their order, until `visit` returns false.
  // `are_last` promises that no marked message follows them.
  template <class Visitor>
  bool visit_unmarked(const Visitor& visit, bool are_last) {
    for (std::uint32_t left = used_; left != 0; left &= left - 1) {
      auto& level = levels_[std::countr_zero(left)];
      std::size_t i = are_last ? level.size() : 0;
      while (i != 0 && level[i - 1]->mark == 0)
        --i;
      for (; i < level.size(); ++i)
        if (level[i]->mark == 0 && !visit(*level[i])) return false;
    }
    return true;
  }
  // Moves the messages that match to the end of `taken`.
  template <class Filter>
  void pop_matching(const Filter& is_meant, std::vector<MessagePtr>& taken) {
    const std::size_t before = taken.size();
    for (std::size_t priority = 0; priority < levels_.size(); ++priority) {
      auto& level = levels_[priority];
      for (std::size_t i = 0; i < level.size(); ++i)
        if (is_meant(*level[i])) taken.push_back(std::move(level[i]));
      level.erase_if([](const MessagePtr& message) { return !message; });
      if (level.empty()) used_ &= ~(1U << priority);
    }
    size_ -= taken.size() - before;
  }

 private:
  // One queue for each priority, and one for invited requests.
  std::array<Fifo<MessagePtr, 1024>, Rank::kInvited + 1> levels_;
  std::uint32_t used_ = 0;  // bit n: levels_[n] is not empty
  std::size_t size_ = 0;
};

// An offer that was turned away, and keeps its turn while its sender waits.
struct OfferTicket {
  Id from;
  std::uint64_t transfer = 0;  // the offer's number, which the invitation repeats
  Rank turn;                   // the call's priority, and when it began to wait at its sender
  // The ticket expires at this time, unless the offer is repeated.
  std::uint64_t until_ns = 0;
  // How long the sender needs to follow an invitation.
  std::uint64_t answer_ns = 0;
  bool needs_free_slot = false;  // The request must not wait at this agent.
  std::uint64_t capability = 0;  // as in Rotation::state()
};

// The tickets for one handler, ordered by priority and age.
class TicketQueue {
 public:
  bool empty() const noexcept { return tickets_.empty(); }
  std::size_t size() const noexcept { return tickets_.size(); }

  // Adds a ticket. A known one keeps its position, and gets the new `until_ns` and `answer_ns`.
  void add(const OfferTicket& ticket) {
    const auto [known, is_new] = orders_.try_emplace(
        {ticket.from, ticket.transfer}, ticket.turn.priority, ticket.turn.since_ns, ++added_);
    OfferTicket& kept = tickets_.try_emplace(known->second, ticket).first->second;
    kept.until_ns = ticket.until_ns;
    kept.answer_ns = ticket.answer_ns;
  }
  // Removes the tickets of an agent with these transfer numbers.
  void remove(const Id& from, std::uint64_t first, std::uint64_t last) {
    const auto end = orders_.upper_bound({from, last});
    for (auto at = orders_.lower_bound({from, first}); at != end; at = orders_.erase(at))
      tickets_.erase(at->second);
  }
  // Removes the expired tickets.
  void remove_old(std::uint64_t now_ns) {
    std::erase_if(tickets_, [&](const auto& one) {
      const OfferTicket& ticket = one.second;
      return now_ns >= ticket.until_ns && orders_.erase({ticket.from, ticket.transfer}) != 0;
    });
  }
  // Returns the rank of the ticket whose turn it is, without removing that ticket.
  Turns::First first(const Turns& turns) const noexcept {
    Turns::First first;
    for (auto at = tickets_.begin(); at != tickets_.end();) {
      const Rank turn = at->second.turn;
      turns.compare(first, {turn, turn.since_ns});
      at = tickets_.lower_bound({turn.priority + 1U, 0, 0});
    }
    return first;
  }
  // Returns the oldest ticket with this rank's priority, which must exist.
  const OfferTicket& at(const Rank& first) const noexcept {
    return tickets_.lower_bound({first.priority, 0, 0})->second;
  }

 private:
  using Order = std::tuple<std::uint32_t, std::uint64_t, std::uint64_t>;  // priority, since, serial

  std::map<Order, OfferTicket> tickets_;
  std::map<std::pair<Id, std::uint64_t>, Order> orders_;  // by sender and transfer
  std::uint64_t added_ = 0;  // the latest serial number, which orders tickets of equal rank
};

}  // namespace sluice::agentlib
