// Defines the binary fields in a router's answer to a publisher that caches subscribers (Selected
// in sluice/agent/agent.proto). Any thread may use this file.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "sluice/base/bytes.hpp"
#include "sluice/base/ids.hpp"

namespace sluice {

// Computes the 32-bit FNV-1a hash.
constexpr std::uint32_t short_hash(std::string_view text) noexcept {
  std::uint32_t hash = 0x811c9dc5;
  for (const char c : text)
    hash = (hash ^ static_cast<unsigned char>(c)) * 0x01000193;
  return hash;
}

constexpr std::uint32_t field_hash(std::string_view selector) noexcept {
  return short_hash(selector.substr(0, selector.find('=')));
}

// This Bloom filter has 512 bits, of which each hash sets two.
class SmallFilter {
 public:
  static SmallFilter full() noexcept {
    SmallFilter filter;
    filter.bytes_.fill(0xff);
    return filter;
  }
  // Bytes of another length give the full filter, which excludes nothing.
  static SmallFilter from(std::string_view bytes) noexcept {
    return bytes.size() == sizeof(SmallFilter) ? load<SmallFilter>(bytes.data()) : full();
  }
  std::string_view bytes() const noexcept {
    return {reinterpret_cast<const char*>(bytes_.data()), bytes_.size()};
  }

  void add(std::uint32_t hash) noexcept {
    set(hash);
    set(hash >> 16);
  }
  void add(const Id& id) noexcept { add(load<Big32>(id.bytes.data()).get()); }
  void add(const SmallFilter& other) noexcept {
    for (std::size_t i = 0; i < bytes_.size(); ++i)
      bytes_[i] |= other.bytes_[i];
  }
  bool may_contain(std::uint32_t hash) const noexcept { return has(hash) && has(hash >> 16); }
  bool overlaps(const SmallFilter& other) const noexcept {
    unsigned common = 0;
    for (std::size_t i = 0; i < bytes_.size(); ++i)
      common |= bytes_[i] & other.bytes_[i];
    return common != 0;
  }
  friend bool operator==(const SmallFilter&, const SmallFilter&) = default;

 private:
  void set(std::uint32_t bit) noexcept {
    bytes_[bit / 8 % 64] |= static_cast<std::uint8_t>(1U << bit % 8);
  }
  bool has(std::uint32_t bit) const noexcept { return (bytes_[bit / 8 % 64] >> bit % 8 & 1) != 0; }

  std::array<std::uint8_t, 64> bytes_{};
};

// An agent has one of these for its plain subscriptions, and one for each of its groups.
struct SubscriberMatch {
  Id agent;
  Big64 selectors;  // Bit n stands for the query's selector n.
  Big64 group;      // This is 0 for plain subscriptions.
  Big32 router;     // This is the short_hash() of the name of the agent's router.
  std::uint8_t is_available;
};
static_assert(sizeof(SubscriberMatch) == 37);

}  // namespace sluice
