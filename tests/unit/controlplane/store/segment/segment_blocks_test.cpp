// Blocks on a disk that cannot read them.
#include "controlplane/store/segment/segment_blocks.hpp"

#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include "controlplane/store/file/readable.hpp"
#include "controlplane/store/segment/segment_format.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/hash/crc32c.hpp"

namespace sluice::controlplane::store {
namespace {

// Two blocks and their checksums. The second block is mapped from a file that has lost its content,
// which the kernel handles like a sector that cannot be read.
class UnreadableBlock : public testing::Test {
 protected:
  static constexpr std::size_t kBytes = kSegmentAlignment + 2 * kSegmentBlockBytes + 4096;
  // Puts the blocks at the start of a page, whatever the size of pages is.
  static constexpr std::size_t kBefore = kSegmentBlockBytes - kSegmentAlignment;

  UnreadableBlock() {
    area_ = ::mmap(nullptr, kBefore + kBytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS,
                   -1, 0);
    at_ = static_cast<std::uint8_t*>(area_) + kBefore;
    file_ = ::memfd_create("empty", 0);
    const void* const mapped =
        ::mmap(at_ + kSegmentAlignment + kSegmentBlockBytes, kSegmentBlockBytes, PROT_READ,
               MAP_SHARED | MAP_FIXED, file_, 0);
    EXPECT_NE(mapped, MAP_FAILED);
    const std::span first(at_ + kSegmentAlignment, kSegmentBlockBytes);
    sluice::store(sums(), crc32c(first));
  }
  ~UnreadableBlock() override {
    ::munmap(area_, kBefore + kBytes);
    ::close(file_);
  }

  std::uint8_t* sums() const { return at_ + kSegmentAlignment + 2 * kSegmentBlockBytes; }

  void* area_ = nullptr;
  std::uint8_t* at_ = nullptr;
  int file_ = -1;
};

TEST_F(UnreadableBlock, IsDamagedAndDoesNotEndTheProcess) {
  const std::uint64_t end = kSegmentAlignment + 2 * kSegmentBlockBytes;
  SegmentBlocks blocks({at_, kBytes}, sums(), 2, kSegmentAlignment, end);
  EXPECT_TRUE(blocks.check(kSegmentAlignment, kSegmentBlockBytes));
  EXPECT_FALSE(blocks.check(kSegmentAlignment + kSegmentBlockBytes, 1));
  EXPECT_EQ(blocks.damaged_at(), kSegmentAlignment + kSegmentBlockBytes);
  EXPECT_TRUE(can_read({at_, kSegmentAlignment}));
  EXPECT_FALSE(can_read({at_, end}));
  EXPECT_TRUE(can_read({}));
}

// The kernel may drop a block from memory at any time, and read it again when it is used.
TEST_F(UnreadableBlock, IsNoticedEvenIfItWasIntactBefore) {
  const std::uint64_t second = kSegmentAlignment + kSegmentBlockBytes;
  ASSERT_EQ(::ftruncate(file_, kSegmentBlockBytes), 0);
  sluice::store(sums() + 4, crc32c({at_ + second, kSegmentBlockBytes}));
  SegmentBlocks blocks({at_, kBytes}, sums(), 2, kSegmentAlignment, second);
  EXPECT_TRUE(blocks.reload(second, 1));
  ASSERT_EQ(::ftruncate(file_, 0), 0);
  EXPECT_FALSE(blocks.reload(second - 1, 2));
  EXPECT_EQ(blocks.damaged_at(), second);
  EXPECT_TRUE(blocks.reload(kSegmentAlignment, kSegmentBlockBytes));
}

}  // namespace
}  // namespace sluice::controlplane::store
