// A message that a Sender delivers, with the state of its delivery, and the interface of its
// originator. One thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/message.hpp"
#include "sdk/core/engine/common/timers.hpp"
#include "sdk/core/engine/transport/path_size.hpp"
#include "sdk/core/engine/transport/ranges.hpp"
#include "sdk/core/engine/transport/windows.hpp"
#include "sluice/wire/frame_writers.hpp"

namespace sluice::agentlib {

struct Outgoing;

// The originator of a message. It supplies the header fields that the transport does not interpret.
class MessageSource {
 public:
  // The Sender prefetches this much of a source, which is about the size of a Call.
  static constexpr std::size_t kPrefetchedBytes = 832;

  // Is called for each fragment as it is sent, after the transport has filled in its own fields.
  virtual void complete_frame(FragmentWriter frame, bool is_repeated, std::uint64_t now_ns) = 0;
  // Writes the Outgoing::option_bytes of header options that precede the first fragment.
  virtual void write_options(std::span<std::byte> to) const = 0;
  // Sets or removes the trailer of a message with Outgoing::may_have_trailer, before its first
  // fragment goes to a process. If it returns false, the Sender holds the message and asks again.
  virtual bool settle_trailer(Outgoing& /*message*/, std::uint64_t /*now_ns*/) { return true; }
  // Returns bytes that end with the trailer, which is a context block with an optional filler.
  virtual Bytes trailer() const noexcept { return {}; }

 protected:
  ~MessageSource() = default;
};

// A message on its way to another agent.
struct Outgoing : InBlock {
  FrameKind kind = FrameKind::kPiece;
  std::uint8_t flags = 0;  // frame_flag
  std::uint16_t type = 0;
  std::uint8_t priority = SLUICE_NORMAL_PRIORITY;
  std::uint8_t option_bytes = 0;  // before the piece with offset 0, which is so much shorter
  bool is_recorded = false;       // that piece has the flag trace
  bool is_ordered = false;  // The receiver releases it after the earlier ones of its sequence().
  std::uint32_t part = 0;
  // This many bytes of MessageSource::trailer() follow the payload as a part of the message.
  std::uint16_t trailer_bytes = 0;
  bool may_have_trailer = false;  // MessageSource::settle_trailer() decides about it.
  bool isolates_trailer = false;  // Routers can read the fragments, so the block starts a new one.
  bool avoids_copies = false;     // A timeout causes a short probe instead of a retransmission.
  Payload payload;
  std::uint64_t transfer = 0;  // set by the Sender, except for replies, parts and cancellations
  MessageSource* source = nullptr;  // is null for replies, parts and cancellations
  std::uint64_t key = 0;            // routing key
  Counted memory;                   // of a reply or part

  // Returns the size of the message on the wire.
  std::uint32_t size() const noexcept { return payload.size() + trailer_bytes; }
  // Returns where the block begins. Before that, an empty payload has one filler byte.
  std::uint32_t block_offset() const noexcept { return std::max(payload.size(), 1U); }
  bool is_numbered() const noexcept {
    return kind == FrameKind::kPiece && (flags & (frame_flag::kReply | frame_flag::kPart)) == 0;
  }
  // Whether it is a further part of a message, not of a reply.
  bool is_own_part() const noexcept {
    return kind == FrameKind::kPiece &&
           (flags & (frame_flag::kReply | frame_flag::kPart)) == frame_flag::kPart;
  }
  bool is_chunk() const noexcept {
    return kind == FrameKind::kPiece && (flags & frame_flag::kPart) != 0;
  }
  // Returns whether it is a chunk that can share a datagram with others, such as a token.
  bool is_small_chunk() const noexcept { return is_chunk() && payload.size() < PathSize::kLeast; }
  bool has_bytes_to_send() const noexcept { return !lost.empty() || next < size(); }
  // Returns whether the receiver has repeatedly lacked capacity for this reply or chunk. It then
  // gets only one short fragment at a time, until one is acknowledged.
  bool is_stalled() const noexcept { return holds >= 3 && !is_numbered(); }
  // Whether it belongs to the same message or reply in parts.
  bool is_beside(const Outgoing& other) const noexcept {
    return transfer == other.transfer && kind == other.kind && !is_numbered() &&
           is_own_part() == other.is_own_part();
  }
  // The parts of each message or reply form a sequence, and so do all whole messages.
  using Sequence = std::pair<std::uint64_t, bool>;
  Sequence sequence() const noexcept { return {is_numbered() ? 0 : transfer, is_own_part()}; }
  bool precedes(const Outgoing& other) const noexcept {
    return std::pair(transfer, part) < std::pair(other.transfer, other.part);
  }
  std::uint32_t options_at(std::uint32_t offset) const noexcept {
    return offset == 0 ? option_bytes : 0;
  }
  // Whether the other agent certainly does not have the whole message.
  bool is_certainly_missing() const noexcept { return !begun || next < size() || denied == sent; }

  // Large messages take turns, and each occupies its full size at the receiver from the start.
  bool needs_reservation() const noexcept {
    return payload.size() > (16U << 10) && !is_reserved && is_numbered() && !is_ordered;
  }

  // Returns whether only other messages hold this one up: nothing of it is in flight or paused.
  bool is_waiting_for_turn() const noexcept { return in_flight == 0 && hold_ns == 0; }
  // Returns when a fragment was last acknowledged, or 0 if none was.
  std::uint64_t acknowledged_ns() const noexcept { return heard_ns; }
  // Returns whether any bytes were sent twice; with a `packet`, in that packet or an earlier one.
  bool was_resent() const noexcept { return first_repeat != 0; }
  bool was_resent_by(std::uint32_t packet) const noexcept {
    return was_resent() && packets_between(first_repeat, packet) >= 0;
  }
  // After Sender::restart(), a message may wait for proof that no process has received it. These
  // return whether it does, and until when (otherwise kNever).
  bool awaits_proof() const noexcept { return proof_due_ns != kNever; }
  std::uint64_t proof_deadline_ns() const noexcept { return proof_due_ns; }

  static constexpr std::size_t kTracked = 16;

  // The members below are for use by the Sender only.
  std::array<std::uint32_t, kTracked> packets{};  // numbers of the first packets; 0: not delivered
  std::size_t index = 0;                          // in Sender::messages_
  std::uint32_t next = 0;                         // first byte that was never sent
  std::vector<Range> lost;                        // to be sent again
  std::uint32_t in_flight = 0;                    // packets
  std::uint32_t short_probes = 0;                 // among those packets
  std::uint32_t sent = 0;                         // packets
  std::uint32_t denied = 0;                       // packets that certainly did not arrive
  std::uint32_t first_packet = 0;
  std::uint32_t last_packet = 0;
  std::uint32_t follows = 0;       // the first packet of its latest shared datagram; 0: none
  std::uint32_t follower = 0;      // its own packet in that datagram
  std::uint32_t first_repeat = 0;  // the first packet with bytes that were sent before; 0: none
  std::uint64_t heard_ns = 0;      // when a fragment was last acknowledged; 0: none yet
  std::uint64_t hold_ns = 0;       // nothing is sent before this time
  std::uint64_t proof_due_ns = kNever;  // see proof_deadline_ns()
  std::uint16_t passed = 0;             // by more urgent messages, while it had no number
  std::uint8_t holds = 0;               // calls of hold_longer()
  bool begun = false;
  bool queued = false;  // for a turn, or behind the leader of its lane
  bool is_leader = false;
  bool is_reserved = false;  // It counts in Sender::reserved_bytes_.
};

}  // namespace sluice::agentlib
