// Records which numbers have arrived from another agent: packet numbers, to acknowledge them, and
// transfer numbers, so that no transfer is handled twice. Plain values; one thread.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>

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

// The transfers that are finished. Remembers kTransfers numbers and treats lower ones as finished,
// because a sender's open transfers are never further apart.
class TransferWindow {
 public:
  static constexpr std::uint64_t kTransfers = 256;

  bool has(std::uint64_t transfer) const noexcept {
    if (transfer > highest_) return false;
    const std::uint64_t age = highest_ - transfer;
    return age >= kTransfers || (words_[age / 64] >> age % 64 & 1) != 0;
  }
  // Whether the number is so low that it is no longer remembered.
  bool has_left(std::uint64_t transfer) const noexcept {
    return transfer < highest_ && highest_ - transfer >= kTransfers;
  }
  void add(std::uint64_t transfer) noexcept {
    if (transfer > highest_) {
      shift(transfer - highest_);
      highest_ = transfer;
    }
    const std::uint64_t age = highest_ - transfer;
    if (age < kTransfers) words_[age / 64] |= std::uint64_t{1} << age % 64;
  }

 private:
  void shift(std::uint64_t by) noexcept {
    if (by >= kTransfers) {
      words_ = {};
      return;
    }
    for (; by >= 64; by -= 64)
      words_ = {0, words_[0], words_[1], words_[2]};
    if (by == 0) return;
    for (std::size_t i = words_.size(); i-- > 0;)
      words_[i] = words_[i] << by | (i == 0 ? 0 : words_[i - 1] >> (64 - by));
  }

  std::uint64_t highest_ = 0;
  std::array<std::uint64_t, kTransfers / 64> words_{};  // bit n: highest_ - n
};

// Numbers the transfers of a sender, and decides when the next transfer may begin.
class TransferNumbers {
 public:
  explicit TransferNumbers(std::uint64_t first) : next_(first), oldest_(first) {}

  bool may_begin() const noexcept { return next_ - oldest_ < TransferWindow::kTransfers; }
  std::uint64_t begin() noexcept { return next_++; }
  void end(std::uint64_t transfer) noexcept {
    ended_[transfer / 64 % ended_.size()] |= std::uint64_t{1} << transfer % 64;
    while (oldest_ < next_ && take_ended(oldest_))
      ++oldest_;
  }
  std::uint64_t next() const noexcept { return next_; }
  std::uint64_t oldest() const noexcept { return oldest_; }

 private:
  bool take_ended(std::uint64_t transfer) noexcept {
    std::uint64_t& word = ended_[transfer / 64 % ended_.size()];
    const std::uint64_t bit = std::uint64_t{1} << transfer % 64;
    const bool was = (word & bit) != 0;
    word &= ~bit;
    return was;
  }

  std::uint64_t next_;
  std::uint64_t oldest_;  // that has not ended
  std::array<std::uint64_t, TransferWindow::kTransfers / 64> ended_{};
};

}  // namespace sluice::agentlib
