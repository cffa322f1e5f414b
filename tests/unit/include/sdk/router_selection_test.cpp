// The states of a move between two routers, step by step and without a session.
#include "sdk/core/session/router_selection.hpp"

#include <gtest/gtest.h>

#include "sluice/base/names.hpp"

namespace sluice::agentlib::router_selection_test {

using Settled = RouterSelection::Settled;
using FailingOver = RouterSelection::FailingOver;
using Probing = RouterSelection::Probing;
using Copying = RouterSelection::Copying;
using CatchingUp = RouterSelection::CatchingUp;
using Confirming = RouterSelection::Confirming;
using Switching = RouterSelection::Switching;

// The agent is registered at router 0, and router 1 is its standby.
class RouterSelectionTest : public ::testing::Test {
 protected:
  void SetUp() override {
    accept(0);
    accept(1, {.standby = true});
  }
  // Passes a positive reply to the selection in the same way as the session.
  void accept(std::size_t router, const RegisterReply& reply = {},
              std::optional<std::uint32_t> sequence = std::nullopt) {
    responses_.asked(router);
    responses_.answered(router);
    const std::size_t first = selection_.first();
    selection_.take_router_status(router, reply, is_closing_);
    selection_.take_answer(router, {true, reply.standby, reply.leaving, kNsPerSecond}, now_ns_);
    ++sequence_;
    if (!reply.standby)
      selection_.take_acceptance(reply, sequence.value_or(sequence_), sequence_, first, now_ns_);
    wait(0);
  }
  void wait(std::uint64_t seconds) {
    now_ns_ += seconds * kNsPerSecond;
    selection_.advance(sequence_, now_ns_);
  }
  // Fails over to router 1, which sends `reply`. Router 0 is then available for three heartbeats.
  void fail_and_recover(const RegisterReply& reply) {
    selection_.fail_over(now_ns_);
    accept(1, reply);
    accept(0, {.failback = reply.failback, .standby = true});
    EXPECT_TRUE(selection_.is<Settled>());
    wait(3);
    accept(0, {.failback = reply.failback, .standby = true});
  }
  void unlist_first_router() {
    const RouterList list{.routers = {{}, {}}, .before = {0, 1}, .leaves_first = true};
    selection_.set_routers(list, 1, true, now_ns_);
  }

  Selectors selectors_;
  RouterResponses responses_{2};
  RouterSelection selection_{2, selectors_, responses_};
  std::uint64_t now_ns_ = kNsPerSecond;
  std::uint32_t sequence_ = 0;
  bool is_closing_ = false;
};

TEST_F(RouterSelectionTest, FailsOverAfterThreeUnansweredRegistrations) {
  for (int i = 0; i < 4; ++i) {
    EXPECT_TRUE(selection_.is<Settled>());
    wait(1);
    EXPECT_EQ(selection_.next_registration(now_ns_), RouterSelection::Request{i < 3 ? 0U : 1U});
  }
  EXPECT_TRUE(selection_.is<FailingOver>());
  EXPECT_EQ(selection_.first(), 0U);
  EXPECT_TRUE(selection_.announcement(1, false).is_arriving);
  accept(1);
  EXPECT_TRUE(selection_.is<Settled>());
  EXPECT_EQ(selection_.first(), 1U);
}

TEST_F(RouterSelectionTest, ASecondFailoverDoesNotSkipTheNextRouter) {
  selection_.fail_over(now_ns_);
  selection_.fail_over(now_ns_);
  EXPECT_EQ(selection_.target(), 1U);
}

TEST_F(RouterSelectionTest, SwitchesAtOnceWithoutSelectors) {
  accept(0, {.leaving = true});
  EXPECT_TRUE(selection_.is_switching());
  EXPECT_FALSE(selection_.holds_changes());
  accept(1);
  EXPECT_TRUE(selection_.is<Settled>());
}

TEST_F(RouterSelectionTest, StaysIfTheNextRouterRefusesTheAgent) {
  accept(0, {.leaving = true});
  selection_.take_answer(1, {.accepted = false}, now_ns_);
  EXPECT_FALSE(selection_.is_switching());
  EXPECT_TRUE(selection_.is_settled());
  wait(0);
  EXPECT_TRUE(selection_.is<Settled>());
  EXPECT_EQ(selection_.first(), 0U);
}

TEST_F(RouterSelectionTest, AMoveToASilentRouterIsAFailover) {
  responses_.asked(1);
  responses_.asked(1);
  accept(0, {.leaving = true});
  EXPECT_TRUE(selection_.is<FailingOver>());
}

TEST_F(RouterSelectionTest, AReturnIsAPlannedMove) {
  fail_and_recover({.failback = true});
  EXPECT_TRUE(selection_.is<Switching>());
  accept(0);
  EXPECT_EQ(selection_.first(), 0U);
}

TEST_F(RouterSelectionTest, APinnedAgentDoesNotReturn) {
  fail_and_recover({.failback = true, .pinned = true});
  EXPECT_EQ(selection_.target(), 1U);
}

TEST_F(RouterSelectionTest, AClosingAgentDoesNotReturn) {
  is_closing_ = true;
  fail_and_recover({.failback = true});
  EXPECT_EQ(selection_.target(), 1U);
}

TEST_F(RouterSelectionTest, OnlyAPreferredRouterThatIsNotReadyDelaysTheReturn) {
  EXPECT_TRUE(selection_.delays_return(0, {.alone = true, .standby = true}));
  EXPECT_TRUE(selection_.delays_return(0, {.leaving = true, .standby = true}));
  EXPECT_FALSE(selection_.delays_return(0, {.standby = true}));
  EXPECT_FALSE(selection_.delays_return(1, {.alone = true, .standby = true}));
}

TEST_F(RouterSelectionTest, AnAcceptanceEndsTheAnnouncementOfAnArrivalButNotOfADeparture) {
  selection_.announce_arrival();
  selection_.announce_departure(now_ns_);
  EXPECT_TRUE(selection_.announcement(0, false).is_arriving);
  EXPECT_FALSE(selection_.announcement(1, true).is_arriving);
  accept(0);
  EXPECT_FALSE(selection_.announcement(0, false).is_arriving);
  EXPECT_TRUE(selection_.announcement(0, false).is_moving);
}

// The agent also has two selectors, which it copies one at a time.
class SubscriberMoveTest : public RouterSelectionTest {
 protected:
  void SetUp() override {
    RouterSelectionTest::SetUp();
    subscribe("a=1");
    subscribe("a=2");
  }
  void subscribe(const std::string& selector) {
    selectors_.change({.add = {selector}, .remove = {}}, UINT64_MAX, now_ns_);
    ASSERT_TRUE(selectors_.next(1000, sequence_, now_ns_));
    ++stored_.count;
    stored_.sum += load<std::uint32_t>(id_of_name(selector).bytes.data());
    selectors_.take(RegisterReply{.selectors = stored_}, sequence_, sequence_, now_ns_);
  }
  void copy_part(agent::Refusal refusal = agent::Refusal::kNone) {
    SelectorCopy* copy = selection_.due_copy(now_ns_);
    ASSERT_NE(copy, nullptr);
    copy->next(0, sequence_, now_ns_);
    EXPECT_EQ(selection_.due_copy(now_ns_), nullptr);
    stored_.status = std::to_underlying(refusal);
    const RegisterReply reply{.standby = true, .selectors = stored_};
    EXPECT_TRUE(selection_.take_copy_reply(reply, sequence_, now_ns_));
    wait(0);
  }
  void drain_and_copy() {
    accept(0, {.leaving = true});
    copy_part();
    copy_part();
  }

  agent::SelectorReport stored_;
};

TEST_F(SubscriberMoveTest, PassesThroughAllStatesWithoutAGap) {
  accept(0, {.leaving = true});
  EXPECT_TRUE(selection_.is<Probing>());
  EXPECT_FALSE(selection_.announcement(0, false).is_moving);
  copy_part();
  EXPECT_TRUE(selection_.is<Copying>());
  EXPECT_TRUE(selection_.announcement(0, false).is_moving);
  EXPECT_FALSE(selection_.holds_changes());
  subscribe("a=3");
  copy_part();
  EXPECT_TRUE(selection_.is<CatchingUp>());
  EXPECT_TRUE(selection_.holds_changes());
  copy_part();
  EXPECT_TRUE(selection_.is<Confirming>());
  EXPECT_EQ(selection_.target(), 0U);
  accept(0, {.leaving = true});
  EXPECT_TRUE(selection_.is_switching());
  EXPECT_TRUE(selection_.holds_changes());
  accept(1, {.selectors = stored_});
  EXPECT_TRUE(selection_.is<Settled>());
  EXPECT_FALSE(selectors_.wanted().has_work());
  EXPECT_EQ(selectors_.take_gaps(), 0U);
}

TEST_F(SubscriberMoveTest, AReplyFromBeforeTheEndOfTheCopyConfirmsNothing) {
  drain_and_copy();
  accept(0, {.leaving = true}, sequence_ - 1);
  EXPECT_TRUE(selection_.is<Confirming>());
}

TEST_F(SubscriberMoveTest, AFailureBeforeTheConfirmationIsAFailoverWithAGap) {
  drain_and_copy();
  selection_.fail_over(now_ns_);
  wait(0);
  EXPECT_TRUE(selection_.is<FailingOver>());
  accept(1, {.selectors = stored_});
  EXPECT_EQ(selectors_.take_gaps(), 1U);
}

TEST_F(SubscriberMoveTest, LeavesARouterThatIsCutOffWithoutACopy) {
  accept(0, {.leaving = true, .alone = true});
  EXPECT_TRUE(selection_.is<FailingOver>());
}

TEST_F(SubscriberMoveTest, StaysAtADrainingRouterIfTheNextOneIsSilent) {
  accept(0, {.leaving = true});
  wait(4);
  EXPECT_TRUE(selection_.is<Probing>());
  wait(1);
  EXPECT_TRUE(selection_.is<Settled>());
}

TEST_F(SubscriberMoveTest, LeavesAnUnlistedRouterEvenIfTheNextOneIsSilent) {
  unlist_first_router();
  EXPECT_TRUE(selection_.is<Probing>());
  wait(5);
  EXPECT_TRUE(selection_.is<FailingOver>());
}

TEST_F(SubscriberMoveTest, LeavesADrainingRouterEvenIfItsSelectorsAreRefused) {
  accept(0, {.leaving = true});
  copy_part(agent::Refusal::kLimit);
  EXPECT_TRUE(selection_.is<FailingOver>());
}

TEST_F(SubscriberMoveTest, DoesNotReturnIfItsSelectorsAreRefused) {
  fail_and_recover({.failback = true});
  copy_part(agent::Refusal::kLimit);
  EXPECT_TRUE(selection_.is<Settled>());
  EXPECT_EQ(selection_.first(), 1U);
}

TEST_F(SubscriberMoveTest, CancellingTheCopyEndsAPreparationButNotASwitch) {
  drain_and_copy();
  selection_.cancel_copy();
  EXPECT_TRUE(selection_.is<Settled>());
  drain_and_copy();
  accept(0, {.leaving = true});
  selection_.cancel_copy();
  EXPECT_TRUE(selection_.is_switching());
  EXPECT_FALSE(selection_.holds_changes());
}

}  // namespace sluice::agentlib::router_selection_test
