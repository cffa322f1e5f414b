// The refuse frames that wait to be sent. They need no Peer, and are sent only once: the other
// agent's retransmission causes another one. One thread.
#pragma once

#include <cstdint>

#include "sdk/core/engine/common/counters.hpp"
#include "sdk/core/engine/common/fifo.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/wire/frame_views.hpp"

namespace sluice::agentlib {

struct Refusal {
  Id to;
  // The refused message or offer. It is 0 in the announcement of a successor, and the later
  // incarnation with kSuperseded.
  std::uint64_t transfer = 0;
  std::uint32_t heard = 0;   // the low half of the incarnation of `to`
  std::uint32_t packet = 0;  // the refused packet, or 0 if an offer is refused
  RefuseReason reason = RefuseReason::kNone;
  std::uint16_t type = 0;   // a busy_type or a denied_type
  bool is_at_work = false;  // See BusyAnswer.
};

inline Refusal refusal_of(const Id& to, FrameView frame, RefuseReason reason,
                          std::uint16_t type = 0) noexcept {
  return {.to = to,
          .transfer = frame.transfer(),
          .heard = static_cast<std::uint32_t>(frame.incarnation()),
          .packet = frame.packet(),
          .reason = reason,
          .type = type};
}

class Refusals {
 public:
  explicit Refusals(Counters& tally) : tally_(tally) {}

  // Refuses a frame, and increments `counter`. A full queue drops the refusal, as a network might.
  void refuse(const Id& to, FrameView frame, RefuseReason reason, Counter counter,
              std::uint16_t type = 0);
  // Counts the refusal as kRefusedFull if the reason is kBusy, and otherwise as kRefusedOther.
  void refuse(const Id& to, FrameView frame, RefuseReason reason);
  // Refuses a frame as kBusy without a ticket, so that its sender backs off, but does not give up.
  void postpone(const Id& to, FrameView frame, Counter counter);
  // Refuses a frame whose sender is not authorised, and counts it as kRefusedCaller. `why` is a
  // denied_type. The reason is kDenied, or kNoKey for plaintext, which older releases understand.
  void deny(const Id& to, FrameView frame, std::uint16_t why);
  // Tells the sender of a frame that a later process has its name, and counts kRefusedOther.
  void supersede(const Id& to, FrameView frame, std::uint64_t later_incarnation);
  // Adds a refusal without counting it, even if the queue is full.
  void push(const Refusal& refusal) { queue_.push(refusal); }
  bool is_full() const noexcept { return queue_.size() >= kMaxQueued; }
  // Frames that can be omitted leave the second half to the others.
  bool is_half_full() const noexcept { return queue_.size() >= kMaxQueued / 2; }
  bool empty() const noexcept { return queue_.empty(); }
  Refusal pop() { return queue_.pop(); }

 private:
  static constexpr std::size_t kMaxQueued = 8192;  // This covers a whole window of messages.

  Counters& tally_;
  Fifo<Refusal> queue_;
};

}  // namespace sluice::agentlib
