// What the manager and the workers tell each other about the transmitters of one port. A port has
// one transmitter, and a bond has one for each member. The manager says which members to use and
// posts their LACP frames; each worker reports how its own transmit queues fare.
#pragma once

#include <rte_mbuf.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "sluice/base/cacheline.hpp"
#include "sluice/route/limits.hpp"

namespace sluice::dataplane {

inline constexpr unsigned kMaxTransmitters = 8;

// The members of a bond by position. It fits into one word, so workers see each change as a whole.
class alignas(std::uint64_t) MemberSet {
 public:
  void add(std::size_t position, std::uint16_t dpdk_port, bool active) noexcept {
    bits_ |= std::uint64_t{dpdk_port | kPresent | (active ? kActive : 0U)} << 8 * position;
  }
  bool has(std::size_t position) const noexcept { return (byte(position) & kPresent) != 0; }
  bool is_active(std::size_t position) const noexcept { return (byte(position) & kActive) != 0; }
  std::uint16_t dpdk_port(std::size_t position) const noexcept {
    return static_cast<std::uint16_t>(byte(position) & (kPresent - 1));
  }
  friend bool operator==(MemberSet, MemberSet) = default;

 private:
  static constexpr unsigned kPresent = 0x40, kActive = 0x80;
  static_assert(kMaxPorts <= kPresent);

  unsigned byte(std::size_t position) const noexcept { return bits_ >> 8 * position & 0xff; }

  std::uint64_t bits_ = 0;
};

// One transmit queue of one device. Its worker writes the fields with link::add() or relaxed
// stores.
struct alignas(kCacheLineBytes) QueueProgress {
  std::uint64_t accepted = 0;  // frames that the driver took; counted only for bond members
  std::uint64_t dropped = 0;   // frames that found no room in front of the queue
  // The time for which the driver has refused every frame. It grows only while the worker keeps
  // offering frames, so neither an idle port nor a hung worker looks like a hung NIC.
  std::uint64_t stalled_tsc = 0;
  std::uint64_t refused_tsc = 0;  // the time of the latest refusal
};

class TransmitPaths {
 public:
  // `bond_members` is 0 for other ports.
  explicit TransmitPaths(std::size_t bond_members) noexcept
      : bond_members_(static_cast<unsigned>(bond_members)) {}
  ~TransmitPaths() {
    for (auto& frame : posted_)
      rte_pktmbuf_free(frame.load(std::memory_order_relaxed));
  }
  TransmitPaths(const TransmitPaths&) = delete;
  TransmitPaths& operator=(const TransmitPaths&) = delete;

  unsigned bond_members() const noexcept { return bond_members_; }

  // `settle_us`: how long a congested member needs to send the frames that are in its rings.
  // A member that is no longer in the set may be closed after an RCU grace period.
  void set_members(MemberSet members, std::uint32_t settle_us) noexcept {
    if (members == members_.load(std::memory_order_relaxed)) return;
    settle_us_.store(settle_us, std::memory_order_relaxed);
    members_.store(members, std::memory_order_release);  // pairs with members()
  }
  MemberSet members() const noexcept { return members_.load(std::memory_order_acquire); }
  std::uint32_t settle_us() const noexcept { return settle_us_.load(std::memory_order_relaxed); }

  // Has any worker send the frame through this member, ahead of all waiting frames. Replaces a
  // frame that no worker has taken.
  void post(std::size_t position, rte_mbuf* frame) noexcept {
    // Both operations pair with the exchanges below.
    rte_pktmbuf_free(posted_[position].exchange(frame, std::memory_order_acq_rel));
    has_posts_.store(true, std::memory_order_release);
  }
  // Returns true to the one worker that must call take() for each member.
  bool claim_posts() noexcept {
    return has_posts_.load(std::memory_order_relaxed) &&
           has_posts_.exchange(false, std::memory_order_acquire);
  }
  rte_mbuf* take(std::size_t position) noexcept {
    return posted_[position].exchange(nullptr, std::memory_order_acq_rel);
  }

  // By transmit queue.
  std::array<QueueProgress, kMaxWorkers>& progress(std::size_t position) noexcept {
    return progress_[position];
  }

 private:
  const unsigned bond_members_;
  std::atomic<MemberSet> members_{MemberSet()};
  std::atomic<std::uint32_t> settle_us_{0};
  std::atomic<bool> has_posts_{false};
  std::array<std::atomic<rte_mbuf*>, kMaxTransmitters> posted_{};
  std::array<std::array<QueueProgress, kMaxWorkers>, kMaxTransmitters> progress_{};
};
static_assert(std::atomic<MemberSet>::is_always_lock_free);

}  // namespace sluice::dataplane
