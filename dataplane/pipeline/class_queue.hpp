// The frames that wait for one congested egress port. Each owner, usually a tenant, has a line.
// Lines take turns by bytes (surplus round robin), and the traffic class orders frames only within
// a line. At the common limit, the longest line loses the newest frame of its lowest class. So an
// owner that is alone may use the whole queue and port, and no class takes another owner's part.
// Each frame takes constant time, however many owners there are. Worker only; never allocates.
#pragma once

#include <rte_mbuf.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <utility>

#include "dataplane/table/ranking.hpp"
#include "sluice/base/cacheline.hpp"
#include "sluice/wire/envelope.hpp"

namespace sluice::dataplane {

class alignas(kCacheLineBytes) ClassQueue {
 public:
  static constexpr std::uint32_t kLimit = 512;       // for all lines together
  static constexpr std::uint16_t kTurnBytes = 9216;  // so that every turn has room for a frame
  // Owners below this are tenants. A new line of another owner with kUrgent has its turn at once.
  static constexpr std::uint32_t kRouter = 1U << 16;
  static constexpr std::uint32_t kUrgent = 1U << 17;

  ClassQueue() noexcept : ClassQueue(kLimit, kTurnBytes) {}
  // With turns of one byte, the lines take turns by frames.
  ClassQueue(std::uint32_t limit, std::uint16_t turn_bytes) noexcept
      : limit_(std::min(limit, kLimit)), turn_bytes_(turn_bytes) {
    chain_.fill(kNone);
    for (Index at = 0; at < kLimit; ++at)
      node_[at].next = static_cast<Index>(at + 1);
  }

  std::uint32_t size() const noexcept { return size_; }
  bool empty() const noexcept { return size_ == 0; }
  // Returns whether push() would reject a new frame of this class and owner.
  bool refuses(unsigned traffic_class, std::uint32_t owner = 0) const noexcept {
    return size_ >= limit_ && loser(traffic_class, owner) == kNone;
  }

  // Adds a frame. If the queue is at its limit, returns the frame to drop, which may be the new
  // one; otherwise null.
  rte_mbuf* push(rte_mbuf* frame, unsigned traffic_class, std::uint32_t owner = 0) noexcept {
    rte_mbuf* out = nullptr;
    if (size_ >= limit_) {
      const Index line = loser(traffic_class, owner);
      if (line == kNone) return frame;
      out = remove_least(line);
    }
    add(frame, traffic_class, line_of(owner));
    return out;
  }
  // After lowering the limit, call shed() until it returns null.
  void set_limit(std::uint32_t limit) noexcept { limit_ = std::min(limit, kLimit); }
  // Returns a frame to drop if the queue is above its limit; otherwise null.
  rte_mbuf* shed() noexcept { return size_ > limit_ ? remove_least(lengths_.first()) : nullptr; }

  // Copies the next frames to `out` without removing them: up to n, and of each line only those of
  // one turn. Returns 0 only if the queue is empty.
  std::uint32_t front(rte_mbuf** out, std::uint32_t n) const noexcept {
    if (empty()) return 0;
    const bool alone = line_[turn_].next == turn_;
    std::uint32_t found = 0;
    Index at = turn_;
    do {
      const Line& line = line_[at];
      found += front_of(line, alone ? INT32_MAX : line.credit, out + found, n - found);
      at = line.next;
    } while (at != turn_ && found < n);
    return found;
  }
  // Removes the first n frames in the order of front(). Does not touch them.
  void pop(std::uint32_t n) noexcept {
    for (; n != 0; --n) {
      const Index at = turn_;
      Line& line = line_[at];
      const unsigned best = highest(line.classes);
      line.credit -= node_[line.oldest[best]].bytes;
      if (line.credit <= 0) {
        line.credit += turn_bytes_;
        turn_ = line.next;
      }
      remove(at, best, line.oldest[best]);
    }
  }
  // Removes the next frame. The queue must not be empty.
  rte_mbuf* take() noexcept {
    rte_mbuf* frame = nullptr;
    front(&frame, 1);
    pop(1);
    return frame;
  }

 private:
  using Index = std::uint16_t;
  static constexpr Index kNone = UINT16_MAX;
  static constexpr std::uint32_t kChains = 256;
  static constexpr std::uint32_t kWireBytes = 24;  // preamble, checksum and gap of Ethernet

  // The frames of one class of a line form a ring, and so do the lines.
  struct Node {
    rte_mbuf* frame;
    Index next;  // or the next free node
    Index previous;
    std::uint16_t bytes;  // at most those of a turn
  };
  struct Line {
    std::uint32_t owner;
    std::int32_t credit;    // bytes left of its turn; always above 0
    std::uint32_t classes;  // bit per class that has frames
    Index next;
    Index previous;
    Index chained;  // the next line with the same hash
    std::array<Index, kTrafficClasses> oldest;

    unsigned lowest() const noexcept { return static_cast<unsigned>(std::countr_zero(classes)); }
  };

  static unsigned highest(std::uint32_t classes) noexcept {
    return 31U - static_cast<unsigned>(std::countl_zero(classes));
  }
  static std::uint32_t hash(std::uint32_t owner) noexcept { return owner * 0x9e3779b1U >> 24; }
  // Puts `at` before `first` in a ring, which is its end.
  template <class Items>
  static void link(Items& items, Index at, Index first) noexcept {
    const Index last = at == first ? at : items[first].previous;
    items[at].next = first;
    items[at].previous = last;
    items[last].next = items[first].previous = at;
  }
  template <class Items>
  static void unlink(Items& items, Index at) noexcept {
    items[items[at].previous].next = items[at].next;
    items[items[at].next].previous = items[at].previous;
  }

  Index find(std::uint32_t owner) const noexcept {
    Index at = chain_[hash(owner)];
    while (at != kNone && line_[at].owner != owner)
      at = line_[at].chained;
    return at;
  }
  // The line that makes way for a new frame at the limit, or kNone.
  Index loser(unsigned traffic_class, std::uint32_t owner) const noexcept {
    const Index own = find(owner);
    if (lengths_.first_yields_to(own == kNone ? 0 : lengths_.count(own))) return lengths_.first();
    return own != kNone && traffic_class > line_[own].lowest() ? own : kNone;
  }
  std::uint32_t front_of(const Line& line, std::int32_t credit, rte_mbuf** out,
                         std::uint32_t n) const noexcept {
    std::uint32_t found = 0;
    for (std::uint32_t left = line.classes; left != 0; left &= ~(1U << highest(left))) {
      const Index oldest = line.oldest[highest(left)];
      Index at = oldest;
      do {
        if (found == n || credit <= 0) return found;
        out[found++] = node_[at].frame;
        credit -= node_[at].bytes;
        at = node_[at].next;
      } while (at != oldest);
    }
    return found;
  }

  // Finds or begins the owner's line. add() must follow.
  Index line_of(std::uint32_t owner) noexcept {
    if (const Index known = find(owner); known != kNone) return known;
    const Index at = lengths_.unused();
    Line& line = line_[at];
    line.owner = owner;
    line.credit = turn_bytes_;
    line.chained = std::exchange(chain_[hash(owner)], at);
    link(line_, at, empty() ? at : turn_);
    if (empty() || (owner & kUrgent) != 0) turn_ = at;
    return at;
  }
  void add(rte_mbuf* frame, unsigned traffic_class, Index to) noexcept {
    const Index at = std::exchange(free_, node_[free_].next);
    node_[at].frame = frame;
    node_[at].bytes = static_cast<std::uint16_t>(
        std::min<std::uint32_t>(frame->pkt_len + kWireBytes, turn_bytes_));
    Line& line = line_[to];
    if ((line.classes >> traffic_class & 1) == 0) line.oldest[traffic_class] = at;
    line.classes |= 1U << traffic_class;
    link(node_, at, line.oldest[traffic_class]);
    lengths_.add(to);
    ++size_;
  }
  // Removes the newest frame of the line's lowest class.
  rte_mbuf* remove_least(Index line) noexcept {
    const unsigned lowest = line_[line].lowest();
    return remove(line, lowest, node_[line_[line].oldest[lowest]].previous);
  }
  rte_mbuf* remove(Index from, unsigned traffic_class, Index at) noexcept {
    Line& line = line_[from];
    if (node_[at].next == at) line.classes &= ~(1U << traffic_class);
    if (line.oldest[traffic_class] == at) line.oldest[traffic_class] = node_[at].next;
    unlink(node_, at);
    node_[at].next = std::exchange(free_, at);
    lengths_.remove(from);
    --size_;
    if (line.classes == 0) end_line(from);
    return node_[at].frame;
  }
  void end_line(Index at) noexcept {
    if (turn_ == at) turn_ = line_[at].next;
    unlink(line_, at);
    Index* to_it = &chain_[hash(line_[at].owner)];
    while (*to_it != at)
      to_it = &line_[*to_it].chained;
    *to_it = line_[at].chained;
  }

  std::uint32_t limit_;
  std::uint32_t size_ = 0;
  std::uint16_t turn_bytes_;
  Index turn_ = 0;  // the line that sends next, unless the queue is empty
  Index free_ = 0;
  std::array<Index, kChains> chain_{};  // lines by hash of their owner
  Ranking<std::array<Index, kLimit + 1>> lengths_;
  std::array<Node, kLimit> node_{};
  std::array<Line, kLimit + 1> line_{};
};

}  // namespace sluice::dataplane
