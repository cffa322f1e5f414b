// What this router sends to the others about its own agents: batches of changes, numbered from 1,
// and sums over all claims and offers. Each batch is encoded once, for all peers. The latest
// batches are kept, so that a peer can continue where its last connection ended. Control thread
// only.
//
// Agents behind peers are never claimed. Version 0 consists of the agents that exist at the start.
// When an agent changes, only its id is recorded; the agent is read when the next batch is created.
// Until then, the sums still describe the last batch, and parts leave the agent out.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <unordered_map>
#include <utility>
#include <vector>

#include "controlplane/cluster/replication/protocol/bucket_sums.hpp"
#include "controlplane/cluster/replication/protocol/frames.hpp"
#include "controlplane/cluster/replication/protocol/own_offers.hpp"
#include "controlplane/registry/registry.hpp"

namespace sluice::replication {

// Sums as they were at a version.
struct VersionSums {
  std::uint64_t version = 0;
  std::vector<std::uint64_t> sums;
};

// Passes once over the positions below an end. It begins at any of them, and wraps around.
class Sweep {
 public:
  Sweep() = default;
  Sweep(std::uint32_t first, std::uint32_t end) noexcept
      : next_(first < end ? first : 0), end_(end), left_(end) {}

  bool is_done() const noexcept { return left_ == 0; }
  std::uint32_t next() const noexcept { return next_; }
  std::uint32_t take() noexcept {
    --left_;
    return std::exchange(next_, next_ + 1 == end_ ? 0 : next_ + 1);
  }

 private:
  std::uint32_t next_ = 0;
  std::uint32_t end_ = 0;
  std::uint32_t left_ = 0;
};

// A walk through all claims and offers in certain buckets.
struct Walk {
  struct Place {
    std::uint32_t slot = 0;
    std::uint32_t offer = 0;  // a position in OwnOffers
  };

  std::vector<bool> wanted;  // by bucket
  Sweep slots;
  Sweep offers;

  bool is_done() const noexcept { return slots.is_done() && offers.is_done(); }
  Place place() const noexcept { return {slots.next(), offers.next()}; }
};

// Returns the claim that this router sends to the others for one of its agents.
Claim own_claim(const controlplane::Agent& agent);

class OwnLog final : public controlplane::RegistryObserver {
 public:
  OwnLog(const controlplane::AgentTable& agents, const SipKey& sum_key, std::size_t ring_bytes);
  // Takes in more of the agents that existed at the start, and returns whether some are left. The
  // constructor takes the first step. No peer may be told anything before the last.
  bool take_existing();

  // Changes are numbered in the order in which they are recorded. noted() is the number of the
  // latest change, cut_through() the number of the latest change in a batch.
  std::uint64_t noted() const { return noted_; }
  std::uint64_t cut_through() const { return noted_ - queue_.size(); }
  // Keeps changes after this number out of batches until the next call. By default, none is held.
  void release(std::uint64_t noted) { released_ = noted; }
  bool is_held() const { return noted_ > released_; }
  bool has_changes() const { return cut_through() < end_of_batches() || offers_.has_changes(); }
  // Creates the next batch, with at most kMostClaims and kMostOffers changes. Returns false if
  // there was nothing to send.
  bool cut();

  std::uint64_t version() const { return version_; }
  // The oldest version whose batch is still kept.
  std::uint64_t oldest() const { return version_ + 1 - ring_.size(); }
  const FrameBytes& batch(std::uint64_t version) const { return ring_[version - oldest()].frame; }
  // Returns whether the batches after this version are much larger than all claims and offers. The
  // next batch must still be kept.
  bool outweighs_state(std::uint64_t version) const;

  std::size_t claims() const { return claims_; }
  OwnOffers& offers() { return offers_; }
  const OwnOffers& offers() const { return offers_; }
  const BucketSums& sums() const { return sums_; }  // over the claims
  // Returns the sums over the claims, or over claims and offers. All callers at the same version
  // share them.
  std::shared_ptr<const VersionSums> sums_now(bool with_offers);

  // Begins a walk through the claims in the wanted buckets, and through the offers with
  // `with_offers`. A walk without offers is for a peer whose sums do not cover them.
  Walk walk(std::vector<bool> wanted, bool with_offers, Walk::Place from = {}) const {
    return {std::move(wanted), Sweep(from.slot, agents_.slots_end()),
            Sweep(from.offer, with_offers ? offers_.end() : 0)};
  }
  // Returns the next claims and offers of a walk as a Part of the current version, which may be
  // empty. It has at most `most_claims` claims, and half as many offers.
  FrameBytes part(Walk& walk, std::size_t most_claims = kMostClaims) const;

 private:
  // These functions implement the interface RegistryObserver, which describes them.
  void agent_added(std::uint32_t slot) override;
  void agent_moved(std::uint32_t slot) override;
  void agent_removed(std::uint32_t slot) override;
  void member_added(std::uint32_t capability, std::uint32_t slot) override {
    offers_.member_added(capability, slot);
  }
  void member_removed(std::uint32_t capability, std::uint32_t slot) override {
    offers_.member_removed(capability, slot);
  }

  std::uint64_t end_of_batches() const { return std::min(noted_, released_); }
  void take_claims();
  void note(std::uint32_t slot);
  void resize_sums();
  void keep(FrameBytes batch);

  const controlplane::AgentTable& agents_;
  SipKey sum_key_;
  std::size_t ring_bytes_limit_;
  // By slot: of the claim as sent; 0: none, or it has changed.
  controlplane::ChunkedArray<std::uint64_t> hashes_;
  std::uint32_t taken_ = 0;  // slots that take_existing() has passed
  std::uint32_t existing_;   // slots at the start
  struct Told {
    std::uint64_t hash = 0;   // of the claim that was sent last; 0: none
    std::uint64_t noted = 0;  // the latest change of the agent
  };
  std::deque<Id> queue_;  // of each change since the last batch
  std::unordered_map<Id, Told, controlplane::SipIdHash> told_;  // for the ids in queue_
  std::uint64_t noted_ = 0;
  std::uint64_t released_ = UINT64_MAX;
  std::uint64_t version_ = 0;
  struct Batch {
    FrameBytes frame;
    std::uint64_t offset = 0;  // the size of all earlier batches
  };
  std::deque<Batch> ring_;
  std::uint64_t total_bytes_ = 0;  // of all batches so far
  std::size_t claims_ = 0;
  BucketSums sums_;
  OwnOffers offers_;
  std::shared_ptr<const VersionSums> sums_now_[2];  // without and with offers
};

}  // namespace sluice::replication
