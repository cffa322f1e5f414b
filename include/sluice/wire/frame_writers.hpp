// One writer for each kind of frame. These are the counterparts of the views in frame_views.hpp,
// which explain the fields. A writer refers to a Frame that starts as zeros and must outlive it.
// Pass writers by value. Any thread.
#pragma once

#include <cstdint>
#include <utility>

#include "sluice/wire/frame_views.hpp"

namespace sluice {

// Writes the fields that all kinds have.
class HeaderWriter {
 public:
  explicit HeaderWriter(Frame& frame) noexcept : frame_(&frame) {}

  FrameView view() const noexcept { return FrameView(*frame_); }
  void set_kind(FrameKind kind) noexcept {
    raw().version_and_kind =
        static_cast<std::uint8_t>(agent_frame::kVersion << 4 | std::to_underlying(kind));
  }
  void set_packet(std::uint32_t packet) noexcept { raw().packet.set(packet); }
  void set_incarnation(std::uint64_t sender) noexcept { raw().incarnation.set(sender); }
  void address_to(std::uint64_t receiver_incarnation) noexcept {
    raw().heard.set(static_cast<std::uint32_t>(receiver_incarnation));
  }
  void set_next_expected_packet(std::uint32_t packet) noexcept { raw().next.set(packet); }
  void set_arrived_packets(std::uint64_t map) noexcept { raw().map.set(map); }
  // A frame that is addressed to no process has the features in place of the arrived packets.
  void set_unaddressed_features(std::uint32_t features) noexcept { raw().map.set(features); }
  void set_credit_kib(std::uint16_t kib) noexcept { raw().credit.set(kib); }
  void set_payload_key(std::uint16_t key) noexcept { raw().key.set(key); }

 protected:
  Frame& raw() const noexcept { return *frame_; }

 private:
  Frame* frame_;
};

// Writes what offers and fragments both say about their message.
class MessageWriter : public HeaderWriter {
 public:
  using HeaderWriter::HeaderWriter;

  // `flags` are frame_flag values.
  void set_flags(std::uint8_t flags) noexcept { raw().flags = flags; }
  void set_transfer(std::uint64_t transfer) noexcept { raw().transfer.set(transfer); }
  void set_message_type(std::uint16_t type) noexcept { raw().message_type.set(type); }
  void set_message_bytes(std::uint32_t bytes) noexcept { raw().size.set(bytes); }
  void set_timeout_ms(std::uint32_t ms) noexcept { raw().extra.set(ms); }
  void set_age_ms(std::uint32_t ms) noexcept { raw().next.set(ms + 1); }
  // Call this after set_unaddressed_features(), which clears the tag.
  void add_replica_tag(std::uint32_t tag) noexcept {
    raw().map.set(raw().map.get() | std::uint64_t{tag} << 32);
  }
};

class OfferWriter : public MessageWriter {
 public:
  using MessageWriter::MessageWriter;

  void mark_targeted() noexcept { raw().flags |= frame_flag::kTargeted; }
  // Routers use this to look beyond the preferred replicas.
  void set_earlier_offers(std::uint32_t count) noexcept { raw().offset.set(count); }
};

// Also writes cancel frames, which the transport sends like empty messages.
class FragmentWriter : public MessageWriter {
 public:
  using MessageWriter::MessageWriter;

  std::uint32_t packet() const noexcept { return raw().packet.get(); }
  std::uint32_t offset() const noexcept { return raw().offset.get(); }
  void set_offset(std::uint32_t offset) noexcept { raw().offset.set(offset); }
  // This replaces the timeout, which replies and later chunks do not have.
  void set_chunk_number(std::uint32_t number) noexcept { raw().extra.set(number); }
  void mark_scaled() noexcept { raw().flags |= frame_flag::kScaled; }
  void clear_post() noexcept { raw().flags &= static_cast<std::uint8_t>(~frame_flag::kPost); }
  void mark_single_record() noexcept { raw().flags |= frame_flag::kSingleRecord; }
  // This replaces the flags and the message type; see RecordsView.
  void mark_records(std::uint64_t distance, bool is_batch) noexcept {
    set_flags(frame_flag::kRecords);
    set_message_type(record_type::of(distance, is_batch));
  }
};

// Writes what acknowledgements and accept frames have in common.
class AnswerWriter : public HeaderWriter {
 public:
  using HeaderWriter::HeaderWriter;

  void set_features(std::uint32_t features) noexcept { raw().extra.set(features); }
  void allow_run() noexcept { raw().flags = frame_flag::kAgain; }
};

class AckWriter : public AnswerWriter {
 public:
  using AnswerWriter::AnswerWriter;

  void set_allowance_bytes(std::uint64_t bytes) noexcept { raw().transfer.set(bytes); }
  void set_socket_drops(std::uint64_t count) noexcept {
    raw().message_type.set(static_cast<std::uint16_t>(count));
  }
  void set_queue_space(std::uint32_t messages) noexcept { raw().offset.set(messages + 1); }
  void set_backlog(std::uint32_t messages) noexcept { raw().size.set(messages); }
};

class AcceptWriter : public AnswerWriter {
 public:
  using AnswerWriter::AnswerWriter;

  void set_transfer(std::uint64_t offer) noexcept { raw().transfer.set(offer); }
  void mark_invitation() noexcept { raw().size.set(kInvitationSize); }
  void mark_drained() noexcept { raw().offset.set(1); }
  void confirm_type(std::uint16_t type) noexcept { raw().message_type.set(type); }
  void set_replica_tag(std::uint32_t tag) noexcept { raw().offset.set(tag); }
};

class RefusalWriter : public HeaderWriter {
 public:
  using HeaderWriter::HeaderWriter;

  void set_reason(RefuseReason reason) noexcept { raw().extra.set(std::to_underlying(reason)); }
  // `type` is a busy_type or a denied_type.
  void set_detail(std::uint16_t type) noexcept { raw().message_type.set(type); }
  // With kSuperseded, this is the later incarnation.
  void set_transfer(std::uint64_t transfer) noexcept { raw().transfer.set(transfer); }
  void set_refused_packet(std::uint32_t packet) noexcept { raw().offset.set(packet); }
  // These two apply to kBusy; see BusyAnswer.
  void mark_at_work() noexcept { raw().size.set(kAtWorkSize); }
  void set_queue_length(std::uint32_t messages) noexcept { raw().next.set(messages); }
};

class HandshakeWriter : public HeaderWriter {
 public:
  using HeaderWriter::HeaderWriter;

  void set_offer(std::uint64_t transfer) noexcept { raw().transfer.set(transfer); }
};

}  // namespace sluice
