// Memory for messages and their state. The C library gives the pages of freed messages back to the
// kernel, which clears new ones for the next messages, and that takes longer than copying them. So
// freed blocks are kept until they have not been needed for a while. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

namespace sluice::agentlib {

// Like malloc() and free(). `bytes`: the same for both.
void* take_block(std::size_t bytes) noexcept;
void give_block(void* block, std::size_t bytes) noexcept;
// Frees the blocks that were not needed for a second. Call this from time to time.
void free_spare_blocks(std::uint64_t now_ns) noexcept;
// Blocks are kept while there are such objects.
class KeepsBlocks {
 public:
  KeepsBlocks() noexcept;
  ~KeepsBlocks();
  KeepsBlocks(const KeepsBlocks&) = delete;
  KeepsBlocks& operator=(const KeepsBlocks&) = delete;
};

struct BlockFree {
  std::size_t bytes = 0;
  void operator()(std::byte* block) const noexcept { give_block(block, bytes); }
};
using Block = std::unique_ptr<std::byte[], BlockFree>;
// Throws std::bad_alloc.
Block make_block(std::size_t bytes);

// The base of classes whose objects are created and destroyed with each message.
struct InBlock {
  static void* operator new(std::size_t bytes);
  static void operator delete(void* object, std::size_t bytes) noexcept {
    give_block(object, bytes);
  }
};

}  // namespace sluice::agentlib
