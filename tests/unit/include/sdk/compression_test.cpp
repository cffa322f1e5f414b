// Compressed messages between engines: who gets them, and what happens to those that cannot be
// expanded.
#include "sdk/core/engine/common/compression.hpp"

#include <gtest/gtest.h>

#include <random>

#include "tests/unit/include/sdk/world.hpp"

namespace sluice::agentlib::compression_test {
namespace {

std::string text_of(const MessagePtr& message) {
  return {reinterpret_cast<const char*>(message->data), message->size};
}

// Half of it is random.
std::string text_of_size(std::size_t size) {
  std::mt19937 random(7);
  std::string text(size, 'x');
  for (std::size_t i = 0; i < size; i += 2)
    text[i] = static_cast<char>(random());
  return text;
}

class CompressionTest : public ::testing::Test {
 protected:
  Target to(std::size_t agent) const { return {.id = world_.id(agent)}; }
  // Runs until the agent has an event.
  std::optional<Event> next(std::size_t agent, std::uint64_t within_ns = 60 * kNsPerSecond) {
    const std::uint64_t until = world_.now_ns + within_ns;
    for (;;) {
      if (auto event = world_[agent].take_event()) return event;
      if (world_.step(until) == SIZE_MAX) return std::nullopt;
    }
  }
  void send(std::size_t to_agent, std::string_view text, Payload compressed) {
    world_[a_].submit({.to = to(to_agent),
                       .payload = Payload::copy(std::as_bytes(std::span(text))),
                       .compressed = std::move(compressed)},
                      world_.now_ns);
    world_.flush(a_);
  }
  void send(std::size_t to_agent, std::string_view text) {
    send(to_agent, text, *compress(std::as_bytes(std::span(text))));
  }
  // After a message and its acknowledgement, both know what the other one understands.
  void meet(std::size_t agent) {
    send(agent, "hello", {});
    ASSERT_TRUE(next(agent));
    ASSERT_TRUE(next(a_));
  }

  World world_{1};
  std::size_t a_ = world_.add();
  std::size_t b_ = world_.add();
};

TEST_F(CompressionTest, OnlyWhoUnderstandsItGetsACompressedMessage) {
  const std::size_t old = world_.add({.features = 0});
  const std::string text = text_of_size(100'000);
  std::size_t sent = 0;
  world_.watch = [&](const std::string& bytes) { sent += bytes.size(); };
  for (const std::size_t agent : {b_, old}) {
    meet(agent);
    sent = 0;
    send(agent, text);
    const auto event = next(agent);
    ASSERT_TRUE(event);
    EXPECT_EQ(text_of(event->message), text);
    EXPECT_EQ(world_[agent].status().memory, 0u);
    EXPECT_EQ(next(a_)->kind, SLUICE_EVENT_DELIVERED);
    EXPECT_EQ(sent < text.size(), agent == b_);
  }
}

TEST_F(CompressionTest, AMessageThatGrowsTooLargeOrIsDamagedIsRefused) {
  meet(b_);
  const std::string huge(SLUICE_MAX_MESSAGE_BYTES + 1, 'x');
  send(b_, "x", *compress(std::as_bytes(std::span(huge))));
  EXPECT_EQ(next(a_)->failure.reason, SLUICE_TOO_LARGE);
  Block zeros = make_block(5000);
  std::fill_n(zeros.get(), 5000, std::byte{0});
  send(b_, "x", Payload::compressed(std::move(zeros), 5000));
  EXPECT_EQ(next(a_)->failure.reason, SLUICE_SYSTEM);
  const std::string text = text_of_size(5000);
  Payload cut = *compress(std::as_bytes(std::span(text)));
  Block memory = make_block(cut.size());
  std::byte* end = std::ranges::copy(cut.bytes().first(cut.size() - 9), memory.get()).out;
  std::fill_n(end, 9, std::byte{0});
  send(b_, "x", Payload::compressed(std::move(memory), cut.size()));
  EXPECT_EQ(next(a_)->failure.reason, SLUICE_SYSTEM);
  EXPECT_EQ(world_[b_].status().memory, 0u);
  EXPECT_FALSE(next(b_, kNsPerSecond));
}

TEST_F(CompressionTest, ChunksThatAreWrittenBeforeTheFirstArrivesAreCompressed) {
  const std::size_t writer = world_.add({.compresses = true, .compress_from = 10'000});
  std::size_t sent = 0;
  world_.watch = [&](const std::string& bytes) { sent += bytes.size(); };
  const auto call = world_[writer].submit({.to = to(b_), .flags = SLUICE_MORE}, world_.now_ns);
  std::string whole;
  for (char letter = 'a'; letter <= 'k'; ++letter) {
    const bool is_last = letter == 'k';
    const std::string text(is_last ? 9000 : 20'000, letter);
    Payload chunk = Payload::copy(std::as_bytes(std::span(text)));
    ASSERT_EQ(world_[writer].write(call, chunk, is_last ? SLUICE_LAST : 0, world_.now_ns),
              ReplyOutcome::kTaken);
    whole += text;
  }
  world_.flush(writer);
  const auto event = next(b_);
  ASSERT_TRUE(event);
  EXPECT_EQ(text_of(event->message), whole);
  EXPECT_EQ(next(writer)->kind, SLUICE_EVENT_DELIVERED);
  EXPECT_GT(sent, 9000U);  // The last chunk is below the threshold.
  EXPECT_LT(sent, 20'000U);
  EXPECT_EQ(world_[writer].status().memory, 0U);
}

TEST_F(CompressionTest, AMessageWaitsForRoomToGrow) {
  const std::size_t small = world_.add({.max_memory = 400'000});
  meet(small);
  send(small, std::string(150'000, 'x'), {});
  EXPECT_EQ(next(a_)->kind, SLUICE_EVENT_DELIVERED);
  const std::string text = text_of_size(100'000) + std::string(200'000, 'x');
  send(small, text);
  EXPECT_FALSE(next(a_, kNsPerSecond));
  EXPECT_EQ(next(small)->message->size, 150'000u);
  EXPECT_EQ(text_of(next(small)->message), text);
}

TEST_F(CompressionTest, AMessageThatFitsUncompressedAlsoFitsCompressed) {
  const std::size_t small = world_.add({.max_memory = 400'000});
  meet(small);
  const std::string text = text_of_size(400'000);
  for (const bool compresses : {false, true}) {
    compresses ? send(small, text) : send(small, text, {});
    ASSERT_EQ(next(a_)->kind, SLUICE_EVENT_DELIVERED) << compresses;
    EXPECT_EQ(text_of(next(small)->message), text);
  }
}

TEST_F(CompressionTest, MessagesDoNotWaitForEachOtherToExpand) {
  const std::size_t small = world_.add({.max_memory = 400'000});
  const std::string text = text_of_size(100'000) + std::string(280'000, 'x');
  const Bytes bytes = std::as_bytes(std::span(text));
  for (const std::size_t sender : {a_, b_})
    world_.introduce(sender, small);
  for (const std::size_t sender : {a_, b_}) {
    world_[sender].submit(
        {.to = to(small), .payload = Payload::copy(bytes), .compressed = *compress(bytes)},
        world_.now_ns);
    world_.flush(sender);
  }
  for (int i = 0; i < 2; ++i) {
    const auto event = next(small, kNsPerSecond);
    ASSERT_TRUE(event) << i;
    EXPECT_EQ(text_of(event->message), text);
  }
  EXPECT_EQ(world_[small].status().memory, 0u);
}

TEST_F(CompressionTest, AMessageWithoutRoomToExpandWaitsAndFailsLikeAnUncompressedOne) {
  const std::size_t small = world_.add({.max_memory = 400'000});
  meet(small);
  send(small, std::string(150'000, 'x'), {});
  EXPECT_EQ(next(a_)->kind, SLUICE_EVENT_DELIVERED);
  const std::string text = text_of_size(100'000) + std::string(200'000, 'x');
  for (const bool compresses : {false, true}) {
    compresses ? send(small, text) : send(small, text, {});
    ASSERT_FALSE(next(a_, 9 * kNsPerSecond)) << compresses;
    const auto failed = next(a_, 2 * kNsPerSecond);
    ASSERT_TRUE(failed) << compresses;
    EXPECT_EQ(failed->failure.reason, SLUICE_BUSY) << compresses;
  }
}

}  // namespace
}  // namespace sluice::agentlib::compression_test
