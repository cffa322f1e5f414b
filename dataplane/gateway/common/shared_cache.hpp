// Stores equal immutable values once, however many clients hold them. A value counts towards the
// gateway's memory until its last holder releases it. The cache must outlive them all. Use it from
// one thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>

namespace sluice::gateway {

template <class Value>
class SharedCache {
 public:
  // The arguments are the gateway's memory in use and its limit. Both must outlive the cache.
  SharedCache(std::size_t& used_bytes, const std::uint32_t& limit_mb) noexcept
      : used_bytes_(used_bytes), limit_mb_(limit_mb) {}
  SharedCache(const SharedCache&) = delete;
  SharedCache& operator=(const SharedCache&) = delete;

  // Returns the stored value that equals `value`, which is stored first if there is none. `bytes`
  // is the memory that it then counts for.
  std::shared_ptr<const Value> intern(Value value, std::size_t hash, std::size_t bytes) {
    for (auto [at, end] = values_.equal_range(hash); at != end; ++at) {
      if (auto known = at->second.lock(); *known == value) return known;
    }
    const auto place = values_.emplace(hash, std::weak_ptr<const Value>());
    const auto release = [this, place, bytes](const Value* stored) {
      own_bytes_ -= bytes;
      used_bytes_ -= bytes;
      values_.erase(place);
      delete stored;
    };
    own_bytes_ += bytes;
    used_bytes_ += bytes;
    std::shared_ptr<const Value> shared(new Value(std::move(value)), release);
    place->second = shared;
    return shared;
  }

  // Half of the memory is reserved for calls. While the cache is full, a holder should release a
  // value that nobody else holds as soon as it has been used.
  bool is_full() const noexcept { return own_bytes_ > (std::size_t{limit_mb_} << 20) / 2; }

 private:
  std::size_t& used_bytes_;
  const std::uint32_t& limit_mb_;
  std::size_t own_bytes_ = 0;  // This is the cache's part of `used_bytes_`.
  std::multimap<std::size_t, std::weak_ptr<const Value>> values_;
};

}  // namespace sluice::gateway
