#include "sdk/core/engine/common/blocks.hpp"

#include <array>
#include <atomic>
#include <bit>
#include <cstdint>
#include <new>
#include <utility>

#include "sluice/base/clock.hpp"

namespace sluice::agentlib {
namespace {

#if defined(__SANITIZE_ADDRESS__)
constexpr bool kKeeps = false;  // so that the use of freed memory is found
#elif defined(__has_feature)
constexpr bool kKeeps = !__has_feature(address_sanitizer);
#else
constexpr bool kKeeps = true;
#endif

constexpr std::size_t kShortest = 64;  // bytes of a block
constexpr std::size_t kLongest = std::size_t{32} << 20;
constexpr std::size_t kMostKept = std::size_t{64} << 20;

// Four sizes from each power of two to the next one, so that at most a fifth of a block is unused.
struct Size {
  explicit Size(std::size_t bytes) noexcept {
    const auto shift = static_cast<unsigned>(std::bit_width(bytes - 1)) - 3;
    const std::size_t steps = ((bytes - 1) >> shift) + 1;  // 5 to 8
    whole = steps << shift;
    number = 4 * shift + steps - 5;
  }
  std::size_t whole;  // bytes
  std::size_t number;
};

struct Spare {
  Spare* next;
};
struct List {
  Spare* first = nullptr;
  std::size_t count = 0;
  std::size_t unused = 0;  // the lowest count since the last free_spare_blocks()
};

std::atomic_flag in_use;  // the members below
std::array<List, 100> lists;
std::size_t kept = 0;  // bytes
std::uint64_t free_ns = 0;

std::atomic<unsigned> users = 0;

// Nobody waits for another thread, which may even be missing after fork(): without a turn, the C
// library does the work.
class Turn {
 public:
  Turn() noexcept : has_it_(!in_use.test_and_set(std::memory_order_acquire)) {}
  ~Turn() {
    if (has_it_) in_use.clear(std::memory_order_release);
  }
  Turn(const Turn&) = delete;
  Turn& operator=(const Turn&) = delete;
  explicit operator bool() const noexcept { return has_it_; }

 private:
  bool has_it_;
};

// Removes the blocks that were not needed since the last call. Needs a turn.
Spare* take_unused() noexcept {
  Spare* spare = nullptr;
  for (std::size_t number = 0; number < lists.size(); ++number) {
    List& list = lists[number];
    for (; list.unused > 0; --list.unused, --list.count) {
      Spare* block = std::exchange(list.first, list.first->next);
      block->next = std::exchange(spare, block);
      kept -= (number % 4 + 5) << number / 4;
    }
    list.unused = list.count;
  }
  return spare;
}

void free_all(Spare* spare) noexcept {
  while (spare != nullptr)
    ::operator delete(std::exchange(spare, spare->next));
}

bool is_kept(std::size_t bytes) noexcept {
  return kKeeps && bytes >= kShortest && bytes <= kLongest;
}

std::size_t whole_bytes(std::size_t bytes) noexcept {
  return is_kept(bytes) ? Size(bytes).whole : bytes;
}

// Returns nullptr if no such block is kept.
void* take_spare(std::size_t bytes) noexcept {
  const Turn turn;
  if (!turn || !is_kept(bytes)) return nullptr;
  const Size size(bytes);
  List& list = lists[size.number];
  if (list.first == nullptr) return nullptr;
  Spare* block = std::exchange(list.first, list.first->next);
  __builtin_prefetch(list.first, 1);
  if (--list.count < list.unused) list.unused = list.count;
  kept -= size.whole;
  return block;
}

// Throws if there is no memory.
void* take_or_throw(std::size_t bytes) {
  if (void* spare = take_spare(bytes)) return spare;
  return ::operator new(whole_bytes(bytes));
}

}  // namespace

void* take_block(std::size_t bytes) noexcept {
  if (void* spare = take_spare(bytes)) return spare;
  return ::operator new(whole_bytes(bytes), std::nothrow);
}

void give_block(void* block, std::size_t bytes) noexcept {
  if (block != nullptr && is_kept(bytes)) {
    const Size size(bytes);
    const bool is_used = users.load(std::memory_order_relaxed) != 0;
    if (const Turn turn; turn && is_used && kept + size.whole <= kMostKept) {
      List& list = lists[size.number];
      list.first = new (block) Spare{list.first};
      ++list.count;
      kept += size.whole;
      return;
    }
  }
  ::operator delete(block);
}

void free_spare_blocks(std::uint64_t now_ns) noexcept {
  Spare* spare = nullptr;
  if (const Turn turn; turn && now_ns >= free_ns) {
    free_ns = now_ns + kNsPerSecond;
    spare = take_unused();
  }
  free_all(spare);
}

KeepsBlocks::KeepsBlocks() noexcept {
  users.fetch_add(1, std::memory_order_relaxed);
}

KeepsBlocks::~KeepsBlocks() {
  if (users.fetch_sub(1, std::memory_order_relaxed) != 1) return;
  Spare* spare = nullptr;
  if (const Turn turn; turn) {
    for (List& list : lists)
      list.unused = list.count;
    spare = take_unused();
  }
  free_all(spare);
}

Block make_block(std::size_t bytes) {
  return Block(static_cast<std::byte*>(take_or_throw(bytes)), BlockFree{bytes});
}

void* InBlock::operator new(std::size_t bytes) {
  return take_or_throw(bytes);
}

}  // namespace sluice::agentlib
