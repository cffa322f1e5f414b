#include "sdk/core/pubsub/subscriber_cache.hpp"

#include <algorithm>
#include <bit>
#include <memory>
#include <utility>

#include "sluice/base/text.hpp"

namespace sluice::agentlib {
namespace {

constexpr std::size_t kValuesPerLookup = 64;
constexpr std::size_t kMaxLookups = 32;
constexpr std::size_t kMaxWanted = 4096;
constexpr unsigned kRenewalPercent = 50;  // of a lease
constexpr std::size_t kEntryBytes = 200;  // without its key and its subscribers
constexpr std::uint64_t kStalledRetryNs = 100 * kNsPerMs;

bool is_record_key(const std::string& key) noexcept {
  return key.ends_with('\n');
}

std::size_t subscriber_bytes(const AudiencePtr& audience) noexcept {
  return audience ? audience->subscribers.size() * sizeof(Subscriber) : 0;
}

// An agent that moves can be listed by two routers. A reachable entry sorts first, and stays.
AudiencePtr tidied(Audience audience) {
  std::ranges::sort(audience.subscribers);
  const auto twice = std::ranges::unique(audience.subscribers, {}, [](const Subscriber& one) {
    return std::pair(one.group, one.agent);
  });
  audience.subscribers.erase(twice.begin(), twice.end());
  return std::make_shared<const Audience>(std::move(audience));
}

// Unites audiences. It copies nothing in the usual case, in which only one has subscribers.
class AudienceUnion {
 public:
  void add(const AudiencePtr& audience) {
    for (const std::string& router : audience->silent_routers)
      if (std::ranges::find(silent_, router) == silent_.end()) silent_.push_back(router);
    if (first_ == nullptr || (*first_)->subscribers.empty()) {
      first_ = &audience;
    } else {
      more_.insert(more_.end(), audience->subscribers.begin(), audience->subscribers.end());
    }
  }
  AudiencePtr take() {
    if (first_ == nullptr) return nullptr;
    if (more_.empty() && silent_.size() == (*first_)->silent_routers.size()) return *first_;
    add(*first_);
    return tidied({std::move(more_), std::move(silent_)});
  }

 private:
  const AudiencePtr* first_ = nullptr;
  std::vector<Subscriber> more_;
  std::vector<std::string> silent_;
};

Subscriber subscriber_of(const SubscriberMatch& match) noexcept {
  return {match.group.get(), match.agent, match.is_available == 0, match.router.get()};
}

AudiencePtr whole_audience(const Selectors::Found& found) {
  Audience audience{{}, found.silent_routers};
  for (const Id& id : found.agents)
    audience.subscribers.push_back({.agent = id});
  for (const Id& id : found.unreachable)
    audience.subscribers.push_back({.agent = id, .is_unreachable = true});
  for (const auto& [position, match] : found.leased.matches)
    audience.subscribers.push_back(subscriber_of(match));
  return tidied(std::move(audience));
}

// The dataplane of a silent router may still forward to the subscribers that it had.
AudiencePtr with_silent_subscribers(Audience audience, const Audience& earlier) {
  for (const std::string& router : audience.silent_routers) {
    for (const Subscriber& one : earlier.subscribers)
      if (one.router == short_hash(router)) audience.subscribers.push_back(one);
  }
  return tidied(std::move(audience));
}

// A subscriber that has disappeared may have moved to a silent router.
bool includes_all(const Audience& audience, const Audience& earlier) {
  const auto key = [](const Subscriber& one) { return std::pair(one.group, one.agent); };
  return std::ranges::includes(audience.subscribers, earlier.subscribers, {}, key, key);
}

}  // namespace

template <class Visit>
void SubscriberCache::for_each_key(Texts texts, const Visit& visit) const {
  std::string key;
  if (!has_leases_) {
    for (const std::string& text : texts)
      key.append(text).push_back('\n');
    return visit(key);
  }
  visit(key);
  for (const std::string& text : texts)
    if (fields_.may_contain(field_hash(text))) visit(text);
}

SubscriberCache::Entry* SubscriberCache::find_entry(const std::string& key) {
  if (key.empty()) return &fields_entry_;
  if (const auto at = recent_.find(key); at != recent_.end()) return &at->second;
  auto node = older_.extract(key);
  if (!node) return nullptr;
  const std::size_t bytes = kEntryBytes + key.size() + subscriber_bytes(node.mapped().audience);
  older_bytes_ -= bytes;
  recent_bytes_ += bytes;
  return &recent_.insert(std::move(node)).position->second;
}

SubscriberCache::Entry& SubscriberCache::entry_of(const std::string& key) {
  if (Entry* entry = find_entry(key)) return *entry;
  recent_bytes_ += kEntryBytes + key.size();
  return recent_[key];
}

void SubscriberCache::trim() {
  if (recent_bytes_ <= max_bytes_ / 2) return;
  older_.swap(recent_);
  recent_.clear();
  older_bytes_ = std::exchange(recent_bytes_, 0);
}

void SubscriberCache::clear() {
  recent_ = decltype(recent_)();
  older_ = decltype(older_)();
  recent_bytes_ = older_bytes_ = 0;
}

// An answer is valid for all records from before its question, and for this share of its lease.
bool SubscriberCache::covers(const Entry* entry, std::uint64_t published_ns,
                             unsigned percent) const noexcept {
  if (entry == nullptr || !entry->audience) return false;
  const Lease& lease = entry->lease;
  const std::uint64_t length_ns = lease.recalls == selectors_.recalls() ? lease.length_ns : 0;
  return published_ns <= lease.asked_ns + (length_ns / 100 * percent);
}

const AudiencePtr* SubscriberCache::use(const std::string& key, std::uint64_t published_ns,
                                        bool is_patient) {
  const bool may_ask = wanted_.size() < kMaxWanted;
  Entry* entry = may_ask ? &entry_of(key) : find_entry(key);
  const bool waits = is_patient && entry != nullptr && entry->is_provisional;
  if (may_ask && (waits || !covers(entry, published_ns, kRenewalPercent)) &&
      !std::exchange(entry->is_wanted, true))
    wanted_.push(key);
  return !waits && covers(entry, published_ns) ? &entry->audience : nullptr;
}

std::size_t SubscriberCache::count_unknown(Texts texts, std::uint64_t published_ns) {
  std::size_t count = 0;
  for_each_key(texts, [&](const std::string& key) {
    const Entry* entry = find_entry(key);
    if (!covers(entry, published_ns, kRenewalPercent) && (entry == nullptr || !entry->is_wanted))
      count += is_record_key(key) ? std::max(texts.size(), kValuesPerLookup) : 1;
  });
  return count;
}

AudiencePtr SubscriberCache::find(Texts texts, std::uint64_t published_ns, bool is_patient) {
  AudienceUnion all;
  bool is_complete = true;
  for_each_key(texts, [&](const std::string& key) {
    const AudiencePtr* audience = use(key, published_ns, is_patient);
    is_complete = is_complete && audience != nullptr;
    if (is_complete) all.add(*audience);
  });
  return is_complete ? all.take() : nullptr;
}

std::optional<Audience> SubscriberCache::find_expired(Texts texts) {
  AudienceUnion all;
  for_each_key(texts, [&](const std::string& key) {
    const Entry* entry = find_entry(key);
    if (entry != nullptr && entry->audience) all.add(entry->audience);
  });
  const AudiencePtr known = all.take();
  if (!known || (known->subscribers.empty() && !knows_all(texts))) return std::nullopt;
  return *known;
}

bool SubscriberCache::knows_all(Texts texts) {
  bool is_complete = true;
  for_each_key(texts, [&](const std::string& key) {
    const Entry* entry = find_entry(key);
    is_complete = is_complete && entry != nullptr && entry->audience && !entry->is_provisional;
  });
  return is_complete;
}

bool SubscriberCache::has_room() const noexcept {
  return lookups_.size() + (wanted_.size() / (has_leases_ ? kValuesPerLookup : 1)) < kMaxLookups;
}

void SubscriberCache::ask(std::uint64_t now_ns) {
  if (now_ns < retry_ns_) return;
  retry_ns_ = 0;
  while (!wanted_.empty() && lookups_.size() < kMaxLookups) {
    const bool continues_silence = error_ && now_ns < ended_ns_ + kNsPerSecond;
    if (lookups_.empty() && !continues_silence) asking_since_ns_ = now_ns;
    Lookup& lookup = lookups_.emplace_back();
    lookup.lease = {.asked_ns = now_ns, .recalls = selectors_.recalls()};
    while (!wanted_.empty() && !is_record_key(wanted_.front()) &&
           lookup.texts.size() < kValuesPerLookup)
      lookup.texts.push_back(wanted_.pop());
    if (lookup.texts.empty()) lookup.record_key = wanted_.pop();
    for (std::string_view rest = lookup.record_key; !rest.empty();)
      lookup.texts.emplace_back(cut(rest, '\n'));
    std::vector<Id> ids(lookup.texts.size());
    std::ranges::transform(lookup.texts, ids.begin(), IdMaker());
    lookup.job = selectors_.search(std::move(ids), kNever, now_ns, true);
  }
}

std::uint64_t SubscriberCache::silence_ns(std::uint64_t now_ns) const noexcept {
  if (lookups_.empty()) return 0;
  return now_ns - std::min(now_ns, std::max(asking_since_ns_, selectors_.heard_ns()));
}

bool SubscriberCache::handle_answers(std::uint64_t now_ns) {
  const auto take = [&](const Lookup& lookup) {
    const auto outcome = selectors_.pop_outcome(lookup.job);
    if (!outcome) return false;
    ended_ns_ = now_ns;
    for (const std::string& key :
         lookup.record_key.empty() ? Texts(lookup.texts) : Texts(&lookup.record_key, 1))
      entry_of(key).is_wanted = false;
    error_ = *outcome ? std::nullopt : std::optional(outcome->error());
    if (error_) return true;
    if (!(*outcome)->leased.is_stalled) progress_ns_ = now_ns;
    has_leases_ = (*outcome)->leased.lease_ns != 0;
    if (has_leases_) {
      handle_leased(lookup, **outcome);
    } else if (!lookup.record_key.empty()) {
      update(lookup.record_key, whole_audience(**outcome), lookup.lease,
             (*outcome)->leased.is_stalled);
    }
    return true;
  };
  return selectors_.has_outcomes() && std::erase_if(lookups_, take) != 0;
}

void SubscriberCache::handle_leased(const Lookup& lookup, const Selectors::Found& found) {
  Lease lease = lookup.lease;
  lease.length_ns = found.leased.lease_ns;
  const AudiencePtr nobody = tidied({{}, found.silent_routers});
  if (lease.asked_ns > fields_entry_.lease.asked_ns && found.silent_routers.empty()) fields_ = {};
  fields_.add(found.leased.fields);
  update({}, nobody, lease, found.leased.is_stalled);
  std::vector<std::vector<Subscriber>> lists(lookup.texts.size());
  for (const auto& [position, match] : found.leased.matches) {
    for (std::uint64_t bits = match.selectors.get(); bits != 0; bits &= bits - 1) {
      const std::size_t index = position + static_cast<std::size_t>(std::countr_zero(bits));
      if (index < lists.size()) lists[index].push_back(subscriber_of(match));
    }
  }
  for (std::size_t i = 0; i < lists.size(); ++i) {
    if (lookup.texts[i].empty()) continue;
    update(lookup.texts[i],
           lists[i].empty() ? nobody : tidied({std::move(lists[i]), found.silent_routers}), lease,
           found.leased.is_stalled);
  }
}

void SubscriberCache::update(const std::string& key, AudiencePtr audience, const Lease& lease,
                             bool is_stalled) {
  Entry& entry = entry_of(key);
  if (lease.asked_ns < entry.lease.asked_ns) return;
  if (entry.audience && !audience->silent_routers.empty())
    audience = with_silent_subscribers(*audience, *entry.audience);
  entry.is_provisional = is_stalled && (!entry.audience || entry.is_provisional ||
                                        !includes_all(*audience, *entry.audience));
  if (entry.is_provisional) retry_ns_ = lease.asked_ns + kStalledRetryNs;
  recent_bytes_ += subscriber_bytes(audience) - subscriber_bytes(entry.audience);
  entry.audience = std::move(audience);
  entry.lease = lease;
}

}  // namespace sluice::agentlib
