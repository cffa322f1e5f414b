// Sends the frames of one worker. Each port has a buffer, which is sent after each burst.
// If a port or bond member is congested, its frames wait in a class queue, which is emptied before
// newer frames are sent. A frame's owner is read only then. While no port is congested, the queues
// cost nothing per message. If the transmit queue of a port belongs to another worker, the frames
// go through that worker's ring. Worker only; never allocates after creation.
//
// A frame is counted as sent when it is added (in the burst's tally). If it then has to wait, it is
// subtracted again, and counted when it is sent or dropped. The role, traffic class and ingress
// port needed for this are its tag. A frame that waits, or goes to another worker, carries its tag
// in the mbuf (hash.usr), which nothing else uses on egress.
#pragma once

#include <rte_mbuf.h>

#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <memory>
#include <utility>

#include "dataplane/pipeline/batch.hpp"
#include "dataplane/pipeline/port_change.hpp"
#include "dataplane/pipeline/ports.hpp"
#include "dataplane/pipeline/tally.hpp"
#include "dataplane/pipeline/transmit_backlog.hpp"

namespace sluice::dataplane {

// For each choice among four rows, the permutations that move the chosen ones to the front.
struct alignas(kCacheLineBytes) Packing {
  std::array<std::uint32_t, 8> pointers;  // by their halves
  std::array<std::uint32_t, 4> words;
};
inline constexpr std::array<Packing, 16> kPackings = [] {
  std::array<Packing, 16> all{};
  for (unsigned rows = 0; rows < all.size(); ++rows) {
    std::size_t to = 0;
    for (unsigned row = 0; row < 4; ++row) {
      if ((rows >> row & 1) == 0) continue;
      all[rows].pointers[2 * to] = 2 * row;
      all[rows].pointers[2 * to + 1] = 2 * row + 1;
      all[rows].words[to++] = row;
    }
  }
  return all;
}();

class Egress {
 public:
  // The capacity of one buffer. When copies are delivered, a buffer is sent as soon as it holds a
  // full burst, so at most kMaxBurst - 1 frames stay in the buffer, and the rest of the burst adds
  // at most as many again.
  static constexpr std::uint32_t kBuffer = 2 * kMaxBurst - 2;

  // `counters` and `ports` must outlive this object.
  Egress(const PortTable& ports, const std::array<PortEgress, kMaxPorts>& ways,
         link::WorkerCounters& counters);

  // Call between two bursts. Frames that wait for a port that is left are dropped (kPortDown).
  void change(PortChange& change) noexcept;

  // Returns a bit for each port that accepts a frame now without queueing: it is reachable, its
  // link is up, and no frame waits for it.
  std::uint32_t clear_ports() const noexcept {
    return reachable_ & ~backlogged_ & ports_.up.load(std::memory_order_relaxed);
  }
  // Returns a bit for each port that is reachable and whose link is up.
  std::uint32_t usable_ports() const noexcept {
    return reachable_ & ports_.up.load(std::memory_order_relaxed);
  }
  // Returns whether the port or bond member for this message is so congested that the message
  // would be dropped at once. If so, the caller must drop it.
  bool refuses(const Adjacency& way, std::uint16_t source_port, std::uint16_t destination_port,
               const Envelope& envelope) noexcept {
    return (backlogged_ >> way.port & 1) != 0 &&
           has_no_room(way, static_cast<std::uint16_t>(source_port ^ destination_port), envelope);
  }

  // Adds a frame of length `bytes` to the buffer of `port`, which must be usable. The caller has
  // already counted the frame under its role.
  void add(unsigned port, rte_mbuf* frame, std::uint32_t bytes, std::uint32_t tag) noexcept {
    Buffer& buffer = touch(port);
    buffer.bytes += Words{bytes};
    buffer.tag[buffer.count] = tag;
    buffer.frame[buffer.count++] = frame;
  }
  // The same for eight frames.
  void add(unsigned port, rte_mbuf* const* frames, Words bytes, Words tags) noexcept {
    Buffer& buffer = touch(port);
    const std::uint32_t count = buffer.count;
    buffer.count = count + kRows;
    buffer.bytes += bytes;
    store(&buffer.tag[count], tags);
    std::memcpy(&buffer.frame[count], frames, kRows * sizeof(rte_mbuf*));
  }
  // The same for those of eight frames that the mask chooses.
  void add_rows(unsigned port, rte_mbuf* const* frames, Words mask, Words bytes,
                Words tags) noexcept {
    Buffer& buffer = touch(port);
    const unsigned rows = rows_of(mask);
    std::uint32_t count = buffer.count;
    const auto four = [&](rte_mbuf* const* from, unsigned chosen, cpu::Block their_tags) {
      const Packing& packing = kPackings[chosen];
      store(&buffer.frame[count],
            cpu::shuffle_words(load<Words>(from), load<Words>(&packing.pointers)));
      store(&buffer.tag[count], cpu::shuffle_words(their_tags, load<cpu::Block>(&packing.words)));
      count += static_cast<std::uint32_t>(std::popcount(chosen));
    };
    four(frames, rows & 15, cpu::low_block(tags));
    four(frames + 4, rows >> 4, cpu::high_block(tags));
    buffer.count = count;
    buffer.bytes += bytes & mask;
  }
  static constexpr std::uint32_t tag(unsigned ingress, FrameRole role,
                                     unsigned traffic_class) noexcept {
    return ingress | static_cast<std::uint32_t>(role) << 8 | traffic_class << 16;
  }
  std::uint32_t buffered(unsigned port) const noexcept { return buffer_[port].count; }

  // Sends all buffers. Called after each burst, before its tally is published.
  void flush(Tally& tally) noexcept {
    for (std::uint32_t left = touched_; left != 0; left &= left - 1)
      flush_port(static_cast<unsigned>(std::countr_zero(left)), tally);
    touched_ = 0;
  }
  void flush_port(unsigned port, Tally& tally) noexcept;

  // Sends complete frames through the port in mbuf->port (a DPDK port id). They come from the
  // manager (`foreign` is true), or from other workers, which have tagged them.
  void send_complete(rte_mbuf** frames, unsigned n, bool foreign) noexcept;

  // Sends frames from the class queues if the ports accept them, and drops the frames for ports
  // whose link went down. Also sends the bonds' LACP frames. Returns true if any frame left a
  // queue.
  bool drain() noexcept {
    if ((backlogged_ | bonds_) == 0) [[likely]]
      return false;
    return drain_all();
  }
  bool idle() const noexcept { return backlogged_ == 0; }
  // At shutdown: drops all waiting frames (kShutdown).
  void drop_all() noexcept;

  // Returns a bit for each worker whose ring has received frames since the last call.
  std::uint64_t take_wakeups() noexcept { return std::exchange(wakeups_, 0); }

 private:
  struct alignas(kCacheLineBytes) Buffer {
    Words bytes{};  // the sum of these
    std::uint32_t count = 0;
    // add_rows() writes beyond the last frame.
    std::array<rte_mbuf*, kBuffer + kRows> frame;
    std::array<std::uint32_t, kBuffer + kRows> tag;
  };

  Buffer& touch(unsigned port) noexcept {
    touched_ |= 1U << port;
    return buffer_[port];
  }
  bool own_queue(unsigned port) const noexcept { return ways_[port].tx_queue != kNoQueue; }
  bool is_bond(unsigned port) const noexcept { return (bonds_ >> port & 1) != 0; }
  // `member` is 0 for a port that is not a bond. Null if nobody watches the queue.
  QueueProgress* progress(unsigned port, unsigned member) const noexcept {
    const PortEgress& way = ways_[port];
    return way.paths == nullptr ? nullptr : &way.paths->progress(member)[way.tx_queue];
  }
  unsigned give(std::uint16_t dpdk_port, unsigned port, rte_mbuf** frames, unsigned n) noexcept;
  void count_transmitted(unsigned port, rte_mbuf* const* frames, unsigned sent, unsigned n,
                         std::uint64_t bytes) noexcept;
  unsigned offer(unsigned port, rte_mbuf** frames, std::uint32_t* tags, unsigned n,
                 std::uint64_t bytes) noexcept;
  unsigned pass_on(unsigned port, rte_mbuf** frames, unsigned n) noexcept;
  bool has_no_room(const Adjacency& way, std::uint16_t udp_ports,
                   const Envelope& envelope) noexcept;
  void wait(unsigned port, rte_mbuf* frame) noexcept;
  void enqueue(unsigned port, rte_mbuf* frame) noexcept;
  void count_overflow(unsigned port, unsigned member) noexcept;
  void lose(rte_mbuf* frame, unsigned port, DropReason reason) noexcept;
  bool drain_all() noexcept;
  bool drain_port(unsigned port) noexcept;
  bool drain_outlet(unsigned port, unsigned member) noexcept;
  void note_offer(unsigned port, unsigned member, bool accepted) noexcept;
  void spare_buffers(unsigned port, unsigned member) noexcept;
  void drop_port(unsigned port, DropReason reason) noexcept;
  void leave_port(unsigned port, DropReason reason) noexcept;
  void count_sent(std::uint32_t tag) noexcept;
  void send_run(unsigned port, rte_mbuf** frames, unsigned n) noexcept;

  // In egress_bond.cpp.
  unsigned member_for(unsigned port, const rte_mbuf& frame) const noexcept;
  void follow_bond(unsigned port) noexcept;
  void send_controls(unsigned port, bool has_posts) noexcept;
  void change_members(unsigned port, MemberSet members) noexcept;
  bool is_open(unsigned port, unsigned member) noexcept;
  unsigned give_to_member(unsigned port, unsigned member, rte_mbuf** frames, unsigned n) noexcept;
  unsigned offer_to_bond(unsigned port, rte_mbuf** frames, std::uint32_t* tags,
                         unsigned n) noexcept;

  const PortTable& ports_;
  link::WorkerCounters& counters_;
  std::uint32_t touched_ = 0;     // bit per port whose buffer is not empty
  std::uint32_t backlogged_ = 0;  // bit per port for which frames wait in a class queue
  std::uint32_t reachable_ = 0;
  std::uint32_t direct_ = 0;    // bit per port that has a queue of this worker, and is no bond
  std::uint32_t bonds_ = 0;     // the same for bonds
  unsigned first_drained_ = 0;  // the port with which drain_all() begins
  std::uint64_t tsc_hz_;
  std::uint64_t wakeups_ = 0;
  std::array<PortEgress, kMaxPorts> ways_{};
  std::array<std::unique_ptr<TransmitBacklog>, kMaxPorts> backlog_;  // only for reachable ports
  std::array<Buffer, kMaxPorts> buffer_;
};

}  // namespace sluice::dataplane
