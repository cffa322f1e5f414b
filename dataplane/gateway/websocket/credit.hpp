// Tracks the flow-control credit of one WebSocket call in both directions. Use it from one thread
// only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>

#include "dataplane/gateway/websocket/frame_channel.hpp"

namespace sluice::gateway {

// Returns how much credit a call frame or part frame uses.
constexpr std::int64_t cost_of(std::string_view payload, bool is_last) noexcept {
  return payload.empty() && is_last ? 0 : std::max<std::int64_t>(std::ssize(payload), 1024);
}

class CallCredit {
 public:
  bool may_send() const noexcept { return send_credit_ > 0; }
  // Deducts a frame that the gateway has sent.
  void spend(std::string_view payload, bool is_last) noexcept {
    send_credit_ -= cost_of(payload, is_last);
  }
  // Adds the bytes of the client's credit frame.
  void add(std::uint64_t bytes) noexcept {
    constexpr std::int64_t kMax = std::int64_t{1} << 50;
    const auto more = static_cast<std::int64_t>(std::min<std::uint64_t>(bytes, kMax));
    send_credit_ = std::min(send_credit_ + more, kMax);
  }

  // Deducts a frame from the client's credit. Without credit, it closes and returns false.
  bool charge(FrameChannel& channel, const ClientFrame& frame) {
    const std::int64_t cost = cost_of(frame.payload, frame.is_last);
    if (cost != 0 && receive_credit_ <= 0) {
      channel.close_for_violation("a chunk was sent without flow-control credit");
      return false;
    }
    receive_credit_ -= cost;
    owed_ += cost;
    return true;
  }
  // Returns the used credit to the client once it reaches 256 KiB. Call this only when none of the
  // client's parts is queued.
  void replenish(FrameChannel& channel, std::uint32_t call) {
    constexpr std::int64_t kStep = 256 << 10;
    if (owed_ < kStep) return;
    receive_credit_ += owed_;
    const auto bytes = static_cast<std::uint64_t>(std::exchange(owed_, 0));
    channel.send(Kind::kCredit, call, JsonWriter::object().member("bytes", bytes).take());
  }

 private:
  static constexpr std::int64_t kFirstCredit = 1 << 20;

  std::int64_t send_credit_ = kFirstCredit;     // The gateway may still send this much.
  std::int64_t receive_credit_ = kFirstCredit;  // The client may still send this much.
  std::int64_t owed_ = 0;  // The client has used this much since it last got credit.
};

}  // namespace sluice::gateway
