// Tracks what must be acknowledged to one peer, and when. Every frame to the peer acknowledges the
// latest 64 packets. Offers have no packet number, so each is confirmed by an accept frame. Has no
// clock; one thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/fifo.hpp"
#include "sdk/core/engine/common/timers.hpp"
#include "sdk/core/engine/transport/path.hpp"
#include "sdk/core/engine/transport/windows.hpp"
#include "sluice/wire/frame_views.hpp"

namespace sluice::agentlib {

class Acknowledgements {
 public:
  // Records the frame's packet. Unless `is_urgent`, the acknowledgement waits briefly for a frame
  // that can carry it.
  void add(FragmentView frame, bool is_urgent, std::uint64_t now_ns);
  // Like add(), for a packet that may be bulk data. In a steady flow, its acknowledgement waits for
  // `bulk.delay_ns`, unless much has arrived by then.
  struct Bulk {
    std::uint32_t bytes = 0;
    bool is_awaited = false;  // The acknowledgement completes a call, or lets a stream continue.
    std::uint64_t delay_ns = 0;
    std::uint32_t credit_bytes = 0;
  };
  void add_bulk(FragmentView frame, const Bulk& bulk, std::uint64_t now_ns);
  // Returns the delay that the peer has allowed for bulk data, or 0.
  std::uint64_t allowed_delay_ns() const noexcept { return allowed_delay_ns_; }
  void allow_delay(std::uint64_t ns) noexcept {
    allowed_delay_ns_ = std::min(ns, AllowedAckDelay::kMaxNs);
  }
  // Records the packet of a cancel frame, and acknowledges it at once.
  void add_cancel(CancelView frame) noexcept {
    if (frame.packet() != 0) packets_.add(frame.packet());
    is_due_ = true;
  }
  // Makes an acknowledgement due, so that the peer's next turn sends it.
  void send_now() noexcept { is_due_ = true; }
  bool is_due() const noexcept { return is_due_; }
  // Returns when the delayed acknowledgement becomes due, or kNever if there is none.
  std::uint64_t next_ns() const noexcept { return due_ns_; }
  // Makes the delayed acknowledgement due if its time has come.
  void advance(std::uint64_t now_ns) noexcept { is_due_ |= now_ns >= due_ns_; }
  const PacketWindow& packets() const noexcept { return packets_; }
  // Call this when a frame has carried packets(). Nothing is due afterwards, unless accept frames
  // wait.
  void mark_sent() noexcept {
    first_unacknowledged_ = bulk_bytes_ = 0;
    if (!accepts_.empty()) return;
    is_due_ = false;
    due_ns_ = kNever;
  }

  // Packets that have left packets() unacknowledged overflow into frames of their own.
  bool has_overflow() const noexcept { return !overflow_.empty(); }
  PacketWindow pop_overflow() { return overflow_.pop(); }

  // Fragments acknowledge packets too, but only an acknowledgement frame states the allowance and
  // the socket's drops. Returns whether one is needed, which it regularly is on a busy long path.
  bool must_state_limits(std::uint64_t drops, bool is_busy_long_path) const noexcept {
    constexpr std::uint32_t kIntervalPackets = 128;
    return (drops != stated_drops_ ||
            (is_busy_long_path && packets().next() - stated_at_ >= kIntervalPackets)) &&
           packets().map() != 0;
  }
  void note_limits_stated(std::uint64_t drops) noexcept {
    stated_drops_ = drops;
    stated_at_ = packets().next();
  }

  // Queues an accept frame, which is sent when the acknowledgement is due.
  void add_accept(std::uint64_t transfer) { accepts_.push_back(transfer); }
  void remove_accept(std::uint64_t transfer) {
    if (!accepts_.empty()) std::erase(accepts_, transfer);
  }
  void clear_accepts() noexcept { accepts_.clear(); }
  std::size_t accept_count() const noexcept { return accepts_.size(); }
  // Removes the newest queued accept frame, and returns its transfer number.
  std::uint64_t pop_accept() noexcept {
    const std::uint64_t transfer = accepts_.back();
    accepts_.pop_back();
    return transfer;
  }

  // Call this when the peer has restarted.
  void forget_packets() {
    packets_ = {};
    overflow_.clear();
    allowed_delay_ns_ = 0;
  }

 private:
  // Like add_any_packet(), but faster for a packet that continues the unacknowledged ones.
  void add_packet(std::uint32_t packet);
  // Adds the number to `packets_`. If that would push out unacknowledged packets, or the packet is
  // very late, these go to `overflow_`.
  void add_any_packet(std::uint32_t packet);

  PacketWindow packets_;                // which of the latest 64 packets have arrived
  Fifo<PacketWindow> overflow_;         // at most 64 windows, each of which needs its own frame
  std::vector<std::uint64_t> accepts_;  // the transfer numbers of the queued accept frames
  SteadyFlow flow_;
  SteadyFlow awaited_flow_;  // the packets with Bulk::is_awaited
  std::uint64_t allowed_delay_ns_ = 0;
  std::uint64_t due_ns_ = kNever;
  std::uint64_t stated_drops_ = 0;
  std::uint32_t stated_at_ = 0;             // the next packet when the limits were last stated
  std::uint32_t first_unacknowledged_ = 0;  // the lowest packet since mark_sent(), or 0
  std::uint32_t bulk_bytes_ = 0;            // from add_bulk() since mark_sent()
  bool is_due_ = false;
};

}  // namespace sluice::agentlib
