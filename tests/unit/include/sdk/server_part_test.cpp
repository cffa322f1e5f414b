// The engine's server part on a transport, without a caller. The tests play the requesters.
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "sdk/core/engine/server/server_side.hpp"
#include "sluice/agent/pass.hpp"
#include "tests/unit/include/sdk/part_fixture.hpp"

namespace sluice::agentlib {
namespace {

class ServerPart : public PartFixture, public ChildCalls {
 protected:
  bool is_open(std::uint64_t call) const noexcept override { return !released_.contains(call); }
  void release(std::uint64_t call, bool cancels) override { released_[call] = cancels; }

  void receive(std::uint64_t transfer) {
    const Frame frame = make_frame(FrameKind::kPiece, transfer, frame_flag::kAnswerWanted);
    server_.messages().handle_fragment(peer_, from_peer(frame), view_of<FragmentView>(frame),
                                       now_ns_);
  }
  // Returns the id of the next request for a handler, or 0.
  std::uint64_t fetch() {
    for (std::optional<Event> event; !events_.empty();)
      events_.pop_into(event);
    const MessagePtr message = server_.handlers().fetch();
    return message ? message->id : 0;
  }
  ReplyOutcome answer(std::uint64_t request, std::uint32_t flags = 0) {
    Payload payload;
    return server_.handlers().reply(request, payload, flags);
  }
  Refusal refusal() {
    return transport_.refusals().empty() ? Refusal() : transport_.refusals().pop();
  }
  void use_one_slot() { server_.admission().limit(0, 1, now_ns_); }

  std::map<std::uint64_t, bool> released_;
  CallCounts counts_;
  EventQueue events_;
  Access access_;
  ServerSide server_{inputs_, memory_, tally_, counts_, events_, transport_, access_, *this};
};

TEST_F(ServerPart, HandlesARepeatedRequestOnce) {
  receive(5);
  ASSERT_EQ(answer(fetch()), ReplyOutcome::kTaken);
  EXPECT_EQ(sent_to(peer_).at(0).transfer.get(), 5U);
  receive(5);
  EXPECT_EQ(fetch(), 0U);
}

TEST_F(ServerPart, RefusesAMessageThatResumesAfterTheReassemblyTimeout) {
  Frame frame = make_frame(FrameKind::kPiece, 1);
  frame.size.set(6);
  frame.packet.set(1);
  server_.messages().handle_fragment(peer_, from_peer(frame, "abc"), view_of<FragmentView>(frame),
                                     now_ns_);
  ASSERT_FALSE(sent_to(peer_).empty());
  now_ns_ += peer_.reassembly_timeout_ns();
  ASSERT_EQ(peer_.incoming().expire(peer_.reassembly_timeout_ns(), now_ns_).size(), 1U);
  frame.offset.set(3);
  frame.packet.set(2);
  server_.messages().handle_fragment(peer_, from_peer(frame, "def"), view_of<FragmentView>(frame),
                                     now_ns_);
  EXPECT_EQ(refusal().reason, RefuseReason::kAbandoned);
  EXPECT_TRUE(sent_to(peer_).empty()) << "an acknowledgement would confirm the delivery";
  EXPECT_EQ(server_.handlers().waiting(), 0U);
}

TEST_F(ServerPart, InvitesARefusedOfferWhenTheSlotIsFree) {
  use_one_slot();
  receive(1);
  const std::uint64_t running = fetch();
  const Frame offer = make_frame(FrameKind::kOffer, kCallTransfer | 7, frame_flag::kAnswerWanted);
  Received in = from_peer(offer);
  in.envelope.flags = message_flag::kCapability;
  server_.gatekeeper().handle_offer(peer_, in, view_of<OfferView>(offer), now_ns_);
  EXPECT_EQ(refusal().type, busy_type::kKeepsTurn);
  EXPECT_EQ(fetch(), 0U);
  Datagram out;
  EXPECT_FALSE(server_.gatekeeper().write_invitation(out, now_ns_));
  answer(running);
  ASSERT_TRUE(server_.gatekeeper().write_invitation(out, now_ns_));
  EXPECT_EQ(out.head.frame.transfer.get(), offer.transfer.get());
}

TEST_F(ServerPart, DeniesPlaintextWhereCallersAreListed) {
  const std::vector<std::string> callers = {"acme/prod/web"};
  access_.allow(load<Big64>(kSelf.bytes.data()).get(), CallerList::parse(callers, 1).value());
  receive(1);
  EXPECT_EQ(refusal().type, denied_type::kClear);
  EXPECT_EQ(server_.handlers().waiting(), 0U);
}

TEST_F(ServerPart, AdmitsAListedServiceOnlyFromItsTenant) {
  const std::vector<std::string> callers = {"acme/prod/web", "acme/prod/shop@2"};
  const std::uint64_t address = load<Big64>(kSelf.bytes.data()).get();
  access_.allow(address, CallerList::parse(callers, 1).value());
  const auto denial_of = [&](const std::string& service, std::uint16_t tenant) {
    const auto claims = std::make_shared<agent::PassClaims>();
    claims->service = service;
    claims->tenant = tenant;
    const PeerIdentity caller(service + "/1", "", claims, false, 0);
    return access_.denial(&caller, address);
  };
  EXPECT_EQ(denial_of("acme/prod/web", 1), 0);
  EXPECT_EQ(denial_of("acme/prod/web", 2), denied_type::kCallers);
  EXPECT_EQ(denial_of("acme/prod/shop", 2), 0);
  EXPECT_EQ(denial_of("acme/prod/shop", 1), denied_type::kCallers);
}

TEST_F(ServerPart, ACancelledRequestKeepsItsSlotUntilItsHandlerEnds) {
  inputs_.options.holds_cancelled_slots = true;
  use_one_slot();
  receive(1);
  receive(2);
  const std::uint64_t first = fetch();
  server_.requests().cancel(peer_, 1);
  EXPECT_EQ(fetch(), 0U);
  EXPECT_EQ(answer(first), ReplyOutcome::kNobodyWaits);
  EXPECT_NE(fetch(), 0U);
}

TEST_F(ServerPart, NestedCallsOutliveAReplyButNotASilentCaller) {
  std::uint64_t request = 0;
  for (const std::uint64_t number : {1, 2}) {
    receive(number);
    request = fetch();
    ASSERT_NE(request, 0U);
    server_.requests().add_child(*server_.requests().find(request), number);
  }
  answer(request);
  server_.watch().advance(peer_, now_ns_ + 10 * kNsPerSecond);
  EXPECT_EQ(released_, (std::map<std::uint64_t, bool>{{1, true}, {2, false}}));
}

TEST_F(ServerPart, LimitsTheChunksOfAReplyInFlight) {
  receive(1);
  const std::uint64_t request = fetch();
  for (std::uint32_t chunk = 0; chunk < limits::kMaxChunksInFlight; ++chunk)
    ASSERT_EQ(answer(request, SLUICE_PART), ReplyOutcome::kTaken);
  EXPECT_EQ(answer(request, SLUICE_PART), ReplyOutcome::kFull);
  server_.requests().handle_arrived_chunk(peer_, *peer_.sender().messages().front());
  EXPECT_EQ(answer(request, SLUICE_PART), ReplyOutcome::kTaken);
}

TEST_F(ServerPart, DeliversRecordsInTheOrderOfTheirTransfers) {
  std::string order;
  for (const std::uint64_t transfer : {3, 1, 2}) {
    Frame frame = make_frame(FrameKind::kPiece, transfer, frame_flag::kRecords);
    frame.message_type.set(static_cast<std::uint16_t>(transfer - 1));
    frame.size.set(1);
    server_.records().handle_fragment(peer_, from_peer(frame, std::to_string(transfer)),
                                      RecordsView(view_of<FragmentView>(frame)), now_ns_);
    server_.records().deliver_ready(peer_);
    while (const MessagePtr record = server_.handlers().fetch())
      order += content_of(*record);
  }
  EXPECT_EQ(order, "123");
}

TEST_F(ServerPart, ADrainRefusesNewRequestsAndFinallyReturnsUnstartedOnes) {
  receive(1);
  server_.shutdown().drain(now_ns_, now_ns_);
  receive(2);
  EXPECT_EQ(refusal().type, busy_type::kLeaving);
  server_.shutdown().advance(now_ns_);
  EXPECT_FALSE(server_.drain_state().is_drained);
  server_.shutdown().advance(now_ns_ + inputs_.options.close_timeout_ns);
  EXPECT_TRUE(server_.drain_state().is_drained);
  EXPECT_EQ(sent_to(peer_).at(0).message_type.get(), error_type::kReturned);
}

}  // namespace
}  // namespace sluice::agentlib
