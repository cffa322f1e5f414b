// The state of a call that looks for one replica of a capability. Each offer reaches a replica of
// the router's choice. A replica whose handlers are occupied keeps a ticket for a request and
// invites it later (admission.hpp); a one-way message instead joins the shortest queue. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "sdk/core/engine/caller/offer.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/wire/frame.hpp"

namespace sluice::agentlib {

class ReplicaSelection : public Offer {
 public:
  static constexpr std::uint32_t kReplicasTried = 8;  // These offers follow without a back-off.

  // A conversation belongs to the replica that the router has chosen last.
  explicit ReplicaSelection(bool is_conversation) noexcept : is_conversation_(is_conversation) {}

  // Notes that a replica's handlers are occupied. Returns true once a one-way message has seen all
  // replicas, or enough of them, and should go to least_busy().
  bool note_occupied(const Id& replica, std::uint32_t queue_length) {
    constexpr std::size_t kMaxTickets = 16;  // Replicas let older tickets expire.
    const bool was_asked = std::erase(occupied_, replica) != 0;
    if (occupied_.size() == kMaxTickets) occupied_.erase(occupied_.begin());
    occupied_.push_back(replica);
    if (answers_++ == 0 || queue_length < shortest_queue_ || is_conversation_) {
      least_busy_ = replica;
      shortest_queue_ = queue_length;
    }
    return answers_ >= kReplicasTried || (was_asked && !are_all_stalled());
  }
  const std::vector<Id>& occupied() const noexcept { return occupied_; }
  const Id& least_busy() const noexcept { return least_busy_; }
  bool are_all_stalled() const noexcept { return shortest_queue_ == kStalledQueue; }
  bool accepts_invitation_of(const Id& replica) const noexcept {
    return !is_conversation_ || occupied_.empty() || occupied_.back() == replica;
  }
  // A replica that has returned the request may accept it again before a distant one can answer.
  void avoid(std::uint64_t incarnation) noexcept { avoided_ = incarnation; }
  bool avoids(std::uint64_t incarnation) const noexcept {
    return incarnation == avoided_ && !is_conversation_ && !is_direct;
  }
  // Call this for each offer. Routers look beyond the preferred replicas as the result grows.
  std::uint32_t count_earlier_offers() noexcept { return offers_++; }
  // Tickets belong to a transfer number, so call this when the number changes.
  void forget_tickets() noexcept { occupied_.clear(); }

 private:
  std::vector<Id> occupied_;  // The latest answer comes last.
  Id least_busy_;
  std::optional<std::uint64_t> avoided_;
  std::uint32_t shortest_queue_ = 0;
  std::uint32_t answers_ = 0;
  std::uint32_t offers_ = 0;
  bool is_conversation_;
};

}  // namespace sluice::agentlib
