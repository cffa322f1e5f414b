#include "controlplane/cluster/replication/protocol/pattern_exchange.hpp"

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
    peer.unsent[pattern][agent] = matches;
  }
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
  Patterns listed = own_;
  listed.insert(peer.wanted.begin(), peer.wanted.end());
  for (const std::string& pattern : listed) {
    auto& unsent = peer.unsent[pattern];
    for (const Id& agent : rules_.find(pattern))
      unsent.emplace_hint(unsent.end(), agent, true);
  }
  return frame;
}

std::vector<Frame> PatternExchange::take_frames(std::uint32_t number) {
  std::vector<Frame> frames;
  if (rules_.table == nullptr) return frames;
  Peer& peer = peers_[number];
  if (std::exchange(peer.needs_list, false)) frames.push_back(begin_list(peer));
  for (const auto& [pattern, agents] : std::exchange(peer.unsent, {})) {
    std::size_t count = 0;
    for (const auto& [agent, matches] : agents) {
      if (count++ % kMostClaims == 0)
        frames.emplace_back().mutable_name_patterns()->set_pattern(pattern);
      NamePatterns& part = *frames.back().mutable_name_patterns();
      (matches ? part.mutable_added() : part.mutable_removed())->append(as_text(agent));
    }
  }
  return frames;
}

void PatternExchange::receive(std::uint32_t number, const NamePatterns& frame) {
  if (rules_.table == nullptr) return;
  Peer& peer = peers_[number];
  if (frame.first()) {
    release_received(peer);
    if (Patterns wanted(frame.wanted().begin(), frame.wanted().end()); wanted != peer.wanted) {
      peer.wanted = std::move(wanted);
      reset(number);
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
