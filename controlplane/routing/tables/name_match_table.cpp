#include "controlplane/routing/tables/name_match_table.hpp"

#include <string>

#include "sluice/base/names.hpp"

namespace sluice::controlplane {

Id name_pattern_id(std::string_view pattern) {
  return id_of_name(std::string("name pattern\n").append(pattern));
}

void NameMatchTable::hold(const Id& pattern, const Id& agent) {
  if (holders_[{pattern, agent}]++ == 0) queue({pattern, agent});
  if (holders_.size() > capacity_) is_resend_due_ = true;
}

void NameMatchTable::release(const Id& pattern, const Id& agent) {
  releases_.emplace_back(now_ns_ + kLingerNs, Key(pattern, agent));
}

void NameMatchTable::tick(std::uint64_t now_ns) {
  constexpr unsigned kReleasesPerTick = 8192;
  now_ns_ = now_ns;
  if (is_resend_due_) resend();
  for (unsigned done = 0; done < kReleasesPerTick; ++done) {
    if (releases_.empty() || releases_.front().first > now_ns) return;
    const Key key = releases_.front().second;
    releases_.pop_front();
    const auto held = holders_.find(key);
    if (held == holders_.end() || --held->second != 0) continue;
    holders_.erase(held);
    queue(key);
  }
}

bool NameMatchTable::is_supported() const noexcept {
  return connection_.is_up() && connection_.has_feature(link::kNameMatches);
}

void NameMatchTable::queue(const Key& key) {
  if (!is_supported()) return;
  queue_.push_back(key);
  connection_.notify();
}

void NameMatchTable::queue_all() {
  if (is_supported() && !holders_.empty()) replay_from_ = holders_.begin()->first;
}

void NameMatchTable::resend() {
  is_resend_due_ = holders_.size() > capacity_;
  if (is_resend_due_ || !is_supported()) return;
  queue_all();
  connection_.notify();
}

void NameMatchTable::drop_queue() {
  queue_.clear();
  replay_from_.reset();
}

bool NameMatchTable::stage_next(Stage& stage) {
  if (queue_.empty() && replay_from_) {
    queue_.push_back(*replay_from_);
    const auto next = holders_.upper_bound(queue_.back());
    replay_from_ = next == holders_.end() ? std::nullopt : std::optional(next->first);
  }
  if (queue_.empty()) return false;
  const Key& key = queue_.front();
  stage.add(link::CommandKind::kNameMatch).body.name_match = {
      .agent = key.second, .pattern = key.first, .matches = holders_.contains(key) ? 1U : 0U};
  queue_.pop_front();
  return true;
}

}  // namespace sluice::controlplane
