// The engine's caller part on a transport, without a server. The tests play the replicas.
#include <array>
#include <optional>
#include <utility>
#include <vector>

#include "sdk/core/engine/caller/caller_side.hpp"
#include "tests/unit/include/sdk/part_fixture.hpp"

namespace sluice::agentlib {
namespace {

class CallerPart : public PartFixture, public ReplicaAuthorizer, public CallObserver {
 protected:
  using Stage = CallProgress::Stage;
  static constexpr Target kService{.id = Id{{9}}, .capability = true};

  bool may_serve(const PeerIdentity* /*member*/, std::string_view capability) const override {
    return capability != "forbidden";
  }
  void on_progress(const CallProgress& progress) override {
    if (progress_.empty() || progress_.back() != progress) progress_.push_back(progress);
  }

  void request(CallOptions options, const ParentRequest* parent = nullptr) {
    options.flags = SLUICE_ANSWER_WANTED;
    options.observer = this;
    caller_.calls().submit(std::move(options), now_ns_, parent);
  }
  // Returns the transfer number of the offer that is due, or 0.
  std::uint64_t next_offer() {
    Datagram out;
    return caller_.calls().write_offer(out, now_ns_) ? out.head.frame.transfer.get() : 0;
  }
  void pass(std::uint64_t ms) { caller_.calls().advance(now_ns_ += ms * kNsPerMs); }
  void accept(Peer& replica, std::uint64_t offer) {
    caller_.selector().handle_accept(
        replica, view_of<AcceptView>(make_frame(FrameKind::kAccept, offer)), now_ns_);
  }
  static Frame busy(std::uint64_t transfer, std::uint16_t type = busy_type::kKeepsTurn) {
    Frame frame = make_frame(FrameKind::kRefuse, transfer);
    frame.extra.set(std::to_underlying(RefuseReason::kBusy));
    frame.message_type.set(type);
    frame.size.set(type == busy_type::kKeepsTurn ? kAtWorkSize : 0);
    return frame;
  }
  // These two answer the latest message that is sent to `peer_`.
  void refuse_message(std::uint16_t type) {
    Frame frame = busy(1, type);
    frame.offset = sent_to(peer_).back().packet;
    const Outgoing* message =
        PeerTransport::handle_refusal(peer_, view_of<RefusalView>(frame), now_ns_);
    ASSERT_TRUE(message != nullptr && caller_.recovery().handle_refusal(
                                          peer_, *message, view_of<RefusalView>(frame), now_ns_));
  }
  void reply(std::uint16_t error = 0) {
    Frame frame =
        make_frame(FrameKind::kPiece, sent_to(peer_).back().transfer.get(), frame_flag::kReply);
    if (error != 0) frame.flags |= frame_flag::kError;
    frame.message_type.set(error);
    caller_.replies().handle_fragment(peer_, from_peer(frame), view_of<FragmentView>(frame),
                                      now_ns_);
  }
  Event outcome() {
    std::optional<Event> event;
    return events_.empty() ? Event() : std::move(events_.pop_into(event));
  }

  std::vector<CallProgress> progress_;
  RetryPolicy retry_;
  CallCounts counts_;
  EventQueue events_;
  CallerSide caller_{inputs_, memory_, tally_, counts_, events_, transport_, *this};
};

TEST_F(CallerPart, ReportsEachStepAndReturnsTheTicketOfABusyReplica) {
  Peer& occupied = add_peer(3);
  request({.to = kService});
  const std::uint64_t offer = next_offer();
  caller_.selector().handle_refusal(occupied, view_of<RefusalView>(busy(offer)), now_ns_);
  accept(peer_, offer);
  ASSERT_FALSE(transport_.refusals().empty());
  EXPECT_EQ(transport_.refusals().pop().to, occupied.id());
  reply();
  EXPECT_EQ(outcome().kind, SLUICE_EVENT_REPLY);
  const std::vector<CallProgress> expected = {{Stage::kSearching},
                                              {Stage::kSearching, true, occupied.id()},
                                              {Stage::kSending, false, peer_.id()},
                                              {Stage::kAccepted, false, peer_.id()},
                                              {Stage::kEnded}};
  EXPECT_EQ(progress_, expected);
}

TEST_F(CallerPart, SearchesAgainWhenTheChosenReplicaRefusesTheMessage) {
  request({.to = kService});
  accept(peer_, next_offer());
  refuse_message(busy_type::kKeepsTurn);
  EXPECT_EQ(progress_.back(), (CallProgress{Stage::kSearching, true}));
  EXPECT_NE(next_offer(), 0U);
}

TEST_F(CallerPart, SendsNothingToAnUnauthorisedReplica) {
  request({.to = kService, .capability = std::make_shared<const std::string>("forbidden")});
  accept(peer_, next_offer());
  EXPECT_TRUE(sent_to(peer_).empty());
  EXPECT_EQ(tally_[Counter::kRefusedMember], 1U);
}

TEST_F(CallerPart, ThePolicyLimitsTheBackOff) {
  retry_.max_backoff_doublings = 2;
  request({.to = kService, .retry = &retry_});
  for (const std::uint64_t pause_ms : {10, 20, 40, 40, 40}) {
    ASSERT_TRUE(caller_.selector().handle_refusal(peer_, view_of<RefusalView>(busy(next_offer())),
                                                  now_ns_));
    pass(pause_ms - 1);
    EXPECT_EQ(next_offer(), 0U);
    pass(1);
  }
}

TEST_F(CallerPart, ThePolicyDecidesWhetherAReturnedRequestIsResent) {
  request({.to = {peer_.id()}, .retry = &retry_});
  reply(error_type::kReturned);
  ASSERT_EQ(progress_.back().stage, Stage::kSending);
  retry_.resends_returned = false;
  reply(error_type::kReturned);
  EXPECT_TRUE(outcome().failure.is_released);
}

TEST_F(CallerPart, ThePolicyDecidesWhetherACallByNameAwaitsAnInvitation) {
  for (const bool awaits : {false, true}) {
    retry_.awaits_invitation = awaits;
    request({.to = {peer_.id()}, .retry = &retry_});
    refuse_message(busy_type::kKeepsTurn);
    EXPECT_TRUE(progress_.back().is_busy);
    EXPECT_EQ(next_offer() != 0, awaits);
  }
}

TEST_F(CallerPart, ThePolicyDecidesWhetherACallOutlastsAShutdown) {
  request({.to = {peer_.id()}});
  refuse_message(busy_type::kLeaving);
  EXPECT_TRUE(events_.empty());
  retry_.fails_at_shutdown = true;
  retry_.shutdown_text = "gone";
  request({.to = {peer_.id()}, .retry = &retry_});
  refuse_message(busy_type::kLeaving);
  EXPECT_EQ(outcome().failure.text, "gone");
}

TEST_F(CallerPart, OnlyPlainOneWayMessagesMayBeOrderedOrBatched) {
  EXPECT_TRUE(is_consistent({.is_ordered = true, .batch_size = 256}));
  EXPECT_FALSE(is_consistent({.is_ordered = true, .batch_size = 257}));
  EXPECT_FALSE(is_consistent({.batch_size = 2}));
  EXPECT_FALSE(is_consistent({.type = 1, .is_ordered = true}));
  EXPECT_FALSE(is_consistent({.flags = SLUICE_ANSWER_WANTED, .is_ordered = true}));
  EXPECT_FALSE(is_consistent({.to = kService, .is_ordered = true}));
}

TEST_F(CallerPart, AHeaderOptionMustFitAndMustNotTravelInAnOffer) {
  const std::array<std::byte, kMaxOptionBytes + kHeaderUnitBytes> too_long{};
  const Bytes option = Bytes(too_long).first(kMaxOptionBytes);
  EXPECT_TRUE(is_consistent({.header_option = option}));
  EXPECT_FALSE(is_consistent({.header_option = too_long}));
  EXPECT_FALSE(is_consistent({.header_option = option.first(1)}));
  EXPECT_FALSE(is_consistent({.flags = SLUICE_REPEATABLE, .header_option = option}));
  EXPECT_FALSE(is_consistent({.to = {kService.id, true, true}, .header_option = option}));
}

TEST_F(CallerPart, ANestedCallEndsAtItsParentsDeadline) {
  const ParentRequest parent{.is_awaited = true, .deadline_ns = now_ns_ + 30 * kNsPerMs};
  request({.to = kService}, &parent);
  pass(29);
  EXPECT_TRUE(events_.empty());
  pass(1);
  EXPECT_EQ(outcome().failure.reason, SLUICE_TIMEOUT);
}

}  // namespace
}  // namespace sluice::agentlib
