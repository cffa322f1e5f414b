#include "dataplane/rules/name_matches.hpp"

#include <algorithm>

#include "sluice/base/bytes.hpp"
#include "sluice/base/random.hpp"
#include "sluice/route/capacity.hpp"

namespace sluice::dataplane {
namespace {

constexpr unsigned kNameBucketBits = 14;

}  // namespace

NameMatches::NameMatches()
    : multiplier_(load<std::uint64_t>(random_bytes<8>().data()) | 1),
      buckets_(std::size_t{1} << kNameBucketBits) {}

std::size_t NameMatches::index_of(const Id& agent) const noexcept {
  return load<std::uint64_t>(agent.bytes.data()) * multiplier_ >> (64 - kNameBucketBits);
}

std::span<const NameMatches::Entry> NameMatches::entries_of(const Id& agent) const noexcept {
  // Pairs with the release store in publish().
  const Entries* entries = buckets_[index_of(agent)].published.load(std::memory_order_acquire);
  if (entries == nullptr) return {};
  const auto found = std::ranges::equal_range(*entries, agent, {}, &Entry::agent);
  return {found.begin(), found.end()};
}

bool NameMatches::matches_any(const Id& agent, std::span<const Id> patterns) const noexcept {
  return std::ranges::any_of(entries_of(agent), [patterns](const Entry& entry) {
    return std::ranges::binary_search(patterns, entry.pattern);
  });
}

void NameMatches::publish(Bucket& bucket, Entries next) {
  if (bucket.owned) retired_.push_back(std::move(bucket.owned));
  bucket.owned = next.empty() ? nullptr : std::make_unique<Entries>(std::move(next));
  // Pairs with the acquire load in entries_of().
  bucket.published.store(bucket.owned.get(), std::memory_order_release);
}

bool NameMatches::add(const Entry& entry) {
  Bucket& bucket = buckets_[index_of(entry.agent)];
  const std::span<Entry> entries = bucket.owned ? std::span(*bucket.owned) : std::span<Entry>();
  const auto of_agent = std::ranges::equal_range(entries, entry.agent, {}, &Entry::agent);
  const auto place = std::ranges::find(of_agent, entry.pattern, &Entry::pattern);
  if (place != of_agent.end()) {
    place->sync_id = entry.sync_id;
    return true;
  }
  if (size_ == kMaxNameMatches) return false;
  Entries next(entries.size() + 1, entry);
  std::copy(entries.begin(), place, next.begin());
  std::copy_backward(place, entries.end(), next.end());
  publish(bucket, std::move(next));
  ++size_;
  return true;
}

template <class Predicate>
void NameMatches::remove_if(Bucket& bucket, const Predicate& predicate) {
  if (!bucket.owned || std::ranges::none_of(*bucket.owned, predicate)) return;
  Entries next = *bucket.owned;
  size_ -= std::erase_if(next, predicate);
  publish(bucket, std::move(next));
}

void NameMatches::remove(const Id& agent, const Id& pattern) {
  remove_if(buckets_[index_of(agent)],
            [&](const Entry& entry) { return entry.agent == agent && entry.pattern == pattern; });
}

void NameMatches::sweep(std::uint8_t sync_id) {
  for (Bucket& bucket : buckets_)
    remove_if(bucket, [sync_id](const Entry& entry) { return entry.sync_id != sync_id; });
}

}  // namespace sluice::dataplane
