// Records which agents match the name patterns of content rules. Messages carry only ids, so the
// control plane sends an agent's matches before its route. The manager writes, and workers read
// without locks: a change publishes a new copy of one small bucket.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "sluice/base/ids.hpp"

namespace sluice::dataplane {

class NameMatches {
 public:
  struct Entry {
    Id agent;
    Id pattern;
    std::uint8_t sync_id = 0;  // never read by workers, so the manager changes it in place
  };
  using Entries = std::vector<Entry>;  // sorted by agent
  using Retired = std::vector<std::unique_ptr<Entries>>;

  NameMatches();

  // Workers call these two functions. `patterns` must be sorted.
  bool contains(const Id& agent) const noexcept { return !entries_of(agent).empty(); }
  bool matches_any(const Id& agent, std::span<const Id> patterns) const noexcept;

  // Returns false if the table is full.
  bool add(const Entry& entry);
  void remove(const Id& agent, const Id& pattern);
  // Removes the entries that have another sync id.
  void sweep(std::uint8_t sync_id);
  // Returns the replaced buckets. The caller must keep them until no worker can be reading them.
  Retired take_retired() noexcept { return std::exchange(retired_, {}); }

 private:
  struct Bucket {
    std::atomic<const Entries*> published{nullptr};
    std::unique_ptr<Entries> owned;
  };

  std::size_t index_of(const Id& agent) const noexcept;
  std::span<const Entry> entries_of(const Id& agent) const noexcept;
  void publish(Bucket& bucket, Entries next);
  template <class Predicate>
  void remove_if(Bucket& bucket, const Predicate& predicate);

  std::uint64_t multiplier_;  // random, so that agents cannot choose names that share a bucket
  std::vector<Bucket> buckets_;
  std::size_t size_ = 0;
  Retired retired_;
};

}  // namespace sluice::dataplane
