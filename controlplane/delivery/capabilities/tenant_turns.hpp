// A queue of work in which tenants take turns, so that one with much work does not delay the
// others. The items of one tenant stay in order, except that urgent ones go first. One thread.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>

namespace sluice::controlplane {

template <class T>
class TenantTurns {
 public:
  void push(std::uint16_t tenant, const T& item) { queues_[tenant].items.push_back(item); }
  void push_urgent(std::uint16_t tenant, const T& item) { queues_[tenant].urgent.push_back(item); }
  bool empty() const { return queues_.empty(); }
  // Appends the item to the queue of this tenant, or of every tenant, unless that queue is empty.
  // Returns the number of copies.
  std::size_t push_behind(std::optional<std::uint16_t> tenant, const T& item) {
    auto [at, end] =
        tenant ? queues_.equal_range(*tenant) : std::pair(queues_.begin(), queues_.end());
    std::size_t copies = 0;
    for (; at != end; ++at, ++copies)
      at->second.items.push_back(item);
    return copies;
  }

  // Takes the first item of the next tenant for which `is_ready(tenant)` holds, if there is one.
  template <class IsReady>
  std::optional<std::pair<std::uint16_t, T>> take(const IsReady& is_ready) {
    for (std::size_t left = queues_.size(); left > 0; --left) {
      auto next = queues_.upper_bound(last_);
      if (next == queues_.end()) next = queues_.begin();
      last_ = next->first;
      if (!is_ready(last_)) continue;
      auto& [urgent, items] = next->second;
      std::deque<T>& first = urgent.empty() ? items : urgent;
      const std::pair taken(last_, first.front());
      first.pop_front();
      if (urgent.empty() && items.empty()) queues_.erase(next);
      return taken;
    }
    return std::nullopt;
  }

 private:
  struct Queue {
    std::deque<T> urgent;
    std::deque<T> items;
  };

  std::map<std::uint16_t, Queue> queues_;  // none is empty
  std::uint16_t last_ = 0;
};

}  // namespace sluice::controlplane
