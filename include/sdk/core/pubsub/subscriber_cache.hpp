// Knows the subscribers of the values that an agent publishes. Each answer of the router comes with
// a short lease, which the router recalls before it confirms a change of subscriptions. Values in
// use are renewed before their leases expire, and missing ones are looked up in batches. If a
// router is too old for leases, each record needs its own lookup. Has no clock; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "sdk/core/engine/common/fifo.hpp"
#include "sdk/core/pubsub/outgoing_record.hpp"
#include "sdk/core/session/selectors.hpp"

namespace sluice::agentlib {

class SubscriberCache {
 public:
  using Texts = std::span<const std::string>;  // the selectors that fit a record

  SubscriberCache(Selectors& selectors, std::size_t max_bytes)
      : selectors_(selectors), max_bytes_(max_bytes) {}

  // Returns all who had subscribed at `published_ns`, or null if an answer is missing. Plans the
  // lookups of missing and ageing values for ask(). With `is_patient`, a provisional answer counts
  // as none.
  AudiencePtr find(Texts texts, std::uint64_t published_ns, bool is_patient = false);
  // Returns for how many values find() would plan a lookup. Without leases, a record counts as at
  // least 64 values.
  std::size_t count_unknown(Texts texts, std::uint64_t published_ns);
  // Like find(), but ignores the leases and plans nothing. Returns nullopt if it knows no
  // subscriber, but cannot rule them out.
  std::optional<Audience> find_expired(Texts texts);
  // Whether each value has an answer that is not provisional, even if its lease has expired.
  bool knows_all(Texts texts);
  // Returns whether another lookup could start without waiting for the open ones.
  bool has_room() const noexcept;
  // Returns the number of values whose lookup is planned but has not started.
  std::size_t wanted() const noexcept { return wanted_.size(); }
  // Begins the lookups that find() has made necessary.
  void ask(std::uint64_t now_ns);
  // When ask() must be called again.
  std::uint64_t next_ns() const noexcept {
    return wanted_.empty() || retry_ns_ == 0 ? kNever : retry_ns_;
  }
  // Stores the results of the lookups that have ended, and returns whether there were any.
  bool handle_answers(std::uint64_t now_ns);
  // Why the latest lookup has failed.
  const std::optional<Error>& error() const noexcept { return error_; }
  // For how long the router has not responded to the open lookups.
  std::uint64_t silence_ns(std::uint64_t now_ns) const noexcept;
  // When a lookup last ended without a stalled router.
  std::uint64_t progress_ns() const noexcept { return progress_ns_; }
  // Forgets the values that were not used for longest, if there are too many. Call this only after
  // progress, so that a record with many values gets all of its answers.
  void trim();
  // Forgets all values.
  void clear();
  std::size_t memory() const noexcept { return recent_bytes_ + older_bytes_; }

 private:
  struct Lease {
    // The lease counts from the start of the lookup.
    std::uint64_t asked_ns = 0;
    std::uint64_t length_ns = 0;
    // The lease is void once Selectors::recalls() differs from this value.
    std::uint64_t recalls = 0;
  };
  struct Entry {
    AudiencePtr audience;  // is null before the first answer
    Lease lease;
    bool is_wanted = false;  // A lookup is planned or open.
    // A router has stalled, and earlier answers do not tell which subscribers it has.
    bool is_provisional = false;
  };
  // An open search of Selectors, for the values in `texts`.
  struct Lookup {
    Selectors::OperationId job = 0;
    Lease lease;
    std::vector<std::string> texts;
    std::string record_key;  // is empty unless the texts are those of one record
  };

  // Visits the cache keys that a record needs; see `has_leases_`. Skips the selectors that
  // `fields_` rules out.
  template <class Visit>
  void for_each_key(Texts texts, const Visit& visit) const;
  // Returns the key's entry or null, and marks the entry as recently used.
  Entry* find_entry(const std::string& key);
  // Like find_entry(), but creates a missing entry.
  Entry& entry_of(const std::string& key);
  // Returns whether the entry is valid for a record of that time, within `percent` of its lease.
  bool covers(const Entry* entry, std::uint64_t published_ns,
              unsigned percent = 100) const noexcept;
  // Returns the key's valid audience or null, and plans a lookup if the entry needs renewal.
  const AudiencePtr* use(const std::string& key, std::uint64_t published_ns, bool is_patient);
  // Stores an answer that has a lease: updates `fields_` and the entry of each value.
  void handle_leased(const Lookup& lookup, const Selectors::Found& found);
  // Stores an answer unless the entry has a newer one, and keeps the known subscribers of silent
  // routers. With `is_stalled`, the entry may become provisional, which pauses lookups.
  void update(const std::string& key, AudiencePtr audience, const Lease& lease, bool is_stalled);

  Selectors& selectors_;
  // trim() acts when `recent_` exceeds half of this size.
  std::size_t max_bytes_;
  // With leases, a key is a selector, and the empty key stands for `fields_`. Without them, a key
  // consists of all selectors of a record, each followed by a line feed.
  bool has_leases_ = false;
  // Entries move to `recent_` when they are used, and trim() discards `older_`.
  std::unordered_map<std::string, Entry> recent_;
  std::unordered_map<std::string, Entry> older_;
  std::size_t recent_bytes_ = 0;
  std::size_t older_bytes_ = 0;
  // A filter of the field names to which anyone subscribes.
  SmallFilter fields_;
  // The entry of the empty key, which holds the lease of `fields_`.
  Entry fields_entry_;
  // The keys whose lookup is planned but has not started.
  Fifo<std::string, 1024> wanted_;
  std::vector<Lookup> lookups_;
  std::optional<Error> error_;
  // When the current series of lookups began. silence_ns() counts from here at the earliest.
  std::uint64_t asking_since_ns_ = 0;
  std::uint64_t progress_ns_ = 0;
  // When the latest lookup ended.
  std::uint64_t ended_ns_ = 0;
  std::uint64_t retry_ns_ = 0;  // Lookups pause until then after a provisional answer.
};

}  // namespace sluice::agentlib
