// The state of a call that looks for one replica of a capability. Each offer reaches a replica of
// the router's choice. A replica whose handlers are occupied keeps a ticket for a request and
// invites it later (admission.hpp); a one-way message instead joins the shortest queue. One thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "sdk/core/engine/caller/offer.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/wire/frame.hpp"

namespace sluice::agentlib {

class ReplicaSelection : public Offer {
 public:
  // This many offers follow without a back-off, and a one-way message compares at most this many
  // queues.
  static constexpr std::uint32_t kReplicasTried = 8;

  static constexpr std::size_t kMaxTickets = 64;  // Replicas let older tickets expire.

  // A conversation belongs to the replica that the router has chosen last.
  explicit ReplicaSelection(bool is_conversation) noexcept : is_conversation_(is_conversation) {}

  // Notes that a replica's handlers are occupied. Returns true once a one-way message has seen all
  // replicas, or enough of them, and should go to least_busy().
  bool note_occupied(const Id& replica, std::uint32_t queue_length) {
    const bool was_asked = std::erase(occupied_, replica) != 0;
    if (occupied_.size() == kMaxTickets) occupied_.erase(occupied_.begin());
    occupied_.push_back(replica);
    if (answers_++ == 0 || queue_length < shortest_queue_ || is_conversation_) {
      least_busy_ = replica;
      shortest_queue_ = queue_length;
    }
    return answers_ >= kReplicasTried || (was_asked && !are_all_stalled());
  }
  // Returns the latest replicas that were occupied, which may hold tickets for the call.
  const std::vector<Id>& occupied() const noexcept { return occupied_; }
  bool has_met(const Id& replica) const noexcept {
    return std::ranges::find(occupied_, replica) != occupied_.end();
  }
  // Returns the replica with the shortest queue or, for a conversation, the latest one.
  const Id& least_busy() const noexcept { return least_busy_; }
  // Returns whether even least_busy() has reported a stalled program.
  bool are_all_stalled() const noexcept { return shortest_queue_ == kStalledQueue; }
  // Returns false if the call is part of a conversation that now belongs to another replica.
  bool accepts_invitation_of(const Id& replica) const noexcept {
    return !is_conversation_ || was_targeted() || occupied_.empty() || occupied_.back() == replica;
  }
  // Returns whether the call also waits at another replica whose invitation it would accept.
  bool has_alternative_to(const Id& replica) const noexcept {
    return std::ranges::any_of(occupied_, [&](const Id& other) {
      return other != replica && accepts_invitation_of(other);
    });
  }
  // Names the process that has returned the request. Its accept frames are ignored for a while,
  // because it could otherwise win the call again before a distant replica can answer.
  void avoid(std::uint64_t incarnation) noexcept { avoided_ = incarnation; }
  bool avoids(std::uint64_t incarnation) const noexcept {
    return incarnation == avoided_ && !is_conversation_ && !is_direct;
  }
  // Call this for each offer. Routers look beyond the preferred replicas as the result grows.
  std::uint32_t count_earlier_offers() noexcept { return offers_++; }
  // A targeted offer goes directly to a replica that has become free. It is not repeated, and
  // counts as lost at `until_ns`.
  void set_target(const Id& replica, std::uint64_t until_ns) noexcept {
    target_ = replica;
    target_until_ns_ = until_ns;
    is_target_due_ = true;
  }
  bool awaits_target(std::uint64_t now_ns) const noexcept {
    return target_ && now_ns < target_until_ns_;
  }
  // Returns whether the replica answers a targeted offer, which then is no longer outstanding.
  bool handle_targeted_answer(const Id& replica) noexcept {
    return target_ == replica && std::exchange(target_, std::nullopt);
  }
  // A conversation gets targeted offers only if its policy is not sticky.
  bool was_targeted() const noexcept { return target_until_ns_ != 0; }
  // Returns the target once, when its offer is written.
  std::optional<Id> pop_due_target() noexcept {
    return std::exchange(is_target_due_, false) ? target_ : std::nullopt;
  }
  // Tickets belong to a transfer number, so call this when the number changes.
  void forget_tickets() noexcept { occupied_.clear(); }

 private:
  std::vector<Id> occupied_;  // The latest answer comes last.
  Id least_busy_;
  std::optional<Id> target_;
  std::uint64_t target_until_ns_ = 0;
  std::optional<std::uint64_t> avoided_;
  std::uint32_t shortest_queue_ = 0;
  std::uint32_t answers_ = 0;  // how often note_occupied() was called
  std::uint32_t offers_ = 0;   // how often count_earlier_offers() was called
  bool is_conversation_;
  bool is_target_due_ = false;
};

}  // namespace sluice::agentlib
