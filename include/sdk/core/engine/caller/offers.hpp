// The calls that no agent has accepted yet, and their transfer numbers. Whoever knows the number of
// a call to a capability can accept it, so only those who got the offer may know it. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <unordered_map>

#include "sdk/core/engine/caller/call.hpp"
#include "sluice/hash/siphash.hpp"

namespace sluice::agentlib {

class Offers {
 public:
  explicit Offers(const SipKey& secret) : secret_(secret), next_direct_(random() >> 2) {}

  // Adds a call and sets its number. Members remember the numbers of direct calls in a window, so
  // these rise from a random beginning. The low 32 bits, which notices repeat, are unique.
  void add(Call& call) {
    Offer& offer = *call.offer();
    do {
      offer.transfer = kCallTransfer | (offer.is_direct ? ++next_direct_ : random());
    } while (!calls_.emplace(static_cast<std::uint32_t>(offer.transfer), &call).second);
  }
  // Forgets the offer's number, and the one that it has superseded.
  void remove(const Offer& offer) {
    calls_.erase(static_cast<std::uint32_t>(offer.transfer));
    if (offer.superseded != 0) superseded_.erase(static_cast<std::uint32_t>(offer.superseded));
  }
  // Keeps the call's present number valid for a late answer. Call this between remove() and add().
  void supersede(Call& call) {
    call.offer()->superseded = call.offer()->transfer;
    superseded_[static_cast<std::uint32_t>(call.offer()->superseded)] = &call;
  }
  // Returns the call whose earlier direct offer had this number, or null.
  Call* find_superseded(std::uint64_t transfer) const {
    Call* call = find_superseded_by_sequence(static_cast<std::uint32_t>(transfer));
    return call != nullptr && call->offer()->superseded == transfer ? call : nullptr;
  }
  // These two take the low 32 bits of a number, as a router's notice has them, and may return null.
  Call* find_superseded_by_sequence(std::uint32_t sequence) const {
    const auto at = superseded_.find(sequence);
    return at == superseded_.end() ? nullptr : at->second;
  }
  Call* find_by_sequence(std::uint32_t sequence) const {
    const auto at = calls_.find(sequence);
    return at == calls_.end() ? nullptr : at->second;
  }
  // Returns the call with this number, if `agent` may answer it.
  Call* find(std::uint64_t transfer, const Id& agent) const {
    Call* call = find_by_sequence(static_cast<std::uint32_t>(transfer));
    if (call == nullptr || call->offer()->transfer != transfer) return nullptr;
    return call->options.to.capability || call->options.to.id == agent ? call : nullptr;
  }
  // Iteration yields pairs of those 32 bits and a call, in no particular order.
  auto begin() const noexcept { return calls_.begin(); }
  auto end() const noexcept { return calls_.end(); }
  std::size_t size() const noexcept { return calls_.size(); }
  // Returns a pseudorandom number that other agents cannot predict.
  std::uint64_t random() noexcept {
    ++drawn_;
    return siphash24(secret_, {reinterpret_cast<const std::uint8_t*>(&drawn_), sizeof drawn_});
  }

 private:
  SipKey secret_;
  std::uint64_t drawn_ = 0;    // the counter that random() hashes with the secret
  std::uint64_t next_direct_;  // the latest number given to an offer with a whole message
  // The keys are the low 32 bits of Offer::transfer and of Offer::superseded.
  std::unordered_map<std::uint32_t, Call*> calls_;
  std::unordered_map<std::uint32_t, Call*> superseded_;
};

}  // namespace sluice::agentlib
