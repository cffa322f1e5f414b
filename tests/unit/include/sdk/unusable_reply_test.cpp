// A reply that its caller can never accept ends the call at once, with the true reason.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "sluice/base/names.hpp"
#include "tests/unit/include/sdk/world.hpp"

namespace sluice::agentlib::unusable_reply_test {
namespace {

constexpr std::size_t kMaxMemory = 100'000;
constexpr std::uint64_t kSoonNs = 10 * kNsPerMs;

class UnusableReply : public ::testing::Test {
 protected:
  void call(const Target& to, std::uint32_t flags = 0, std::uint64_t deadline_ns = kNever) {
    world_[caller_].submit({.to = to,
                            .payload = Payload::copy(std::as_bytes(std::span("question"))),
                            .flags = SLUICE_ANSWER_WANTED | flags,
                            .deadline_ns = deadline_ns},
                           world_.now_ns);
    world_.flush(caller_);
  }
  std::uint64_t request_at(std::size_t server) { return world_.next(server, kSoonNs).value().id; }
  void expect_failure(sluice_reason reason) {
    const auto event = world_.next(caller_, kSoonNs);
    ASSERT_TRUE(event);
    EXPECT_EQ(event->failure.reason, reason);
    EXPECT_EQ(event->failure.delivered, SLUICE_DELIVERED);
    EXPECT_FALSE(event->failure.retryable);
    EXPECT_FALSE(world_.next(caller_, kNsPerSecond));
    EXPECT_EQ(world_[caller_].status().memory, 0U);
    EXPECT_EQ(world_[server_].status().memory, 0U);
  }

  const std::string too_large_ = std::string(kMaxMemory + 1, 'x');
  World world_{1};
  std::size_t caller_ = world_.add({.max_memory = kMaxMemory});
  std::size_t server_ = world_.add();
};

TEST_F(UnusableReply, AboveMaxMemoryIsTooLarge) {
  call({.id = world_.id(server_)});
  world_.reply(server_, request_at(server_), too_large_);
  expect_failure(SLUICE_TOO_LARGE);
}

TEST_F(UnusableReply, AChunkAboveMaxMemoryIsTooLarge) {
  for (const bool is_stream : {false, true}) {
    call({.id = world_.id(server_)}, is_stream ? std::uint32_t{SLUICE_PART} : 0);
    const std::uint64_t request = request_at(server_);
    world_.reply(server_, request, "first", SLUICE_PART);
    world_.reply(server_, request, too_large_, SLUICE_PART);
    if (is_stream) {
      EXPECT_EQ(world_.next(caller_, kSoonNs).value().kind, SLUICE_EVENT_PART);
    }
    expect_failure(SLUICE_TOO_LARGE);
    EXPECT_EQ(world_.next(server_, kSoonNs).value().kind, SLUICE_EVENT_CANCELLED);
  }
}

TEST_F(UnusableReply, ThatCannotBeDecompressedIsDamaged) {
  call({.id = world_.id(server_)});
  const std::uint64_t request = request_at(server_);
  world_.rewrite = [&](std::string& bytes) {
    auto envelope = load<Envelope>(bytes.data());
    if (envelope.source == world_.id(server_)) envelope.flags |= message_flag::kCompressed;
    store(bytes.data(), envelope);
  };
  world_.reply(server_, request, std::string(5000, 'x'));
  expect_failure(SLUICE_SYSTEM);
}

TEST_F(UnusableReply, ToABroadcastFailsOnlyForItsReplica) {
  const Id capability = id_of_name("all");
  const std::size_t other = world_.add();
  world_.offer(server_, capability);
  world_.offer(other, capability);
  call({.id = capability, .capability = true, .all = true}, 0, world_.now_ns + kNsPerSecond);
  world_.reply(server_, request_at(server_), too_large_);
  world_.reply(other, request_at(other), "short");
  EXPECT_EQ(world_.next(caller_, kSoonNs).value().kind, SLUICE_EVENT_PART);
  const Failure failure = world_.next(caller_, 2 * kNsPerSecond).value().failure;
  EXPECT_EQ(failure.reason, SLUICE_TOO_LARGE);
  EXPECT_TRUE(failure.text.starts_with("1 of 2 replicas")) << failure.text;
}

}  // namespace
}  // namespace sluice::agentlib::unusable_reply_test
