// The bytes of a message that have arrived, as ranges. Pieces usually arrive in order, so there is
// usually one range. One thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace sluice::agentlib {

struct Range {
  std::uint32_t from = 0;
  std::uint32_t to = 0;  // behind the last byte
};

class Ranges {
 public:
  // Maximum number of gaps. Packet loss never causes more gaps than this; a higher limit would only
  // cost memory.
  static constexpr std::size_t kMost = 4096;

  // Returns false if there are too many gaps; then nothing has changed.
  bool add(Range range) {
    const auto first = std::ranges::lower_bound(ranges_, range.from, {}, &Range::to);
    auto last = first;
    for (; last != ranges_.end() && last->from <= range.to; ++last) {
      range.from = std::min(range.from, last->from);
      range.to = std::max(range.to, last->to);
    }
    if (first == last) {
      if (ranges_.size() >= kMost) return false;
      ranges_.insert(first, range);
      return true;
    }
    *first = range;
    ranges_.erase(first + 1, last);
    return true;
  }
  bool covers(std::uint32_t size) const noexcept {
    return ranges_.size() == 1 && ranges_[0].from == 0 && ranges_[0].to >= size;
  }

 private:
  std::vector<Range> ranges_;  // in order, with gaps between them
};

}  // namespace sluice::agentlib
