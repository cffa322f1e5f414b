#include "controlplane/cluster/replication/protocol/own_log.hpp"

#include <utility>

namespace sluice::replication {
namespace {

using controlplane::Agent;
using controlplane::AgentKind;

// Number of slots examined for one part. Skipping a slot takes about a nanosecond, so a part takes
// at most a millisecond.
constexpr std::uint32_t kSlotsAtOnce = 1u << 19;
constexpr std::uint32_t kTakenAtOnce = 65'536;

bool is_claimed(const Agent& agent) {
  return agent.kind == AgentKind::kStatic || agent.kind == AgentKind::kRegistered;
}

}  // namespace

Claim own_claim(const Agent& agent) {
  const bool registered = agent.kind == AgentKind::kRegistered;
  return {.id = agent.id,
          .since_s = registered ? agent.added_s : 0,
          .tenant = agent.tenant,
          .kind = agent.standby ? ClaimKind::kStandby
                  : registered  ? ClaimKind::kRegistered
                                : ClaimKind::kConfigured};
}

OwnLog::OwnLog(const controlplane::AgentTable& agents, const SipKey& sum_key,
               std::size_t ring_bytes)
    : agents_(agents),
      sum_key_(sum_key),
      ring_bytes_limit_(ring_bytes),
      existing_(agents.slots_end()),
      told_(0, controlplane::SipIdHash{sum_key}),
      offers_(agents, sum_key) {
  sums_.reset(BucketSums::buckets_for(agents.size() - agents.counts().of(AgentKind::kPeer)));
  take_claims();
}

bool OwnLog::take_existing() {
  take_claims();
  return offers_.take_existing() || taken_ < existing_;
}

// Leaves out the agents that have changed since the start: a batch has them, or will have.
void OwnLog::take_claims() {
  const std::uint32_t end = taken_ + std::min(existing_ - taken_, kTakenAtOnce);
  hashes_.grow_to(end);
  for (; taken_ < end; ++taken_) {
    const Agent& agent = agents_.at(taken_);
    if (!is_claimed(agent) || hashes_[taken_] != 0 || told_.contains(agent.id)) continue;
    hashes_[taken_] = hash_of(sum_key_, own_claim(agent));
    sums_.add(hashes_[taken_]);
    ++claims_;
  }
}

void OwnLog::agent_added(std::uint32_t slot) {
  note(slot);
  offers_.agent_added(slot);
}

void OwnLog::agent_removed(std::uint32_t slot) {
  note(slot);
  offers_.agent_removed(slot);
}

void OwnLog::agent_moved(std::uint32_t slot) {
  const Agent& agent = agents_.at(slot);
  // Usually only the agent's endpoint has changed, which is not part of the claim.
  const std::uint64_t told = slot < hashes_.size() ? hashes_[slot] : 0;
  if (told != 0 && is_claimed(agent) && hash_of(sum_key_, own_claim(agent)) == told) return;
  note(slot);
}

void OwnLog::note(std::uint32_t slot) {
  hashes_.grow_to(slot + std::size_t{1});
  const std::uint64_t told = std::exchange(hashes_[slot], 0);
  const Agent& agent = agents_.at(slot);
  if (told == 0 && !is_claimed(agent)) return;
  // If the agent is in the queue, it moves to the end: release() may not cover this change yet.
  queue_.push_back(agent.id);
  told_.try_emplace(agent.id, Told{.hash = told}).first->second.noted = ++noted_;
}

bool OwnLog::cut() {
  Frame frame;
  Changes& changes = *frame.mutable_changes();
  std::size_t size = 0;
  for (; cut_through() < end_of_batches() && size < kMostClaims; queue_.pop_front()) {
    const Id id = queue_.front();
    const auto known = told_.find(id);
    if (known->second.noted != cut_through() + 1) continue;
    const std::uint64_t told = known->second.hash;
    told_.erase(known);
    const std::uint32_t slot = agents_.find(id);
    std::uint64_t now = 0;
    if (slot != kNoIndex && is_claimed(agents_.at(slot))) {
      const Claim claim = own_claim(agents_.at(slot));
      now = hashes_[slot] = hash_of(sum_key_, claim);
      // The claim is sent even if it is the same as before, because part() may have left it out
      // while the agent was in the queue.
      append(*changes.mutable_set(), claim);
    } else if (told != 0) {
      changes.mutable_gone()->append(as_text(id));
    } else {
      continue;
    }
    ++size;
    if (told != 0) sums_.remove(told);
    if (now != 0) sums_.add(now);
    claims_ = claims_ + (now != 0 ? 1 : 0) - (told != 0 ? 1 : 0);
  }
  offers_.take_changes(*changes.mutable_offers());
  if (size == 0 && changes.offers().empty()) return false;
  if (sums_.is_crowded(claims_)) resize_sums();
  changes.set_version(++version_);
  keep(encoded(frame));
  return true;
}

void OwnLog::resize_sums() {
  sums_.reset(BucketSums::buckets_for(claims_));
  for (std::uint32_t slot = 0; slot < hashes_.size(); ++slot)
    sums_.add(hashes_[slot]);
  for (const auto& [id, told] : told_)
    sums_.add(told.hash);
}

void OwnLog::keep(FrameBytes batch) {
  const std::uint64_t offset = std::exchange(total_bytes_, total_bytes_ + batch->size());
  ring_.push_back({std::move(batch), offset});
  while (total_bytes_ - ring_.front().offset > ring_bytes_limit_ && ring_.size() > 1)
    ring_.pop_front();
}

bool OwnLog::outweighs_state(std::uint64_t version) const {
  constexpr std::size_t kOfferBytes = 40;
  constexpr std::size_t kShortHistoryBytes = 8192;  // is not worth the round trip of a comparison
  const std::size_t state_bytes = (claims_ * kClaimBytes) + (offers_.size() * kOfferBytes);
  return version < version_ && total_bytes_ - ring_[version + 1 - oldest()].offset >
                                   (2 * state_bytes) + kShortHistoryBytes;
}

std::shared_ptr<const VersionSums> OwnLog::sums_now(bool with_offers) {
  auto& known = sums_now_[with_offers ? 1 : 0];
  if (known == nullptr || known->version != version_) {
    VersionSums now{version_, sums_.folded(sums_.buckets())};
    if (with_offers) offers_.add_to(now.sums);
    known = std::make_shared<VersionSums>(std::move(now));
  }
  return known;
}

FrameBytes OwnLog::part(Walk& walk, std::size_t most_claims) const {
  Frame frame;
  Part& part = *frame.mutable_part();
  part.set_version(version_);
  Claims& claims = *part.mutable_claims();
  const std::size_t mask = walk.wanted.size() - 1;
  const auto most = static_cast<int>(most_claims);
  for (std::uint32_t n = 0; n < kSlotsAtOnce && !walk.slots.is_done() && claims.kind_size() < most;
       ++n) {
    const std::uint32_t slot = walk.slots.take();
    const std::uint64_t hash = hashes_[slot];
    if (hash != 0 && walk.wanted[hash & mask]) append(claims, own_claim(agents_.at(slot)));
  }
  static_assert(kMostClaims / 2 <= kMostOffers);
  while (!walk.offers.is_done() && 2 * part.offers_size() < most)
    offers_.append(*part.mutable_offers(), walk.wanted, walk.offers.take());
  return encoded(frame);
}

}  // namespace sluice::replication
