// The engine's transport by itself, without a caller or a server.
#include <memory>
#include <string>
#include <utility>

#include "tests/unit/include/sdk/part_fixture.hpp"

namespace sluice::agentlib {
namespace {

class TransportPart : public PartFixture {
 protected:
  void queue(std::size_t bytes) {
    auto message = std::make_unique<Outgoing>();
    message->payload = payload_of(std::string(bytes, 'x'));
    peer_.sender().add(std::move(message));
  }
  // Returns how many messages the acknowledgement completes.
  std::size_t acknowledge(const Frame& newest, std::uint64_t map, std::uint16_t credit_kib = 1024) {
    Frame ack = make_frame(FrameKind::kAck, 0);
    ack.next.set(newest.packet.get() + 1);
    ack.map.set(map);
    ack.credit.set(credit_kib);
    Sender::Arrived arrived;
    PeerTransport::handle_acknowledgement(peer_, {}, FrameView(ack), now_ns_, arrived);
    return arrived.size();
  }
  // Receives a fragment of a message with six bytes.
  Assembled receive(std::uint32_t offset, std::string_view bytes, bool has_room = true) {
    Frame frame = make_frame(FrameKind::kPiece, 1);
    frame.offset.set(offset);
    frame.size.set(6);
    return peer_.incoming().add(
        from_peer(frame, bytes), view_of<FragmentView>(frame), [=] { return has_room; }, false,
        now_ns_);
  }
  void receive_packet(std::uint32_t packet, bool is_urgent) {
    Frame frame = make_frame(FrameKind::kPiece, 1);
    frame.packet.set(packet);
    peer_.acks().add(view_of<FragmentView>(frame), is_urgent, now_ns_);
  }
};

TEST_F(TransportPart, ResendsOnlyTheLostFragment) {
  queue(6000);
  const auto frames = sent_to(peer_);
  ASSERT_EQ(frames.size(), 5U);
  EXPECT_EQ(acknowledge(frames.back(), 0b10111), 0U);
  const auto again = sent_to(peer_);
  ASSERT_EQ(again.size(), 1U);
  EXPECT_EQ(again[0].offset.get(), frames[1].offset.get());
  EXPECT_EQ(acknowledge(again[0], 1), 1U);
}

TEST_F(TransportPart, RemovesAllMatchingMessagesAndSendsTheRest) {
  for (const std::size_t bytes : {1, 1, 2, 1})
    queue(bytes);
  peer_.sender().remove_if([](const Outgoing& message) { return message.payload.size() == 1; });
  const auto frames = sent_to(peer_);
  ASSERT_EQ(frames.size(), 1U);
  EXPECT_EQ(frames[0].size.get(), 2U);
}

TEST_F(TransportPart, StaysWithinTheReceiversCredit) {
  queue(100'000);
  acknowledge(sent_to(peer_).back(), UINT64_MAX, 4);
  EXPECT_EQ(sent_to(peer_).size(), 3U);
}

TEST_F(TransportPart, DividesItsCreditAmongTheExpectedSenders) {
  const std::uint16_t whole = transport_.peers().credit();
  Peer& other = add_peer(3);
  other.set_owes_replies(true);
  transport_.peers().schedule(other);
  receive(0, "abc");
  transport_.peers().schedule(peer_);
  EXPECT_EQ(transport_.peers().credit(), whole / 2);
  receive(3, "def");
  transport_.peers().schedule(peer_);
  EXPECT_EQ(transport_.peers().credit(), whole);
}

TEST_F(TransportPart, ReassemblesInAnyOrderAndNeedsRoomOnlyToBegin) {
  EXPECT_EQ(receive(3, "def", false).refused, RefuseReason::kBusy);
  EXPECT_FALSE(receive(3, "def").message);
  EXPECT_EQ(memory_.used(), 6U);
  const Assembled got = receive(0, "abc", false);
  ASSERT_TRUE(got.message);
  EXPECT_EQ(content_of(*got.message), "abcdef");
}

TEST_F(TransportPart, AbandonsAnIncompleteMessageUntilThePeerRestarts) {
  receive(0, "abc");
  const std::uint64_t timeout_ns = peer_.reassembly_timeout_ns();
  EXPECT_TRUE(peer_.incoming().expire(timeout_ns, peer_.next_ns() - 1).empty());
  EXPECT_EQ(peer_.incoming().expire(timeout_ns, peer_.next_ns()).size(), 1U);
  EXPECT_EQ(memory_.used(), 0U);
  EXPECT_TRUE(peer_.incoming().is_abandoned(1));
  EXPECT_TRUE(peer_.set_incarnation(9));
  EXPECT_FALSE(peer_.incoming().is_finished(1));
}

TEST_F(TransportPart, DelaysAnAcknowledgementThatIsNotUrgent) {
  receive_packet(7, false);
  EXPECT_TRUE(sent_to(peer_).empty());
  transport_.advance(peer_, now_ns_ + Path::kAckDelayNs);
  EXPECT_EQ(sent_to(peer_).at(0).next.get(), 8U);
  EXPECT_EQ(peer_.next_ns(), kNever);
}

TEST_F(TransportPart, AcknowledgesALongBurstWithSeveralFrames) {
  for (std::uint32_t packet = 1; packet <= 100; ++packet)
    receive_packet(packet, true);
  const auto frames = sent_to(peer_);
  ASSERT_EQ(frames.size(), 2U);
  EXPECT_EQ(frames[0].next.get(), 65U);
  EXPECT_EQ(frames[1].next.get(), 101U);
}

TEST_F(TransportPart, LowersTheDatagramSizeOncePerRejectedSizeAndForAWhile) {
  DatagramLimit& limit = transport_.size_limit();
  limit.handle_too_big(1472, now_ns_);
  limit.handle_too_big(1472, now_ns_);
  EXPECT_EQ(limit.datagram_bytes(), PathSize::kEthernet);
  limit.advance(now_ns_ + 600 * kNsPerSecond);
  EXPECT_EQ(limit.datagram_bytes(), 1472U);
}

TEST_F(TransportPart, ForgetsOnlyAnIdlePeerAndNeverReusesItsNumbers) {
  queue(1);
  const Frame frame = sent_to(peer_).at(0);
  now_ns_ += limits::kForgetNs;
  ASSERT_FALSE(transport_.peers().remove_if_idle(peer_, now_ns_));
  acknowledge(frame, 1);
  ASSERT_TRUE(transport_.peers().remove_if_idle(peer_, now_ns_));
  EXPECT_GT(add_peer(2).sender().next_transfer(), frame.transfer.get());
}

}  // namespace
}  // namespace sluice::agentlib
