// Tests the filter that drops the second copy of a post, from the network or from a second router.
#include "sdk/core/driver/post_filter.hpp"

#include <gtest/gtest.h>

#include <span>

namespace sluice::agentlib {
namespace post_filter_test {
namespace {

struct Post {
  Envelope envelope{};
  std::uint64_t payload = 0;
};

Post post_of(std::uint32_t sequence, std::uint64_t timestamp_ns, std::uint8_t flags = 0) {
  Post post;
  post.envelope.version_and_length = (kEnvelopeVersion << 4) | (kEnvelopeBytes / kHeaderUnitBytes);
  post.envelope.flags = flags;
  post.envelope.payload_length.set(sizeof post.payload);
  post.envelope.sequence.set(sequence);
  post.envelope.timestamp_ns.set(timestamp_ns);
  return post;
}

class PostFilterTest : public testing::Test {
 protected:
  bool is_copy(const Post& post, std::size_t router = 0) {
    return filter_.is_copy(router, std::as_bytes(std::span(&post, 1)), now_ns_);
  }
  void wait(std::uint64_t ns) { now_ns_ += ns; }

 private:
  PostFilter filter_;
  std::uint64_t now_ns_ = 0;
};

TEST_F(PostFilterTest, DropsCopiesForAsLongAsBothRoutersDeliver) {
  for (std::uint32_t second = 0; second < 20; ++second, wait(kNsPerSecond)) {
    const Post post = post_of(second, 0, message_flag::kAllMembers);
    EXPECT_FALSE(is_copy(post, second % 2)) << second;
    EXPECT_TRUE(is_copy(post, 1 - (second % 2))) << second;
  }
}

TEST_F(PostFilterTest, DropsEveryDuplicateWithinFiveSeconds) {
  for (std::uint32_t n = 1; n < 40; ++n) {
    Post post = post_of(n, 1);
    EXPECT_FALSE(is_copy(post)) << n;
    EXPECT_TRUE(is_copy(post)) << n;
    wait(PostFilter::kRememberNs - 1);
    ++post.envelope.hop_limit;
    EXPECT_TRUE(is_copy(post)) << n;
    wait(n * 300 * kNsPerMs);
  }
}

TEST_F(PostFilterTest, RemembersItsLimitOfPostsAndNoMoreThanTwiceAsMany) {
  constexpr std::uint32_t kLimit = PostFilter::kMaxPosts;
  for (std::uint32_t n = 1; n <= 3 * kLimit; ++n) {
    ASSERT_FALSE(is_copy(post_of(n, 1))) << n;
    ASSERT_TRUE(is_copy(post_of(n > kLimit ? n + 1 - kLimit : 1, 1))) << n;
  }
  EXPECT_FALSE(is_copy(post_of(1, 1)));
}

TEST_F(PostFilterTest, KeepsPostsThatDifferInAnyPart) {
  Post post = post_of(1, 1);
  EXPECT_FALSE(is_copy(post));
  ++post.payload;
  EXPECT_FALSE(is_copy(post));
  ++post.envelope.source.bytes[15];
  EXPECT_FALSE(is_copy(post));
  ++post.envelope.destination.bytes[0];  // As in the copy that a mirror rule makes.
  EXPECT_FALSE(is_copy(post));
  post.envelope.message_type.set(7);
  EXPECT_FALSE(is_copy(post));
  post.envelope.timestamp_ns.set(2);  // The sender has restarted.
  EXPECT_FALSE(is_copy(post));
}

TEST_F(PostFilterTest, KeepsRepeatedPostsOfSendersThatDoNotNumberThem) {
  const Post to_all = post_of(0, 0, message_flag::kAllMembers);
  for (int round = 0; round < 3; ++round) {
    EXPECT_FALSE(is_copy(post_of(0, 1)));
    EXPECT_FALSE(is_copy(post_of(1, 0)));
    EXPECT_FALSE(is_copy(to_all));
  }
  EXPECT_TRUE(is_copy(to_all, 1));
  EXPECT_FALSE(is_copy(to_all, 1));
  EXPECT_FALSE(is_copy(to_all, 1));
}

}  // namespace
}  // namespace post_filter_test
}  // namespace sluice::agentlib
