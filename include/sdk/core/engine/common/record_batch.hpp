// Several published records in one message. Each has a length of four bytes, whose highest bit says
// that a trace context precedes the payload. Plain functions; any thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>

#include "sdk/core/engine/common/message.hpp"

namespace sluice::agentlib {

struct BatchedRecord {
  static constexpr std::size_t kMaxPerBatch = 256;
  static constexpr std::uint32_t kTraced = 1U << 31;

  // The encoded W3C trace context, which follows the length of a traced record.
  struct TraceHeader {
    std::array<std::uint8_t, 16> trace_id;
    std::array<std::uint8_t, 8> parent_id;
    std::uint8_t flags;
    std::uint8_t state_bytes;  // The tracestate follows this header.
  };
  static_assert(sizeof(TraceHeader) == 26);
  // The offset of the tracestate from the start of a traced record.
  static constexpr std::size_t kStateOffset = sizeof(Big32) + sizeof(TraceHeader);

  Bytes payload;
  std::optional<TraceContext> trace;

  // Returns the encoded size, including the length and the trace context.
  std::size_t size() const noexcept {
    return (trace ? kStateOffset + trace->state.text().size() : sizeof(Big32)) + payload.size();
  }

  // Encodes the record into size() bytes, and returns their end.
  std::byte* write(std::byte* to) const noexcept {
    store(to, Big32(static_cast<std::uint32_t>(payload.size()) | (trace ? kTraced : 0)));
    if (trace) {
      const auto state_bytes = static_cast<std::uint8_t>(trace->state.text().size());
      store(to + sizeof(Big32),
            TraceHeader{trace->trace_id, trace->parent_id, trace->flags, state_bytes});
      std::memcpy(to + kStateOffset, trace->state.c_str(), state_bytes);
    }
    if (!payload.empty()) std::memcpy(to + size() - payload.size(), payload.data(), payload.size());
    return to + size();
  }

  // Removes the first record from `rest`. Returns nullopt if there is no complete one.
  static std::optional<BatchedRecord> take(Bytes& rest) {
    if (rest.size() < sizeof(Big32)) return std::nullopt;
    const std::uint32_t word = load<Big32>(rest.data()).get();
    std::size_t head = sizeof(Big32);
    BatchedRecord record;
    if ((word & kTraced) != 0) {
      if (rest.size() < kStateOffset) return std::nullopt;
      const auto header = load<TraceHeader>(rest.data() + head);
      const std::string_view text(reinterpret_cast<const char*>(rest.data()), rest.size());
      record.trace = TraceContext{header.trace_id, header.parent_id, header.flags,
                                  TraceState(text.substr(kStateOffset, header.state_bytes))};
      head = kStateOffset + header.state_bytes;
    }
    if (rest.size() < head + (word & ~kTraced)) return std::nullopt;
    record.payload = rest.subspan(head, word & ~kTraced);
    rest = rest.subspan(head + record.payload.size());
    return record;
  }
};

}  // namespace sluice::agentlib
