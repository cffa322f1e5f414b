// Records which numbers have arrived from another agent: packet numbers, to acknowledge them, and
// transfer numbers, so that no transfer is handled twice. Plain values; one thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "sdk/core/engine/common/fifo.hpp"

namespace sluice::agentlib {

// Packet numbers wrap, so they are compared as RFC 1982 says.
constexpr std::int32_t packets_between(std::uint32_t from, std::uint32_t to) noexcept {
  return static_cast<std::int32_t>(to - from);
}

// The packets that have arrived, in the form of the frame fields `next` and `map`.
class PacketWindow {
 public:
  // Returns false if the packet is so late that it may have left the map by the next frame.
  bool add(std::uint32_t packet) noexcept {
    const std::int32_t ahead = map_ == 0 ? 64 : packets_between(next_ - 1, packet);
    if (ahead > 0) {
      map_ = (ahead < 64 ? map_ << ahead : 0) | 1;
      next_ = packet + 1;
    } else if (ahead > -64) {
      map_ |= std::uint64_t{1} << -ahead;
    }
    return ahead > -32;
  }
  std::uint32_t next() const noexcept { return next_; }
  std::uint64_t map() const noexcept { return map_; }

 private:
  std::uint32_t next_ = 0;
  std::uint64_t map_ = 0;
};

// The transfers that are finished. Remembers `span` numbers and treats lower ones as finished,
// because a sender's open transfers are never further apart.
class TransferWindow {
 public:
  // The spans on which senders rely without and with an allowance; see Path.
  static constexpr std::uint64_t kTransfers = 256;
  static constexpr std::uint64_t kScaledTransfers = 4096;

  explicit TransferWindow(std::uint64_t span = kTransfers) noexcept : span_(span) {}

  bool has(std::uint64_t transfer) const noexcept {
    if (transfer > highest_) return false;
    const auto gap = std::ranges::lower_bound(gaps_, transfer, {}, &Gap::last);
    return has_left(transfer) || gap == gaps_.end() || transfer < gap->first;
  }
  // Whether the number is so low that it is no longer remembered.
  bool has_left(std::uint64_t transfer) const noexcept {
    return transfer < highest_ && highest_ - transfer >= span_;
  }
  void add(std::uint64_t transfer) {
    if (transfer <= highest_) return fill_gap(transfer);
    if (transfer != highest_ + 1) {
      // Forgotten gaps are erased only when they fill half of the list, which keeps this cheap.
      const auto middle = gaps_.begin() + (std::ssize(gaps_) / 2);
      if (!gaps_.empty() && has_left(middle->last)) gaps_.erase(gaps_.begin(), middle + 1);
      gaps_.push_back({highest_ + 1, transfer - 1});
    }
    highest_ = transfer;
  }
  void clear() noexcept {
    highest_ = 0;
    gaps_.clear();
  }

 private:
  // Consecutive transfers that are not finished.
  struct Gap {
    std::uint64_t first = 0;
    std::uint64_t last = 0;
  };

  void fill_gap(std::uint64_t transfer) {
    if (has(transfer)) return;
    const auto gap = std::ranges::lower_bound(gaps_, transfer, {}, &Gap::last);
    const Gap below{gap->first, transfer - 1};
    gap->first = transfer + 1;
    const auto above = gap->first > gap->last ? gaps_.erase(gap) : gap;
    if (below.first <= below.last) gaps_.insert(above, below);
  }

  std::uint64_t span_;
  std::uint64_t highest_ = 0;
  std::vector<Gap> gaps_;  // in rising order, all below `highest_`
};

// Numbers the transfers of a sender, and decides when the next transfer may begin.
class TransferNumbers {
 public:
  explicit TransferNumbers(std::uint64_t first) : next_(first), oldest_(first) {}

  // `extra` is Path::extra_messages().
  bool may_begin(std::uint32_t extra = 0) const noexcept {
    if (next_ - oldest_ < TransferWindow::kTransfers) return true;
    return extra != 0 && open_ < TransferWindow::kTransfers + extra &&
           next_ - oldest_ < TransferWindow::kScaledTransfers;
  }
  std::uint64_t begin() noexcept {
    ++open_;
    return next_++;
  }
  void end(std::uint64_t transfer) {
    --open_;
    if (transfer == oldest_ && ended_.empty()) {
      ++oldest_;
      return;
    }
    while (ended_.size() <= transfer - oldest_)
      ended_.push(0);
    ended_[transfer - oldest_] = 1;
    for (; !ended_.empty() && ended_.front() != 0; ++oldest_)
      ended_.drop_front();
  }
  std::uint64_t next() const noexcept { return next_; }
  std::uint64_t oldest() const noexcept { return oldest_; }
  // Returns the transfers after oldest() that have ended.
  std::vector<std::uint64_t> ended() const {
    std::vector<std::uint64_t> transfers;
    for (std::size_t i = 0; i < ended_.size(); ++i)
      if (ended_[i] != 0) transfers.push_back(oldest_ + i);
    return transfers;
  }

 private:
  std::uint64_t next_;
  std::uint64_t oldest_;  // that has not ended
  std::uint32_t open_ = 0;
  Fifo<std::uint8_t> ended_;  // whether each transfer from `oldest_` on has ended
};

}  // namespace sluice::agentlib
