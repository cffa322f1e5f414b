// Which freed memory is used again, and when the C library gets it back.
#include "sdk/core/engine/common/blocks.hpp"

#include <gtest/gtest.h>
#include <malloc.h>

#include <cstring>

#include "sluice/base/clock.hpp"

namespace sluice::agentlib {
namespace {

TEST(Blocks, AreLargeEnoughForEverySize) {
  const KeepsBlocks keeps;
  for (std::size_t bytes = 1; bytes < 40'000'000; bytes += 1 + bytes / 5) {
    for (int turn = 0; turn < 2; ++turn) {
      void* block = take_block(bytes);
      ASSERT_NE(block, nullptr);
      EXPECT_GE(::malloc_usable_size(block), bytes);
      std::memset(block, turn, 1);
      give_block(block, bytes);
    }
  }
}

#ifndef SLUICE_SANITIZED
TEST(Blocks, AreKeptUntilNobodyNeedsThem) {
  constexpr std::size_t kBytes = 10'000'000;
  static std::uint64_t start_ns = 0;  // the time of the last call is kept between repetitions
  start_ns += 100 * kNsPerSecond;
  const std::size_t before = ::mallinfo2().uordblks + ::mallinfo2().hblkhd;
  const auto held = [&] { return ::mallinfo2().uordblks + ::mallinfo2().hblkhd - before; };
  {
    const KeepsBlocks keeps;
    free_spare_blocks(start_ns);
    (void)make_block(kBytes);
    EXPECT_GE(held(), kBytes);
    free_spare_blocks(start_ns + 10 * kNsPerSecond);
    EXPECT_GE(held(), kBytes) << "it was needed since the last call";
    free_spare_blocks(start_ns + 20 * kNsPerSecond);
    EXPECT_LT(held(), kBytes);
    (void)make_block(kBytes);
    EXPECT_GE(held(), kBytes);
  }
  EXPECT_LT(held(), kBytes) << "no agent is left";
}
#endif

}  // namespace
}  // namespace sluice::agentlib
