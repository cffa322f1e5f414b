// A bounded map of facts about passes. Short passes and lasting ones have separate room, which is
// divided among the tenants. A new entry can therefore replace only an entry of the same tenant and
// kind, and replaces the one with the lowest rank. One thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "controlplane/registry/shares.hpp"

namespace sluice::controlplane {

// `Key` has the member `tenant`. `Value` has the member `is_short` and the function `rank()`.
template <class Key, class Value>
class PassMap {
 public:
  using Map = std::map<Key, Value>;
  using Iterator = typename Map::const_iterator;

  // `most` is the limit for each kind of pass, if a tenant is alone.
  explicit PassMap(std::size_t most) : rooms_{SharedRoom(most), SharedRoom(most)} {}
  PassMap(const PassMap&) = delete;
  PassMap& operator=(const PassMap&) = delete;

  // Adds or replaces an entry. Returns the entry for which there is no room, if any.
  // That is the new entry only if the tenant has no other.
  std::optional<std::pair<Key, Value>> put(Key key, const Value& value) {
    if (const auto known = map_.find(key); known != map_.end()) erase(known);
    std::optional<std::pair<Key, Value>> evicted;
    if (!room(value.is_short).may_take(key.tenant)) {
      const Order& order = orders_[{key.tenant, value.is_short}];
      if (order.empty()) return std::pair(std::move(key), value);
      evicted = **order.begin();
      erase(*order.begin());
    }
    enter(map_.emplace(std::move(key), value).first);
    return evicted;
  }
  // Changes an entry without evicting any. `value` must be of the same kind.
  void change(Iterator at, const Value& value) {
    withdraw(at);
    map_.erase(at, at)->second = value;  // This only makes the iterator mutable.
    enter(at);
  }
  Iterator erase(Iterator at) {
    withdraw(at);
    return map_.erase(at);
  }

  const Map& all() const noexcept { return map_; }
  const SharedRoom& room(bool is_short) const { return rooms_[is_short ? 1 : 0]; }

 private:
  struct IsWeaker {
    bool operator()(Iterator a, Iterator b) const {
      const auto first = a->second.rank();
      const auto second = b->second.rank();
      return first != second ? first < second : a->first < b->first;
    }
  };
  using Order = std::set<Iterator, IsWeaker>;

  void enter(Iterator at) {
    orders_[{at->first.tenant, at->second.is_short}].insert(at);
    rooms_[at->second.is_short ? 1 : 0].add(at->first.tenant);
  }
  void withdraw(Iterator at) {
    orders_[{at->first.tenant, at->second.is_short}].erase(at);
    rooms_[at->second.is_short ? 1 : 0].remove(at->first.tenant);
  }

  Map map_;
  std::map<std::pair<std::uint16_t, bool>, Order> orders_;  // by tenant and kind
  std::array<SharedRoom, 2> rooms_;
};

}  // namespace sluice::controlplane
