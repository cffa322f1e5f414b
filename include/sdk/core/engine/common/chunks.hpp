// Puts the chunks of a stream in order, and joins them for a program that wants one message. The
// caller uses this for replies, and the server for requests. The C API calls a chunk a part. One
// thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/limits.hpp"
#include "sdk/core/engine/common/memory_budget.hpp"
#include "sdk/core/engine/common/message.hpp"
#include "sluice/wire/frame_views.hpp"

namespace sluice::agentlib {

// Limits the unacknowledged chunks of a stream.
struct ChunkWindow {
  // A writer that has waited continues when this many chunks fit behind the next one.
  static constexpr std::uint32_t kResumeChunks = (limits::kMaxChunksInFlight / 2) - 1;

  // What the path adds to the fixed limits.
  std::uint32_t extra_chunks = 0;
  std::uint32_t extra_bytes = 0;

  static ChunkWindow on(const auto& path) noexcept {
    return {path.extra_messages(), path.extra_bytes()};
  }
  bool has_room(std::uint32_t chunks, std::uint64_t bytes,
                const MemoryBudget& memory) const noexcept {
    return chunks < std::min(limits::kMaxChunksInFlight + extra_chunks, limits::kMaxScaledChunks) &&
           bytes < limits::kMaxChunkBytesInFlight + extra_bytes &&
           bytes <= memory.stream_limit(bytes);
  }
};

// Lets the buffer of a stream grow only as far as the program has shown that it reads. The next
// stream from the same agent starts with that size, if it follows soon.
class ReadAhead {
 public:
  // Call this for a stream of which the program has read so many chunks. Returns the most that it
  // has recently read of any stream.
  std::uint64_t record(std::uint64_t read, std::uint64_t now_ns) noexcept {
    if (now_ns >= until_ns_ || 2 * read >= read_) {
      read_ = now_ns < until_ns_ ? std::max(read, read_) : read;
      until_ns_ = now_ns + kNsPerSecond;
    }
    return read_;
  }

 private:
  std::uint64_t read_ = 0;
  std::uint64_t until_ns_ = 0;
};

// A message whose parts may arrive in any order.
struct PartsIn {
  std::uint32_t next_part = 0;  // the number of the chunk that pop_next() returns next
  std::map<std::uint32_t, MessagePtr> early;  // parts that wait for those before them
  std::vector<MessagePtr> parts;              // in order, to be joined or read
  std::uint64_t head_start = UINT64_MAX;      // the lowest result of ReadAhead::record() so far
  bool has_ended = false;  // The last chunk has been put in order, or the stream has failed.
  bool is_full = false;    // takes_more() refuses chunks until half of them are read.

  // Returns how many chunks like the one in this frame may wait, either for the program or for a
  // missing chunk. On a long path they arrive in larger bursts, and their size is the limit.
  static std::uint32_t max_ahead(FragmentView frame) noexcept {
    constexpr std::uint64_t kChunkCost = limits::kMaxChunkBytesInFlight / limits::kMaxScaledChunks;
    if (!frame.is_scaled()) return limits::kMaxChunksInFlight;
    return limits::kMaxChunksInFlight +
           static_cast<std::uint32_t>(limits::kMaxChunkBytesInFlight /
                                      (frame.message_bytes() + kChunkCost));
  }
  // Whether there is room for a further part beside `unread` ones. After the limit was reached,
  // there is none until half of the parts are read: the other agent discovers free room only by
  // trying again.
  bool takes_more(FragmentView frame, std::size_t unread, const MemoryBudget& memory,
                  ReadAhead& reader, std::uint64_t now_ns) noexcept {
    if (unread == 0 && !frame.is_chunk()) return true;
    const std::uint64_t read = next_part - std::min<std::size_t>(next_part, unread);
    // A slow stream must not grow with a later, fast one, or its chunks would take that one's place
    // on the link.
    head_start = std::min(head_start, reader.record(read, now_ns));
    const std::uint64_t limit = std::min<std::uint64_t>(
        limits::kMaxChunksInFlight + (2 * std::max(read, head_start)), max_ahead(frame));
    // The other chunks are assumed to have the size of this one.
    const std::uint64_t size = frame.message_bytes();
    const std::uint64_t max_bytes =
        memory.stream_limit((std::max(unread, parts.size()) + early.size()) * size);
    const unsigned shift = is_full ? 1 : 0;
    is_full = unread >= limit || unread > limit >> shift || unread * size > max_bytes >> shift;
    return !is_full &&
           (!frame.is_chunk() || (frame.chunk_number() - next_part) * size <= max_bytes);
  }
  // Returns whether the chunk is not needed, because it has arrived or the stream has ended.
  bool has(std::uint32_t part) const {
    return has_ended || part < next_part || early.contains(part);
  }
  // Returns the chunk if it is the next one. Otherwise it is kept for pop_next().
  MessagePtr put_in_order(MessagePtr chunk) {
    if (const std::uint32_t part = chunk->part; part != next_part) {
      early.emplace(part, std::move(chunk));
      return nullptr;
    }
    ++next_part;
    return chunk;
  }
  // Removes and returns the next part in order, or nullptr if it has not arrived.
  MessagePtr pop_next() {
    if (early.empty() || early.begin()->first != next_part) return nullptr;
    ++next_part;
    return std::move(early.extract(early.begin()).mapped());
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
