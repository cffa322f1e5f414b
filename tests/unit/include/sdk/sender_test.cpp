// What the sender of the agents' library repeats and when, without a network.
#include "sdk/core/engine/transport/sender.hpp"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

namespace sluice::agentlib {
namespace {

// The request and the reply have the same number, each in the direction of its sender.
TEST(Sender, ARequestThatArrivedDoesNotEndTheWaitOfAReply) {
  Sender sender(1, 1);
  auto reply = std::make_unique<Outgoing>();
  reply->flags = frame_flag::kReply | frame_flag::kLastPart;
  reply->transfer = 1;
  Outgoing& held = *reply;
  sender.add(std::move(reply));
  const auto refused = sender.next(1400, 1);
  ASSERT_TRUE(refused);
  ASSERT_EQ(sender.deny(refused->packet, false), &held);
  sender.hold_part(held, 1);
  sender.add(std::make_unique<Outgoing>());
  const auto request = sender.next(1400, 2);
  ASSERT_TRUE(request);
  EXPECT_EQ(request->message->transfer, held.transfer);
  Sender::Arrived arrived;
  sender.acknowledge(request->packet + 1, 1, 3, arrived);
  EXPECT_EQ(arrived.size(), 1u);
  sender.advance(4);
  EXPECT_FALSE(sender.next(1400, 4));
}

TEST(Sender, AStallDoesNotDelayTheRepairOfTheNextLoss) {
  Path path;
  path.measured(15 * kNsPerSecond);
  EXPECT_EQ(path.timeout_ns(), 2 * kNsPerSecond);
  EXPECT_EQ(path.loss_delay_ns(), 2 * kNsPerSecond);
}

// A third program refuses an old packet when the second one may have the message already.
TEST(Sender, ALateRefusalDoesNotSendAMessageToYetAnotherProgram) {
  constexpr std::uint64_t kDoubtNs = 1000;
  Sender sender(1, 1);
  sender.add(std::make_unique<Outgoing>());
  const auto first = sender.next(1400, 1);
  ASSERT_TRUE(first);
  ASSERT_TRUE(sender.restart(first->packet, kDoubtNs).empty());
  EXPECT_FALSE(sender.next(1400, 2));
  sender.deny(first->packet, false);
  ASSERT_TRUE(sender.next(1400, 2));
  ASSERT_TRUE(sender.restart(first->packet, kDoubtNs).empty());
  sender.deny(first->packet, false);
  EXPECT_FALSE(sender.next(1400, 3));
  EXPECT_EQ(first->message->proof_due_ns, kDoubtNs);
}

TEST(Sender, AFollowerCostsOnlyItsFrameAndIgnoresTheWindow) {
  Sender sender(1, 1);
  for (int i = 0; i < 250; ++i)
    sender.add(std::make_unique<Outgoing>());
  std::uint32_t datagrams = 0;
  for (; const auto first = sender.next(1400, 1); ++datagrams) {
    for (int i = 0; i < 19; ++i) {
      ASSERT_TRUE(sender.has_follower(*first, 0, 1400, 1));
      ASSERT_TRUE(sender.next(1400, 1, true));
    }
  }
  EXPECT_EQ(datagrams, 1 + (CongestionWindow::kInitialBytes / (120 + (19 * sizeof(Frame)))));
}

class SendOrder : public testing::Test {
 protected:
  // Adds a message whose pieces have one byte each. With `stream`, it is a chunk of that reply.
  Outgoing& add(const std::string& text, bool is_ordered = true, std::uint64_t stream = 0) {
    auto message = std::make_unique<Outgoing>();
    message->payload = Payload::copy(std::as_bytes(std::span(text)));
    message->is_ordered = is_ordered;
    if (stream != 0) {
      message->flags = frame_flag::kReply | frame_flag::kPart;
      message->transfer = stream;
      message->part = parts_++;
    }
    sender_.add(std::move(message));
    return *sender_.messages().back();
  }
  std::string send(std::size_t pieces = 100) {
    std::string sent;
    while (sent.size() < pieces) {
      const auto piece = sender_.next(1, 1);
      if (!piece) break;
      sent += static_cast<char>(piece->message->payload.bytes()[piece->bytes.from]);
    }
    return sent;
  }

  Sender sender_{1, 1};
  std::uint32_t parts_ = 0;
};

TEST_F(SendOrder, OrderedMessagesTakeTurnsOnlyWithOthers) {
  add("abc");
  add("d");
  add("ef");
  add("123", false);
  EXPECT_EQ(send(), "a1b2c3def");
}

TEST_F(SendOrder, EachStreamHasItsOwnTurn) {
  add("ab", true, 1);
  add("cd", true, 1);
  add("12", true, 2);
  add("34", true, 2);
  EXPECT_EQ(send(), "a1b2c3d4");
}

TEST_F(SendOrder, RemovedMessagesDoNotBlockLaterOnes) {
  Outgoing& first = add("abc");
  Outgoing& second = add("de");
  add("fg");
  EXPECT_EQ(send(2), "ab");
  sender_.remove(&second);
  sender_.remove(&first);
  EXPECT_EQ(send(), "fg");
}

TEST_F(SendOrder, ARetransmissionPassesALaterMessageThatIsHeld) {
  add("ab");
  Outgoing& second = add("cd");
  add("e");
  EXPECT_EQ(send(3), "abc");
  sender_.hold(second, kNsPerSecond, 1);
  sender_.deny(1, false);
  EXPECT_EQ(send(), "a");
}

}  // namespace
}  // namespace sluice::agentlib
