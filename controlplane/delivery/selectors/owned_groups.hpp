// The subscriptions that one owner has in subscriber groups.
// Only the control thread uses it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <vector>

#include "controlplane/registry/selector_finder.hpp"

namespace sluice::controlplane {

class OwnedGroups {
 public:
  // All matches of an agent must fit into one reply.
  static constexpr std::size_t kMaxGroups = 16;

  bool insert(std::uint64_t group, const Id& selector) {
    return selectors_[group].insert(selector).second;
  }
  bool erase(std::uint64_t group, const Id& selector) {
    const bool was_there = selectors_[group].erase(selector) != 0;
    if (selectors_[group].empty()) selectors_.erase(group);
    return was_there;
  }
  bool contains(std::uint64_t group, const Id& selector) const {
    const auto at = selectors_.find(group);
    return at != selectors_.end() && at->second.contains(selector);
  }
  bool is_in_any(const Id& selector) const {
    return std::ranges::any_of(selectors_,
                               [&](const auto& group) { return group.second.contains(selector); });
  }
  const std::map<std::uint64_t, std::set<Id>>& by_group() const noexcept { return selectors_; }

  // Appends a match for each group that has one of the selectors.
  void match(std::span<const Id> selectors, std::vector<SelectorMatch>& matches) const {
    std::size_t left = kMaxGroups;
    for (const auto& [group, own] : selectors_) {
      std::uint64_t bits = 0;
      for (std::size_t i = 0; i < selectors.size(); ++i)
        if (own.contains(selectors[i])) bits |= std::uint64_t{1} << i % 64;
      if (bits == 0) continue;
      matches.push_back({bits, group});
      if (--left == 0) return;
    }
  }

 private:
  std::map<std::uint64_t, std::set<Id>> selectors_;
};

}  // namespace sluice::controlplane
