// The states of a move between two routers, step by step and without a session.
#include "sdk/core/session/router_selection.hpp"

#include <gtest/gtest.h>

#include "sluice/base/names.hpp"

namespace sluice::agentlib::router_selection_test {

using State = RouterSelection::State;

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
    selection_.handle_acceptance(router, reply, {true, reply.standby, reply.leaving, kNsPerSecond},
                                 is_closing_, now_ns_);
    ++sequence_;
    if (!reply.standby) {
      selectors_.take(reply, sequence.value_or(sequence_), sequence_, now_ns_);
      selection_.confirm_copy(sequence.value_or(sequence_), now_ns_);
    }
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
    EXPECT_TRUE(selection_.is_settled());
    wait(3);
    accept(0, {.failback = reply.failback, .standby = true});
  }
  void await_return() {
    selection_.fail_over(now_ns_);
    accept(1, {.failback = true});
    accept(0, {.failback = true, .standby = true});
    EXPECT_EQ(selection_.state(), State::kAwaitingReturn);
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
    EXPECT_EQ(selection_.state(), State::kStaying);
    wait(1);
    EXPECT_EQ(selection_.next_registration(now_ns_), RouterSelection::Request{i < 3 ? 0U : 1U});
  }
  EXPECT_EQ(selection_.state(), State::kFailingOver);
  EXPECT_EQ(selection_.first(), 0U);
  EXPECT_TRUE(selection_.announcement(1, false).is_arriving);
  accept(1);
  EXPECT_EQ(selection_.state(), State::kStaying);
  EXPECT_EQ(selection_.first(), 1U);
}

TEST_F(RouterSelectionTest, ASecondFailoverDoesNotSkipTheNextRouter) {
  selection_.fail_over(now_ns_);
  selection_.fail_over(now_ns_);
  EXPECT_EQ(selection_.target(), 1U);
}

TEST_F(RouterSelectionTest, SwitchesAtOnceWithoutSelectors) {
  accept(0, {.leaving = true});
  EXPECT_EQ(selection_.state(), State::kSwitching);
  EXPECT_FALSE(selection_.holds_changes());
  accept(1);
  EXPECT_EQ(selection_.state(), State::kStaying);
}

TEST_F(RouterSelectionTest, StaysIfTheNextRouterRefusesTheAgent) {
  accept(0, {.leaving = true});
  selection_.handle_answer(1, {.accepted = false}, now_ns_);
  EXPECT_EQ(selection_.state(), State::kStaying);
  EXPECT_TRUE(selection_.is_settled());
  wait(0);
  EXPECT_EQ(selection_.state(), State::kStaying);
  EXPECT_EQ(selection_.first(), 0U);
}

TEST_F(RouterSelectionTest, AMoveToASilentRouterIsAFailover) {
  responses_.asked(1);
  responses_.asked(1);
  accept(0, {.leaving = true});
  EXPECT_EQ(selection_.state(), State::kFailingOver);
}

TEST_F(RouterSelectionTest, AReturnIsAPlannedMove) {
  fail_and_recover({.failback = true});
  EXPECT_EQ(selection_.state(), State::kSwitching);
  accept(0);
  EXPECT_EQ(selection_.first(), 0U);
}

TEST_F(RouterSelectionTest, AReturnPassesThroughAllStates) {
  selection_.fail_over(now_ns_);
  EXPECT_EQ(selection_.state(), State::kFailingOver);
  accept(1, {.failback = true});
  EXPECT_EQ(selection_.state(), State::kSeekingPreferred);
  for (int heartbeat = 0; heartbeat < 2; ++heartbeat) {
    accept(0, {.failback = true, .standby = true});
    EXPECT_EQ(selection_.state(), State::kAwaitingReturn);
    wait(1);
  }
  accept(0, {.failback = true, .standby = true});
  EXPECT_EQ(selection_.state(), State::kSwitching);
  accept(0, {.failback = true});
  EXPECT_EQ(selection_.state(), State::kStaying);
}

TEST_F(RouterSelectionTest, TheDelayBeginsAgainIfThePreferredRouterFails) {
  await_return();
  wait(3);
  selection_.handle_answer(0, {.accepted = false, .standby = true}, now_ns_);
  EXPECT_EQ(selection_.state(), State::kSeekingPreferred);
  accept(0, {.failback = true, .standby = true});
  EXPECT_EQ(selection_.state(), State::kAwaitingReturn);
}

TEST_F(RouterSelectionTest, AFailureOfTheFirstRouterEndsTheWaitForAReturn) {
  await_return();
  selection_.fail_over(now_ns_);
  EXPECT_EQ(selection_.state(), State::kFailingOver);
  EXPECT_EQ(selection_.target(), 0U);
}

TEST_F(RouterSelectionTest, DisablingFailbackEndsTheWaitForAReturn) {
  await_return();
  accept(1, {.failback = false});
  EXPECT_EQ(selection_.state(), State::kStaying);
}

TEST_F(RouterSelectionTest, SeeksThePreferredRouterAgainAfterARefusedReturn) {
  fail_and_recover({.failback = true});
  selection_.handle_answer(0, {.accepted = false}, now_ns_);
  EXPECT_EQ(selection_.state(), State::kSeekingPreferred);
}

TEST_F(RouterSelectionTest, ARefusedSwitchBecomesAFailoverToAThirdRouter) {
  const RouterList list{.routers = {{}, {}, {}}, .before = {0, 1, 2}, .leaves_first = true};
  responses_.renumber(list);
  selection_.set_routers(list, 1, true, now_ns_);
  EXPECT_EQ(selection_.state(), State::kSwitching);
  selection_.handle_answer(1, {.accepted = false}, now_ns_);
  EXPECT_EQ(selection_.state(), State::kFailingOver);
  EXPECT_EQ(selection_.target(), 2U);
}

TEST_F(RouterSelectionTest, APinnedAgentDoesNotReturn) {
  fail_and_recover({.failback = true, .pinned = true});
  EXPECT_EQ(selection_.state(), State::kStaying);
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
    EXPECT_TRUE(selection_.handle_copy_reply(reply, sequence_, now_ns_));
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
  EXPECT_EQ(selection_.state(), State::kProbing);
  EXPECT_FALSE(selection_.announcement(0, false).is_moving);
  copy_part();
  EXPECT_EQ(selection_.state(), State::kCopying);
  EXPECT_TRUE(selection_.announcement(0, false).is_moving);
  EXPECT_FALSE(selection_.holds_changes());
  subscribe("a=3");
  copy_part();
  EXPECT_EQ(selection_.state(), State::kCatchingUp);
  EXPECT_TRUE(selection_.holds_changes());
  copy_part();
  EXPECT_EQ(selection_.state(), State::kConfirming);
  EXPECT_EQ(selection_.target(), 0U);
  accept(0, {.leaving = true});
  EXPECT_EQ(selection_.state(), State::kSwitching);
  EXPECT_TRUE(selection_.holds_changes());
  accept(1, {.selectors = stored_});
  EXPECT_EQ(selection_.state(), State::kStaying);
  EXPECT_FALSE(selectors_.wanted().has_work());
  EXPECT_EQ(selectors_.pop_gaps(), 0U);
}

TEST_F(SubscriberMoveTest, AReplyFromBeforeTheEndOfTheCopyConfirmsNothing) {
  drain_and_copy();
  accept(0, {.leaving = true}, sequence_ - 1);
  EXPECT_EQ(selection_.state(), State::kConfirming);
}

TEST_F(SubscriberMoveTest, AFailureBeforeTheConfirmationIsAFailoverWithAGap) {
  drain_and_copy();
  selection_.fail_over(now_ns_);
  wait(0);
  EXPECT_EQ(selection_.state(), State::kFailingOver);
  accept(1, {.selectors = stored_});
  EXPECT_EQ(selectors_.pop_gaps(), 1U);
}

TEST_F(SubscriberMoveTest, AFailureDuringTheCopyIsAFailoverAtOnce) {
  accept(0, {.leaving = true});
  copy_part();
  selection_.fail_over(now_ns_);
  EXPECT_EQ(selection_.state(), State::kFailingOver);
  wait(0);
  EXPECT_EQ(selection_.due_copy(now_ns_), nullptr);
}

TEST_F(SubscriberMoveTest, AFailedSwitchEndsUnlessTheCopyIsConfirmedAgain) {
  drain_and_copy();
  for (int attempt = 0; attempt < 2; ++attempt) {
    accept(0, {.leaving = true});
    EXPECT_EQ(selection_.state(), State::kSwitching);
    selection_.handle_answer(1, {.accepted = false}, now_ns_);
    EXPECT_EQ(selection_.state(), State::kSwitchFailed);
    EXPECT_FALSE(selection_.is_settled());
  }
  wait(0);
  EXPECT_EQ(selection_.state(), State::kStaying);
  EXPECT_FALSE(selection_.holds_changes());
}

TEST_F(SubscriberMoveTest, AReturnCopiesTheSelectorsFirst) {
  fail_and_recover({.failback = true});
  EXPECT_EQ(selection_.state(), State::kProbing);
  copy_part();
  copy_part();
  EXPECT_EQ(selection_.state(), State::kConfirming);
  accept(1, {.failback = true});
  EXPECT_EQ(selection_.state(), State::kSwitching);
  accept(0, {.failback = true, .selectors = stored_});
  EXPECT_EQ(selection_.state(), State::kStaying);
  EXPECT_EQ(selection_.first(), 0U);
}

TEST_F(SubscriberMoveTest, LeavesARouterThatIsCutOffWithoutACopy) {
  accept(0, {.leaving = true, .alone = true});
  EXPECT_EQ(selection_.state(), State::kFailingOver);
}

TEST_F(SubscriberMoveTest, StaysAtADrainingRouterIfTheNextOneIsSilent) {
  accept(0, {.leaving = true});
  wait(4);
  EXPECT_EQ(selection_.state(), State::kProbing);
  wait(1);
  EXPECT_EQ(selection_.state(), State::kStaying);
}

TEST_F(SubscriberMoveTest, LeavesAnUnlistedRouterEvenIfTheNextOneIsSilent) {
  unlist_first_router();
  EXPECT_EQ(selection_.state(), State::kProbing);
  wait(5);
  EXPECT_EQ(selection_.state(), State::kFailingOver);
}

TEST_F(SubscriberMoveTest, LeavesADrainingRouterEvenIfItsSelectorsAreRefused) {
  accept(0, {.leaving = true});
  copy_part(agent::Refusal::kLimit);
  EXPECT_EQ(selection_.state(), State::kFailingOver);
}

TEST_F(SubscriberMoveTest, DoesNotReturnIfItsSelectorsAreRefused) {
  fail_and_recover({.failback = true});
  copy_part(agent::Refusal::kLimit);
  EXPECT_EQ(selection_.state(), State::kStaying);
  EXPECT_EQ(selection_.first(), 1U);
}

TEST_F(SubscriberMoveTest, CancellingTheCopyEndsAPreparationButNotASwitch) {
  drain_and_copy();
  selection_.cancel_copy();
  EXPECT_EQ(selection_.state(), State::kStaying);
  drain_and_copy();
  accept(0, {.leaving = true});
  selection_.cancel_copy();
  EXPECT_EQ(selection_.state(), State::kSwitching);
  EXPECT_FALSE(selection_.holds_changes());
}

}  // namespace sluice::agentlib::router_selection_test
