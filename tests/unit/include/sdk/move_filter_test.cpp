// Tests the filter that drops the second copy of a post to all replicas, while two routers serve a
// moving agent.
#include "sdk/core/driver/move_filter.hpp"

#include <gtest/gtest.h>

#include <span>

namespace sluice::agentlib {
namespace {

// One post is sent in each second.
bool is_dropped_as_copy(MoveFilter& filter, std::size_t router, std::uint32_t second) {
  Envelope post{};
  post.version_and_length = (kEnvelopeVersion << 4) | (kEnvelopeBytes / kHeaderUnitBytes);
  post.flags = message_flag::kAllMembers;
  post.sequence = Big32(second);
  return filter.is_copy(router, std::as_bytes(std::span(&post, 1)), second * kNsPerSecond);
}

TEST(MoveFilter, DropsCopiesForAsLongAsBothRoutersDeliver) {
  MoveFilter filter;
  filter.note_move(0);
  for (std::uint32_t second = 0; second < 20; ++second) {
    EXPECT_FALSE(is_dropped_as_copy(filter, second % 2, second)) << second;
    EXPECT_TRUE(is_dropped_as_copy(filter, 1 - (second % 2), second)) << second;
  }
}

}  // namespace
}  // namespace sluice::agentlib
