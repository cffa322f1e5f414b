#include "controlplane/registry/delayed_replies.hpp"

#include <gtest/gtest.h>

#include <deque>
#include <utility>

namespace sluice::controlplane {
namespace {

using Reply = DelayedReplies::Reply;

// The store and the dataplane are ready when the test says so.
class DelayedRepliesTest : public ::testing::Test {
 protected:
  ReplyPath path() {
    return {.when_durable = [this](auto callback) { durable_.push_back(std::move(callback)); },
            .when_groups_built =
                [this](auto tenant, auto callback) {
                  if (tenant != kBusyTenant) return callback();
                  built_.emplace_back([callback](const Status&) { callback(); });
                },
            .when_applied = [this](auto callback) { applied_.push_back(std::move(callback)); },
            .is_decided = [this](const IpAddress&) { return decided_; },
            .inject = [this](const link::SlotHeader& to,
                             std::span<const std::uint8_t> reply) -> Status {
              sent_.emplace_back(to, Reply(reply.begin(), reply.end()));
              return {};
            }};
  }

  using Waiting = std::deque<ReplyPath::Callback>;
  static void answer(Waiting& waiting, const Status& status = {}) {
    ASSERT_FALSE(waiting.empty());
    const auto callback = std::move(waiting.front());
    waiting.pop_front();
    callback(status);
  }
  static link::SlotHeader request() {
    link::SlotHeader header{};
    header.bytes = 500;
    header.port = 3;
    header.received_ns = 17;
    header.remote = *parse_ip("10.0.0.2");
    return header;
  }

  static constexpr std::uint16_t kBusyTenant = 4;
  bool decided_ = true;
  Waiting durable_;
  Waiting built_;
  Waiting applied_;
  std::vector<std::pair<link::SlotHeader, Reply>> sent_;
  DelayedReplies replies_{path(), [](Reply granted, const PendingRequest&, const Status& durable) {
                            return durable ? std::move(granted) : Reply{4};
                          }};
};

TEST_F(DelayedRepliesTest, WaitForTheStoreAndThenForTheDataplane) {
  replies_.send_when_durable(request(), {1, 2, 3}, {});
  EXPECT_TRUE(applied_.empty());
  answer(durable_);
  EXPECT_TRUE(sent_.empty());
  answer(applied_);
  ASSERT_EQ(sent_.size(), 1u);
  const auto& [to, reply] = sent_.front();
  EXPECT_EQ(reply, (Reply{1, 2, 3}));
  EXPECT_EQ(to.bytes, 3u);
  EXPECT_EQ(to.kind, link::SlotKind::kMessage);
  EXPECT_EQ(to.port, 3u);
  EXPECT_EQ(to.received_ns, 0u);
  EXPECT_EQ(to.remote, *parse_ip("10.0.0.2"));
}

TEST_F(DelayedRepliesTest, ConfirmAChangeOnlyWhenItsGroupsAreApplied) {
  PendingRequest pending{};
  pending.envelope.tenant.set(kBusyTenant);
  replies_.send_when_durable(request(), {1}, pending);
  answer(durable_);
  EXPECT_TRUE(applied_.empty());
  answer(built_);
  answer(applied_);
  EXPECT_EQ(sent_.size(), 1U);
}

TEST_F(DelayedRepliesTest, SayWhatTheStoreDidNotTake) {
  replies_.send_when_durable(request(), {1, 2, 3}, {});
  answer(durable_, fail(ErrorCode::kExhausted, "no room", ErrorSource::kStore));
  answer(applied_);
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_EQ(sent_.front().second, Reply{4});
}

TEST_F(DelayedRepliesTest, AreNotSentWithoutADataplane) {
  replies_.send(request(), {1});
  answer(applied_, fail(ErrorCode::kUnavailable, "no dataplane is connected"));
  EXPECT_TRUE(applied_.empty());
  EXPECT_TRUE(sent_.empty());
}

TEST_F(DelayedRepliesTest, WaitForThePathToTheAgent) {
  decided_ = false;
  replies_.send(request(), {1});
  answer(applied_);
  EXPECT_TRUE(sent_.empty());
  decided_ = true;
  while (!applied_.empty())
    answer(applied_);
  EXPECT_EQ(sent_.size(), 1u);
}

}  // namespace
}  // namespace sluice::controlplane
