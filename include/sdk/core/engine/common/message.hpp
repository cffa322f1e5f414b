// Messages in memory. A received message is a single block: the struct of the C interface, then the
// payload, into which pieces are copied as they arrive. Any thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <new>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "sdk/core/engine/common/blocks.hpp"
#include "sluice/agent.h"
#include "sluice/base/bytes.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/wire/job_option.hpp"
#include "sluice/wire/trace_context.hpp"

namespace sluice::agentlib {

using Bytes = std::span<const std::byte>;

class PeerIdentity;
struct CallContext;
struct Message;

// When a message gets its handler: see turns.hpp.
struct Rank {
  static constexpr std::uint8_t kInvited = SLUICE_HIGHEST_PRIORITY + 1;  // it was invited

  std::uint64_t since_ns = 0;  // when it began to wait, also at its sender
  std::uint8_t priority = 0;
};

// Is notified when the program frees a request, so that the requester does not wait in vain.
class RequestOwner {
 public:
  virtual ~RequestOwner() = default;
  virtual void freed(std::uint64_t request, bool wants_answer) noexcept = 0;
  // The handler of a message that is no request has ended.
  virtual void done(Message& message, bool has_failed, std::uint16_t code) noexcept = 0;
  virtual bool is_awaited(std::uint64_t request) noexcept = 0;
};

struct Message : sluice_message {
  std::weak_ptr<RequestOwner> owner;
  std::uint64_t sent_to = 0;  // the first 7 bytes of the id that the sender addressed
  // A routed tool call takes a slot of this capability, and `sent_to` is its MCP server.
  std::uint64_t function = 0;
  std::shared_ptr<const std::string> capability_name;  // that `capability` points to
  std::shared_ptr<const PeerIdentity> caller;          // nullptr: it came in clear
  std::size_t block_bytes = 0;                         // of memory, with the payload
  // All receivers of a plaintext broadcast get the same number. Other messages have 0.
  std::uint64_t broadcast = 0;
  std::uint64_t mark = 0;  // belongs to the visitor of Admission::visit_new()
  Rank turn;
  std::uint32_t place = 0;                // that it takes: the index of its HandlerSlots; 0: none
  std::atomic<bool> is_answered = false;  // by the program, which may ask from any thread
  bool was_read = false;                  // a first part: the program has read the last one
  // The handler's latest reply, or one of its checkpoints, was too large. Any thread may set these.
  std::atomic<bool> has_oversized_reply = false;
  std::atomic<bool> has_oversized_checkpoint = false;
  // Its handler has ended, so later calls do not inherit its context. Any thread may set this.
  std::atomic<bool> is_handled = false;
  std::optional<TraceContext> trace;
  std::shared_ptr<const CallContext> context;  // Read it through call_context.hpp.
  std::unique_ptr<const JobOption> job;        // is null unless this is an attempt of a job
  std::atomic<std::uint32_t> lends = 0;        // further owners: see Payload::lend()

  std::byte* bytes() noexcept { return reinterpret_cast<std::byte*>(this + 1); }
  std::uint64_t slot_address() const noexcept { return function != 0 ? function : sent_to; }
  Id sender() const noexcept { return load<Id>(from); }
  // Takes over what the other message's header options contained.
  void take_options_of(Message& other) {
    trace = other.trace;
    job = std::move(other.job);
  }

  struct Free {
    void operator()(Message* message) const noexcept {
      // Pairs with itself: the last owner frees the message after the others have read it.
      if (message->lends.load(std::memory_order_acquire) != 0 &&
          message->lends.fetch_sub(1, std::memory_order_acq_rel) != 0) {
        return;
      }
      const std::size_t bytes = message->block_bytes;
      message->~Message();
      give_block(message, bytes);
    }
  };
  // Returns nullptr if there is not enough memory. A zero byte follows the payload.
  static std::unique_ptr<Message, Free> create(std::size_t size) noexcept {
    const std::size_t bytes = sizeof(Message) + size + 1;
    void* block = take_block(bytes);
    if (block == nullptr) return nullptr;
    std::unique_ptr<Message, Free> message(new (block) Message{});
    message->block_bytes = bytes;
    message->data = message->bytes();
    message->size = size;
    message->bytes()[size] = std::byte{0};
    return message;
  }
};
using MessagePtr = std::unique_ptr<Message, Message::Free>;

// Counts a number of bytes in a total for as long as this object exists.
class Counted {
 public:
  Counted() = default;
  Counted(std::uint64_t& total, std::uint64_t bytes) noexcept : total_(&total), bytes_(bytes) {
    total += bytes;
  }
  Counted(Counted&& other) noexcept { *this = std::move(other); }
  Counted& operator=(Counted&& other) noexcept {
    std::swap(total_, other.total_);
    std::swap(bytes_, other.bytes_);
    return *this;
  }
  ~Counted() {
    if (total_ != nullptr) *total_ -= bytes_;
  }

 private:
  std::uint64_t* total_ = nullptr;
  std::uint64_t bytes_ = 0;
};

// The payload of a message to be sent: the program's memory, a copy, or bytes of another message.
class Payload {
 public:
  Payload() = default;
  static Payload borrow(Bytes bytes) noexcept {
    Payload payload;
    payload.bytes_ = bytes;
    return payload;
  }
  static Payload copy(Bytes bytes) {
    Payload payload;
    payload.own_ = make_block(bytes.size());
    if (!bytes.empty()) std::memcpy(payload.own_.get(), bytes.data(), bytes.size());
    payload.bytes_ = {payload.own_.get(), bytes.size()};
    return payload;
  }

  // Bytes of a received message, which stays in memory for as long as this object needs it.
  static Payload lend(Message& message, Bytes bytes) noexcept {
    Payload payload = borrow(bytes);
    message.lends.fetch_add(1, std::memory_order_relaxed);
    payload.lender_.reset(&message);
    return payload;
  }
  static Payload own(Block memory, std::size_t size) noexcept {
    Payload payload;
    payload.own_ = std::move(memory);
    payload.bytes_ = {payload.own_.get(), size};
    return payload;
  }
  static Payload compressed(Block memory, std::size_t size) noexcept {
    Payload payload = own(std::move(memory), size);
    payload.is_compressed_ = true;
    return payload;
  }
  // A view of the same bytes, valid as long as this object exists.
  Payload view() const noexcept {
    Payload payload = borrow(bytes_);
    payload.is_compressed_ = is_compressed_;
    return payload;
  }

  bool is_compressed() const noexcept { return is_compressed_; }
  Bytes bytes() const noexcept { return bytes_; }
  std::uint32_t size() const noexcept { return static_cast<std::uint32_t>(bytes_.size()); }

 private:
  Block own_;
  MessagePtr lender_;
  Bytes bytes_;
  bool is_compressed_ = false;
};

}  // namespace sluice::agentlib
