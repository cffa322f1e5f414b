// Several published records in one message. Each has a length of four bytes, whose highest bit says
// that a TraceContext precedes the payload. Plain functions; any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>

#include "sdk/core/engine/message.hpp"

namespace sluice::agentlib {

struct BatchedRecord {
  static constexpr std::size_t kMaxPerBatch = 256;
  static constexpr std::uint32_t kTraced = 1U << 31;
  static_assert(sizeof(TraceContext) == 25);

  Bytes payload;
  std::optional<TraceContext> trace;

  std::size_t size() const noexcept {
    return sizeof(Big32) + (trace ? sizeof(TraceContext) : 0) + payload.size();
  }

  // Returns the end of what it has written.
  std::byte* write(std::byte* to) const noexcept {
    store(to, Big32(static_cast<std::uint32_t>(payload.size()) | (trace ? kTraced : 0)));
    if (trace) store(to + sizeof(Big32), *trace);
    if (!payload.empty()) std::memcpy(to + size() - payload.size(), payload.data(), payload.size());
    return to + size();
  }

  // Removes the first record from `rest`. Returns nullopt if there is no complete one.
  static std::optional<BatchedRecord> take(Bytes& rest) noexcept {
    if (rest.size() < sizeof(Big32)) return std::nullopt;
    const std::uint32_t word = load<Big32>(rest.data()).get();
    const std::size_t head = sizeof(Big32) + ((word & kTraced) != 0 ? sizeof(TraceContext) : 0);
    if (rest.size() < head + (word & ~kTraced)) return std::nullopt;
    BatchedRecord record{rest.subspan(head, word & ~kTraced), std::nullopt};
    if ((word & kTraced) != 0) record.trace = load<TraceContext>(rest.data() + sizeof(Big32));
    rest = rest.subspan(record.size());
    return record;
  }
};

}  // namespace sluice::agentlib
