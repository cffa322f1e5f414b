// One type for each kind of frame, which names the fields by what they mean in that kind. The SDK
// reads frames only through these views, and writes them through frame_writers.hpp. A view refers
// to a Frame that must outlive it. Pass views by value. Whoever constructs the view of a kind has
// checked the kind. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "sluice/wire/frame.hpp"

namespace sluice {

// The fields that all kinds have. Probes and lists of open requests have no others.
class FrameView {
 public:
  explicit FrameView(const Frame& frame) noexcept : frame_(&frame) {}
  explicit FrameView(const Frame&&) = delete;

  FrameKind kind() const noexcept { return raw().kind(); }
  // Returns 0 if the frame needs no acknowledgement.
  std::uint32_t packet() const noexcept { return raw().packet.get(); }
  // Returns the number of the message or offer. A refusal repeats it, whatever the kind is.
  std::uint64_t transfer() const noexcept { return raw().transfer.get(); }
  // Identifies the sender's process.
  std::uint64_t incarnation() const noexcept { return raw().incarnation.get(); }
  // Returns whether the sender knows any process of the receiver.
  bool knows_receiver() const noexcept { return raw().heard.get() != 0; }
  // Returns whether the sender addresses the receiver's process with this incarnation.
  bool is_addressed_to(std::uint64_t receiver) const noexcept {
    return raw().heard.get() == static_cast<std::uint32_t>(receiver);
  }
  // These two acknowledge the packets of the process that the frame is addressed to. Bit n of the
  // map says that the packet next_expected_packet() - 1 - n has arrived.
  std::uint32_t next_expected_packet() const noexcept { return raw().next.get(); }
  std::uint64_t arrived_packets() const noexcept { return raw().map.get(); }
  std::uint16_t credit_kib() const noexcept { return raw().credit.get(); }
  // Returns the number of the payload key, or 0.
  std::uint16_t payload_key() const noexcept { return raw().key.get(); }

  bool states_features() const noexcept { return !knows_receiver() || is_ack_or_accept(); }
  // Returns the sender's agent_feature word, if states_features() is true.
  std::uint32_t features() const noexcept {
    return knows_receiver() ? raw().extra.get() : static_cast<std::uint32_t>(raw().map.get());
  }
  // Returns whether the receiver may send its next one-way message without an offer.
  bool allows_run() const noexcept { return is_ack_or_accept() && has(frame_flag::kAgain); }
  // Returns whether this is a refusal with this reason.
  bool refuses(RefuseReason reason) const noexcept {
    return kind() == FrameKind::kRefuse && raw().extra.get() == std::to_underlying(reason);
  }

 protected:
  const Frame& raw() const noexcept { return *frame_; }
  bool has(unsigned flags) const noexcept { return (raw().flags & flags) != 0; }

 private:
  bool is_ack_or_accept() const noexcept {
    return kind() == FrameKind::kAck || kind() == FrameKind::kAccept;
  }

  const Frame* frame_;
};

// What offers and fragments both say about their message.
class MessageView : public FrameView {
 public:
  explicit MessageView(FrameView frame) noexcept : FrameView(frame) {}

  // Returns the program's own tag, or in an error reply an error_type.
  std::uint16_t message_type() const noexcept { return raw().message_type.get(); }
  std::uint32_t message_bytes() const noexcept { return raw().size.get(); }
  // Returns whether the message was numbered like an offer, because its receiver was not known.
  bool is_direct() const noexcept { return (transfer() & kCallTransfer) != 0; }
  bool wants_reply() const noexcept { return has(frame_flag::kAnswerWanted); }
  // Returns whether this is the first chunk of a stream.
  bool starts_stream() const noexcept { return has(frame_flag::kMore) && !has_records(); }
  // Returns whether the message has ordered records; see RecordsView.
  bool has_records() const noexcept { return raw().flags == frame_flag::kRecords; }

  // Applies to offers, and to fragments that start a transfer. A timeout of 0 means none.
  std::uint32_t timeout_ms() const noexcept { return raw().extra.get(); }
  // Only offers and direct messages have an age, which is the time since the call's first offer.
  bool has_age() const noexcept { return raw().next.get() != 0; }
  std::uint32_t age_ms() const noexcept { return raw().next.get() - 1; }
  // Returns the age rounded up, or 0 if it is unknown.
  std::uint32_t max_age_ms() const noexcept { return raw().next.get(); }
  // Applies to frames to a capability. Returns the tag of a gateway client, or 0.
  std::uint32_t replica_tag() const noexcept {
    return static_cast<std::uint32_t>(raw().map.get() >> 32);
  }
};

class OfferView : public MessageView {
 public:
  explicit OfferView(FrameView frame) noexcept : MessageView(frame) {}

  // Returns whether an offer to one agent is for the capability in its routing key.
  bool is_targeted() const noexcept { return has(frame_flag::kTargeted); }
};

class FragmentView : public MessageView {
 public:
  explicit FragmentView(FrameView frame) noexcept : MessageView(frame) {}

  // Returns whether the flags fit together, and a payload of this size lies within the message. The
  // other functions rely on this.
  bool is_valid(std::size_t bytes) const noexcept {
    const std::uint32_t size = message_bytes();
    if (offset() > size || bytes > size - offset() || (bytes == 0 && size != 0) || transfer() == 0)
      return false;
    if (has(frame_flag::kMore))
      return !has(frame_flag::kReply | frame_flag::kPart) || has_records();
    return !is_chunk() || is_reply() || chunk_number() != 0;
  }
  std::uint32_t offset() const noexcept { return raw().offset.get(); }
  bool is_reply() const noexcept { return has(frame_flag::kReply); }
  // Returns whether this is a chunk of a reply, or a chunk of a request after the first one.
  bool is_chunk() const noexcept { return has(frame_flag::kPart) && !has_records(); }
  // Returns whether this is a whole message or a first chunk, and not a reply.
  bool starts_transfer() const noexcept {
    return !has(frame_flag::kReply | frame_flag::kPart) || has_records();
  }
  bool is_post() const noexcept { return has(frame_flag::kPost); }
  // A request asks whether the next one may skip its offer, and a reply allows that.
  bool continues_run() const noexcept { return has(frame_flag::kAgain); }

  // Applies if starts_transfer() is true.
  bool is_single_record() const noexcept { return raw().flags == frame_flag::kSingleRecord; }

  // These apply to replies and chunks. Chunks are numbered from 0.
  std::uint32_t chunk_number() const noexcept { return raw().extra.get(); }
  bool is_last_chunk() const noexcept { return has(frame_flag::kLastPart); }
  bool is_error() const noexcept { return has(frame_flag::kError); }
  // Returns whether the stream's window follows a long path.
  bool is_scaled() const noexcept { return has(frame_flag::kScaled); }
};

// A fragment for which has_records() is true.
class RecordsView : public FragmentView {
 public:
  explicit RecordsView(FragmentView fragment) noexcept : FragmentView(fragment) {}

  // Returns the distance to the sender's oldest open transfer.
  std::uint64_t distance() const noexcept { return record_type::distance(message_type()); }
  bool is_batch() const noexcept { return (message_type() & record_type::kBatch) != 0; }
};

class AckView : public FrameView {
 public:
  explicit AckView(FrameView frame) noexcept : FrameView(frame) {}

  // Returns the bytes that may be in transit beyond the credit, or 0 for fixed windows.
  std::uint64_t allowance_bytes() const noexcept { return raw().transfer.get(); }
  // Returns the low bits of the number of datagrams that the sender's socket has dropped.
  std::uint16_t socket_drops() const noexcept { return raw().message_type.get(); }
  // Returns how many more messages the sender can queue, plus 1. It is 0 in earlier releases.
  std::uint32_t queue_space_plus_one() const noexcept { return raw().offset.get(); }
  // Returns how many messages wait at a slow sender, or kStalledQueue.
  std::uint32_t backlog() const noexcept { return raw().size.get(); }
};

class AcceptView : public FrameView {
 public:
  explicit AcceptView(FrameView frame) noexcept : FrameView(frame) {}

  // Returns whether the offer was refused before, and has now reached the front of the queue.
  bool is_invitation() const noexcept { return raw().size.get() == kInvitationSize; }
  // Returns whether an invitation comes from a replica that an operator has drained.
  bool is_drained() const noexcept { return raw().offset.get() == 1; }
  // Returns a special message type of the caller's offers that the replica supports, or 0.
  std::uint16_t confirmed_type() const noexcept { return raw().message_type.get(); }
  // Returns the first four bytes of a stand-in's replica_id(), or 0. Invitations have none.
  std::uint32_t replica_tag() const noexcept { return raw().offset.get(); }
};

// The details of the refusal kBusy.
struct BusyAnswer {
  // The agent has room, but the message must wait for a handler or for the agent's successor.
  bool is_at_work = false;
  bool is_leaving = false;      // The agent is shutting down, or has withdrawn the capability.
  bool has_ticket = false;      // The message has a position in the agent's queue.
  bool is_own_message = false;  // The agent belongs to the same client as the caller.
  // With a ticket, this is the number of waiting messages, or kStalledQueue.
  std::uint32_t queue_length = 0;

  bool announces_successor() const noexcept { return is_leaving && is_at_work; }
};

class RefusalView : public FrameView {
 public:
  explicit RefusalView(FrameView frame) noexcept : FrameView(frame), packet_(raw().offset.get()) {}

  // reason() relies on this.
  bool has_known_reason() const noexcept {
    return raw().extra.get() != 0 && raw().extra.get() <= kMaxRefuseReason;
  }
  RefuseReason reason() const noexcept { return static_cast<RefuseReason>(raw().extra.get()); }
  // Returns 0 if an offer is refused.
  std::uint32_t refused_packet() const noexcept { return packet_; }
  // Returns the refusal as it applies to another packet that has shared the refused one's datagram.
  RefusalView for_packet(std::uint32_t other) const noexcept {
    RefusalView refusal = *this;
    refusal.packet_ = other;
    return refusal;
  }

  // Applies to kBusy.
  BusyAnswer busy() const noexcept {
    const std::uint16_t type = raw().message_type.get();
    return {.is_at_work = raw().size.get() == kAtWorkSize,
            .is_leaving = type == busy_type::kLeaving,
            .has_ticket = type == busy_type::kKeepsTurn,
            .is_own_message = type == busy_type::kOwnMessage,
            .queue_length = raw().next.get()};
  }
  // Applies to kDenied and kNoKey. Returns a denied_type, or 0.
  std::uint16_t denial() const noexcept { return raw().message_type.get(); }
  // Applies to kSuperseded. Returns the later incarnation of the receiver that the sender knows.
  std::uint64_t later_incarnation() const noexcept { return raw().transfer.get(); }

 private:
  std::uint32_t packet_;
};

// No message has this number, so a cancel frame with it cancels nothing. Every release acknowledges
// such a frame. With a payload, it is the introduction of a stand-in.
inline constexpr std::uint64_t kNoTransfer = 0;

// Its transfer() is the message whose delivery or reply is no longer wanted.
class CancelView : public FrameView {
 public:
  explicit CancelView(FrameView frame) noexcept : FrameView(frame) {}
};

// The frame of a hello or a welcome.
class HandshakeView : public FrameView {
 public:
  explicit HandshakeView(FrameView frame) noexcept : FrameView(frame) {}

  // Returns the transfer number of the offer that has caused the handshake, or 0.
  std::uint64_t offer() const noexcept { return raw().transfer.get(); }
};

}  // namespace sluice
