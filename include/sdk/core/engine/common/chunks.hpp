// Puts the chunks of a stream in order, and joins them for a program that wants one message. The
// caller uses this for replies, and the server for requests. The C API calls a chunk a part. One
// thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/memory_budget.hpp"
#include "sdk/core/engine/common/message.hpp"

namespace sluice::agentlib {

// A message whose parts may arrive in any order.
struct PartsIn {
  static constexpr std::uint32_t kMostAhead = 64;  // parts that the program has not fetched

  std::uint32_t next_part = 0;  // the number of the chunk that take_next() returns next
  std::vector<std::pair<std::uint32_t, MessagePtr>> early;  // parts that wait for those before them
  std::vector<MessagePtr> parts;                            // in order, to be joined or read
  bool has_ended = false;  // The last chunk has been put in order, or the stream has failed.
  bool is_full = false;    // takes_more() refuses chunks until half of them are read.

  // Whether there is room for a further part beside `unread` ones. After the limit was reached,
  // there is none until half of the parts are read: the other agent discovers free room only by
  // trying again.
  bool takes_more(std::size_t unread) noexcept {
    is_full = unread >= kMostAhead || (is_full && unread > kMostAhead / 2);
    return !is_full;
  }
  auto find_early(std::uint32_t part) {
    return std::ranges::find(early, part, [](const auto& one) { return one.first; });
  }
  // Returns whether the chunk is not needed, because it has arrived or the stream has ended.
  bool has(std::uint32_t part) {
    return has_ended || part < next_part || find_early(part) != early.end();
  }
  // Removes and returns the next part in order, or nullptr if it has not arrived.
  MessagePtr take_next() {
    const auto next = find_early(next_part);
    if (next == early.end()) return nullptr;
    MessagePtr message = std::move(next->second);
    early.erase(next);
    ++next_part;
    return message;
  }
};

// Joins streams, and keeps the total size of the chunks that wait to be joined.
class ChunkJoiner {
 public:
  explicit ChunkJoiner(MemoryBudget& memory) noexcept : memory_(memory) {}

  std::uint64_t bytes() const noexcept { return bytes_; }
  // Call this for the chunks that are added to PartsIn::parts in order to be joined.
  void add(std::uint64_t bytes) noexcept { bytes_ += bytes; }
  // Turns PartsIn::parts into one message, which stays in the memory budget but leaves bytes().
  // Returns null, and keeps the chunks, if allocation fails.
  MessagePtr join(PartsIn& in);
  // Frees all chunks of the stream, and releases them from the memory budget. `were_added` says
  // whether add() has counted them, so that bytes() must shrink too.
  void discard(PartsIn& in, bool were_added = true);

 private:
  MemoryBudget& memory_;  // discard() releases the chunks from this budget.
  std::uint64_t bytes_ = 0;
};

}  // namespace sluice::agentlib
