// All claims of all other routers, indexed by agent id. Several routers may claim the same agent:
// the table selects the leading claim (judge.hpp), and notifies the observers when it changes. One
// thread.
//
// A claim takes 24 bytes, and 5 to 11 bytes in the index. The claims of each origin are stored
// without gaps in pages of their own, so a claim need not store its origin. A slot stays valid
// until the next claim is erased.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <unordered_map>
#include <vector>

#include "controlplane/cluster/replication/protocol/claim.hpp"
#include "controlplane/cluster/replication/protocol/judge.hpp"
#include "controlplane/registry/registry.hpp"

namespace sluice::replication {

// Is notified when another claim leads. Must not change the table from within a callback.
class ClaimObserver {
 public:
  virtual ~ClaimObserver() = default;
  // Called when another claim leads, or the leading claim or its standby has changed. `slot`: the
  // leading claim; kNoIndex: there is none.
  virtual void leader_changed(const Id& id, std::uint32_t slot) = 0;
  // A claim for this id will soon be set: prefetch what leader_changed() reads.
  virtual void prefetch(const Id& /*id*/) const {}
  // Called when a router is up again or down, after the calls of leader_changed() that this causes.
  virtual void router_changed(std::uint32_t /*origin*/) {}
};

class ClaimTable {
 public:
  // Bits of Claim::marks.
  static constexpr std::uint8_t kSeen = 1;    // for use by Mirror
  static constexpr std::uint8_t kLast = 2;    // leads only if there is no other claim
  static constexpr std::uint8_t kUnused = 4;  // kept, but never leads

  // `key` protects the index against agents that choose ids with colliding hashes. Claims beyond
  // `limit` are refused.
  ClaimTable(const SipKey& key, std::size_t limit);
  ClaimTable(const ClaimTable&) = delete;
  ClaimTable& operator=(const ClaimTable&) = delete;
  // Observers are notified in the order in which they were added.
  void observe(ClaimObserver& observer) { observers_.push_back(&observer); }

  // Adds an origin, which is up at first, and returns its number.
  std::uint32_t add_origin(const Id& router);
  // Sets whether the origin is up, and selects the leader again for each agent that this origin and
  // others claim: at once if there are few such agents, otherwise in work().
  void set_up(std::uint32_t origin, bool up);
  // Continues the selection that set_up() began, with up to `most` claims. Returns whether more are
  // left.
  bool work(std::size_t most);
  bool is_up(std::uint32_t origin) const { return origins_[origin].up; }

  struct Outcome {
    bool kept = true;             // false: the table is full
    std::optional<Claim> before;  // the origin's previous claim for this id
  };
  Outcome set(std::uint32_t origin, const Claim& claim);
  std::optional<Claim> erase(std::uint32_t origin, const Id& id);
  // Calls `visit(Claim&)` for each claim of an origin. `visit` may change only the mark kSeen. If
  // it returns false, the claim is erased.
  template <class Visit>
  void visit(std::uint32_t origin, Visit&& visit) {
    // The loop runs backwards, because the last claim moves to the place of an erased one.
    for (std::size_t i = origins_[origin].size; i-- > 0;)
      if (const std::uint32_t slot = slot_of(origins_[origin], i); !visit(claim_at(slot)))
        erase_slot(origin, slot);
  }

  // Erases up to `most` claims of an origin, in any order. Calls `erasing(const Claim&)` before
  // each.
  template <class Erasing>
  void erase_some(std::uint32_t origin, std::size_t most, Erasing&& erasing) {
    for (const Origin& owner = origins_[origin]; owner.size > 0 && most > 0; --most) {
      const std::uint32_t slot = slot_of(owner, owner.size - 1);
      erasing(at(slot));
      erase_slot(origin, slot);
    }
  }

  // Returns the slot of the claim that leads, or kNoIndex.
  std::uint32_t find(const Id& id) const;
  // Returns the slot of the claim that replaces a leading claim if its router fails, or kNoIndex:
  // the other router has the agent as standby, or both have it in their configuration.
  std::uint32_t standby_of(std::uint32_t leader) const;
  const Claim& at(std::uint32_t slot) const { return pages_[slot / kPage]->claims[slot % kPage]; }
  std::uint32_t origin_of(std::uint32_t slot) const { return pages_[slot / kPage]->origin; }
  // Returns the slot of claim `i` of an origin; `i` must be less than size_of(). When a claim is
  // erased, the origin's last claim takes its place.
  std::uint32_t slot_in(std::uint32_t origin, std::size_t i) const {
    return slot_of(origins_[origin], i);
  }
  const Id& router(std::uint32_t origin) const { return origins_[origin].router; }
  std::size_t size() const { return size_; }
  std::size_t limit() const { return limit_; }
  bool has_room(std::size_t claims) const { return size_ + claims <= limit_; }
  std::size_t size_of(std::uint32_t origin) const { return origins_[origin].size; }
  // Number of claims that do not lead.
  std::size_t seconds() const { return seconds_.size(); }
  // Prefetches the memory that set() will read for this id. Call this a few claims in advance.
  void prefetch(const Id& id) const {
    index_.prefetch(id);
    for (const auto* observer : observers_)
      observer->prefetch(id);
  }
  std::size_t memory_bytes() const;

 private:
  static constexpr std::uint32_t kPage = 256;

  struct Page {
    Claim claims[kPage];
    std::uint32_t origin;
  };
  struct Origin {
    Id router;
    bool up = true;
    std::size_t size = 0;
    std::size_t outdated = 0;  // this many claims, from the first on, are left for work()
    std::vector<std::uint32_t> pages;
  };
  struct IdOf {
    const ClaimTable* table;
    const Id& operator()(std::uint32_t slot) const noexcept { return table->at(slot).id; }
  };
  using Seconds = std::unordered_multimap<Id, std::uint32_t, controlplane::SipIdHash>;

  Claim& claim_at(std::uint32_t slot) { return pages_[slot / kPage]->claims[slot % kPage]; }
  static std::uint32_t slot_of(const Origin& origin, std::size_t i) {
    return origin.pages[i / kPage] * kPage + static_cast<std::uint32_t>(i % kPage);
  }
  std::uint32_t allocate(std::uint32_t origin);
  std::uint32_t find_of(std::uint32_t origin, const Id& id, std::uint32_t leader) const;
  Seconds::iterator second_at(std::uint32_t slot);
  void erase_slot(std::uint32_t origin, std::uint32_t slot);
  void fill_gap(std::uint32_t origin, std::uint32_t slot);
  void keep_best(std::vector<std::uint32_t>& slots) const;
  Candidate candidate(std::uint32_t slot) const;
  bool can_replace(std::uint32_t slot, std::uint32_t leader) const;
  void rank_again(const Id& id);
  bool elect(const Id& id);
  // Returns the slot to report as that of the leading claim: kNoIndex if the claim must not be
  // used.
  std::uint32_t usable(std::uint32_t leader) const {
    return leader == kNoIndex || (at(leader).marks & kUnused) != 0 ? kNoIndex : leader;
  }
  void tell(const Id& id) { tell(id, find(id)); }
  void tell(const Id& id, std::uint32_t slot) {
    for (auto* observer : observers_)
      observer->leader_changed(id, slot);
  }

  std::size_t limit_;
  std::size_t size_ = 0;
  std::vector<std::unique_ptr<Page>> pages_;
  std::vector<std::uint32_t> free_pages_;
  std::vector<Origin> origins_;
  controlplane::IdIndex<controlplane::SipIdHash, IdOf> index_;  // the leaders
  Seconds seconds_;                                             // slots of all others
  std::vector<ClaimObserver*> observers_;
  std::vector<std::uint32_t> changed_;  // origins with claims that are left for work()
};

}  // namespace sluice::replication
