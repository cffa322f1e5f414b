#include "controlplane/cluster/replication/protocol/pattern_exchange.hpp"

#include <algorithm>
#include <cstddef>

namespace sluice::replication {

void PatternExchange::set_own(const Patterns& patterns) {
  if (patterns == own_) return;
  own_ = patterns;
  for (const auto& [number, peer] : peers_) {
    reset(number);
    wake_(number);
  }
}

void PatternExchange::match_changed(const std::string& pattern, const Id& agent, bool matches) {
  const bool is_own = own_.contains(pattern);
  for (auto& [number, peer] : peers_) {
    if (peer.needs_list || !(is_own || peer.wanted.contains(pattern))) continue;
    if (peer.unsent.empty()) wake_(number);
    Change& change =
        peer.unsent[pattern].try_emplace(agent, Change{.is_new = matches}).first->second;
    change.matches = matches;
    // A slow peer need not hear of agents that have come and gone.
    if (change.is_new && !matches) drop_change(peer, pattern, agent);
  }
}

void PatternExchange::drop_change(Peer& peer, const std::string& pattern, const Id& agent) {
  const auto changes = peer.unsent.find(pattern);
  if (changes == peer.unsent.end()) return;
  changes->second.erase(agent);
  if (changes->second.empty()) peer.unsent.erase(changes);
}

void PatternExchange::reset(std::uint32_t number) {
  Peer& peer = peers_[number];
  peer.needs_list = true;
  peer.unsent.clear();
}

Frame PatternExchange::begin_list(Peer& peer) const {
  Frame frame;
  NamePatterns& head = *frame.mutable_name_patterns();
  head.set_first(true);
  for (const std::string& pattern : own_)
    if (static_cast<std::size_t>(head.wanted_size()) < kMostOffers) head.add_wanted(pattern);
  peer.unlisted = own_;
  peer.unlisted.insert(peer.wanted.begin(), peer.wanted.end());
  peer.last_listed.reset();
  return frame;
}

Frame PatternExchange::continue_list(Peer& peer) const {
  Frame frame;
  NamePatterns& part = *frame.mutable_name_patterns();
  part.set_pattern(*peer.unlisted.begin());
  const std::vector<Id> agents = rules_.find(part.pattern(), peer.last_listed, kMostClaims);
  for (const Id& agent : agents) {
    part.mutable_added()->append(as_text(agent));
    drop_change(peer, part.pattern(), agent);
  }
  if (agents.size() == kMostClaims) {
    peer.last_listed = agents.back();
  } else {
    peer.unlisted.erase(peer.unlisted.begin());
    peer.last_listed.reset();
  }
  return frame;
}

Frame PatternExchange::take_changes(Peer& peer) {
  Frame frame;
  NamePatterns& part = *frame.mutable_name_patterns();
  auto& [pattern, agents] = *peer.unsent.begin();
  part.set_pattern(pattern);
  for (std::size_t count = 0; count < kMostClaims && !agents.empty(); ++count) {
    const auto change = agents.extract(agents.begin());
    (change.mapped().matches ? part.mutable_added() : part.mutable_removed())
        ->append(as_text(change.key()));
  }
  if (agents.empty()) peer.unsent.erase(peer.unsent.begin());
  return frame;
}

std::optional<Frame> PatternExchange::take_frame(std::uint32_t number) {
  if (rules_.table == nullptr) return std::nullopt;
  Peer& peer = peers_[number];
  if (std::exchange(peer.needs_list, false)) return begin_list(peer);
  if (!peer.unlisted.empty()) return continue_list(peer);
  if (!peer.unsent.empty()) return take_changes(peer);
  return std::nullopt;
}

void PatternExchange::receive(std::uint32_t number, const NamePatterns& frame) {
  if (rules_.table == nullptr) return;
  Peer& peer = peers_[number];
  if (frame.first()) {
    release_received(peer);
    if (Patterns wanted(frame.wanted().begin(), frame.wanted().end()); wanted != peer.wanted) {
      // The peer already gets the matches of this router's own patterns.
      if (!std::ranges::includes(own_, wanted) || !std::ranges::includes(own_, peer.wanted))
        reset(number);
      peer.wanted = std::move(wanted);
      watch_wanted();
      wake_(number);
    }
  }
  const Id pattern = controlplane::name_pattern_id(frame.pattern());
  for_each_id(frame.added(), [&](const Id& agent) {
    if (peer.received.emplace(pattern, agent).second) rules_.table->hold(pattern, agent);
  });
  for_each_id(frame.removed(), [&](const Id& agent) {
    if (peer.received.erase({pattern, agent}) != 0) rules_.table->release(pattern, agent);
  });
}

void PatternExchange::forget(std::uint32_t number) {
  auto gone = peers_.extract(number);
  if (gone.empty()) return;
  release_received(gone.mapped());
  if (!gone.mapped().wanted.empty()) watch_wanted();
}

void PatternExchange::release_received(Peer& peer) const {
  for (const auto& [pattern, agent] : std::exchange(peer.received, {}))
    rules_.table->release(pattern, agent);
}

void PatternExchange::watch_wanted() const {
  Patterns all;
  for (const auto& [number, peer] : peers_)
    all.insert(peer.wanted.begin(), peer.wanted.end());
  rules_.watch(std::move(all));
}

}  // namespace sluice::replication
