// Records what happens to individual messages, for `sluice trace`. Can record all messages of a
// burst at the same time. Finished records go to the manager thread through a ring. One per worker,
// used by that worker only, and only for messages that are traced.
#pragma once

#include <rte_ring.h>
#include <rte_ring_elem.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <utility>

#include "sluice/cpu/cycles.hpp"
#include "sluice/link/drop_reason.hpp"
#include "sluice/link/messages.hpp"

namespace sluice::dataplane {

class TraceRecorder {
 public:
  static constexpr unsigned kSlots = 64;
  static constexpr std::uint16_t kNoEgress = 0xffff;

  struct Subject {
    std::uint64_t received_ns;
    std::uint64_t received_tsc;  // of the message's burst
    std::uint32_t token;         // of the running trace; 0: none
    std::uint16_t tenant;
    bool flagged;  // see link::TimedTrace
    std::uint16_t ingress_port;
    std::uint16_t worker;
    std::uint16_t frame_bytes;
  };
  struct Step {
    link::TraceStage stage;
    link::Verdict verdict;
    DropReason reason = DropReason::kCount;  // with Verdict::kDrop
    std::uint32_t detail = 0;
    std::uint64_t action = 0;
  };

  // The elements of `ring` must have sizeof(link::TimedTrace) bytes. If `ring` is null, the
  // records are discarded.
  explicit TraceRecorder(rte_ring* ring) noexcept : ring_(ring) {}

  void begin(unsigned slot, const Subject& subject, const std::uint8_t* frame,
             std::size_t readable) noexcept {
    trace_[slot] = {};
    trace_[slot].tenant = subject.tenant;
    trace_[slot].flagged = subject.flagged ? 1 : 0;
    received_tsc_[slot] = subject.received_tsc;
    link::TraceRecord& record = trace_[slot].record;
    record.received_ns = subject.received_ns;
    record.token = subject.token;
    record.ingress_port = subject.ingress_port;
    record.egress_port = kNoEgress;
    record.worker = subject.worker;
    record.frame_bytes = subject.frame_bytes;
    record.before_bytes = copy(record.before, frame, readable);
  }

  // The record is also for the running trace with this token.
  void set_token(unsigned slot, std::uint32_t token) noexcept { trace_[slot].record.token = token; }
  bool has_token(unsigned slot) const noexcept { return trace_[slot].record.token != 0; }

  // Adds a step to a record. Steps beyond kMaxTraceSteps are not stored, but the last step always
  // determines the final verdict.
  void step(unsigned slot, const Step& step) noexcept {
    link::TraceRecord& record = trace_[slot].record;
    const std::uint8_t reason = step.verdict == link::Verdict::kDrop
                                    ? static_cast<std::uint8_t>(step.reason)
                                    : std::uint8_t{0};
    if (record.steps < link::kMaxTraceSteps) {
      const std::uint64_t cycles = cpu::cycles() - received_tsc_[slot];
      trace_[slot].cycles[record.steps] =
          static_cast<std::uint32_t>(std::min<std::uint64_t>(cycles, UINT32_MAX));
      record.step[record.steps++] = {.stage = step.stage,
                                     .verdict = step.verdict,
                                     .drop_reason = reason,
                                     .reserved = 0,
                                     .detail = step.detail,
                                     .action = step.action};
    }
    record.final_verdict = std::to_underlying(step.verdict);
    record.final_reason = reason;
  }

  void after(unsigned slot, const std::uint8_t* frame, std::size_t readable,
             std::uint16_t egress_port) noexcept {
    link::TraceRecord& record = trace_[slot].record;
    record.after_bytes = copy(record.after, frame, readable);
    record.egress_port = egress_port;
  }

  // Sends the record to the manager. Returns false if the ring is full or missing.
  bool finish(unsigned slot) noexcept {
    return ring_ != nullptr &&
           rte_ring_sp_enqueue_elem(ring_, &trace_[slot], sizeof trace_[slot]) == 0;
  }

 private:
  static std::uint16_t copy(std::array<std::uint8_t, link::kTraceBytes>& to,
                            const std::uint8_t* from, std::size_t readable) noexcept {
    const std::size_t n = std::min(readable, to.size());
    std::memcpy(to.data(), from, n);
    return static_cast<std::uint16_t>(n);
  }

  rte_ring* ring_;
  std::array<link::TimedTrace, kSlots> trace_;
  std::array<std::uint64_t, kSlots> received_tsc_;
};

}  // namespace sluice::dataplane
