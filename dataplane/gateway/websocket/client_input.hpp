// Collects a client's incomplete WebSocket message, and charges the client's account for it and for
// the uploaded parts that wait for the engine. Use it from one thread only.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "dataplane/gateway/agents/pool.hpp"
#include "dataplane/gateway/websocket/frame_format.hpp"

namespace sluice::gateway {

class ClientInput {
 public:
  struct Message {
    std::string bytes;
    // If the message has exceeded a memory limit, this is set, and `bytes` has only the header.
    std::optional<Failure> refusal;
  };

  // Nothing is charged before this call.
  void open_account(std::shared_ptr<Account> account) { memory_.emplace(std::move(account)); }
  bool has_account() const noexcept { return memory_.has_value(); }
  void move_to(std::shared_ptr<Account> account) noexcept {
    if (memory_) memory_->move_to(std::move(account));
  }

  bool is_collecting() const noexcept { return !message_.empty(); }
  void collect(std::string_view bytes) {
    if (no_memory_) return;
    message_ += bytes;
    // Frames that free memory are short, and must pass when there is none.
    if (!memory_ || message_.size() <= kMaxHelloBytes) return;
    no_memory_ = memory_->try_set(unsent_bytes_ + message_.size());
    if (!no_memory_) return;
    message_.resize(kFrameHeaderBytes);
    message_.shrink_to_fit();
    memory_->set(unsent_bytes_);
  }
  // Returns the collected message, which is no longer charged.
  Message pop_message() {
    Message whole{.bytes = {}, .refusal = std::exchange(no_memory_, std::nullopt)};
    whole.bytes.swap(message_);
    if (memory_) memory_->set(unsent_bytes_);
    return whole;
  }

  // Charges for a part of the message that has just been completed, unless that exceeds a limit.
  std::optional<Failure> try_add_unsent(std::size_t bytes) {
    auto refusal = memory_ ? memory_->try_set(unsent_bytes_ + bytes) : std::nullopt;
    if (!refusal) unsent_bytes_ += bytes;
    return refusal;
  }
  void remove_unsent(std::size_t bytes) noexcept {
    unsent_bytes_ -= bytes;
    if (memory_) memory_->set(unsent_bytes_ + message_.size());
  }
  // Returns a refusal if the account has no memory for a part of a reply with this size.
  std::optional<Failure> check_reply(std::size_t bytes) const {
    return bytes <= kMaxHelloBytes || !memory_ ? std::nullopt : memory_->excess(bytes);
  }

 private:
  std::optional<MemoryCharge> memory_;  // This charge covers `message_` and the unsent parts.
  std::size_t unsent_bytes_ = 0;
  std::string message_;
  std::optional<Failure> no_memory_;  // This is set if `message_` has exceeded a memory limit.
};

}  // namespace sluice::gateway
