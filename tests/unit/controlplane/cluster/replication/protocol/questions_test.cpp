// Questions to other routers: who is asked, when a question ends, and what its end reports.
#include "controlplane/cluster/replication/protocol/questions.hpp"

#include <gtest/gtest.h>

#include <optional>

namespace sluice::replication {
namespace {

constexpr std::uint32_t kCutOff = 9;  // a router without a connection

class QuestionsTest : public ::testing::Test {
 protected:
  void ask(std::vector<std::uint32_t> routers) {
    ended_.reset();
    questions_.ask({}, routers, now_ns_, [this](Questions::Answers answers) {
      EXPECT_FALSE(ended_) << "a question ends once";
      ended_ = std::move(answers);
    });
  }
  // The router answers the latest question.
  void answer(std::uint32_t router, const std::string& agent) {
    Found found;
    found.set_number(number_);
    found.add_agents()->set_name(agent);
    questions_.receive(router, found, now_ns_);
  }

  std::vector<std::uint32_t> asked_;
  std::uint64_t number_ = 0;
  std::uint64_t now_ns_ = 5 * kNsPerSecond;
  std::optional<Questions::Answers> ended_;
  Questions questions_{[this](std::uint32_t router, const Frame& frame) {
    if (router == kCutOff) return false;
    asked_.push_back(router);
    number_ = frame.find().number();
    return true;
  }};
};

TEST_F(QuestionsTest, EndsWhenAllHaveAnswered) {
  ask({3, 1});
  answer(1, "b");
  answer(1, "again");
  answer(2, "not asked");
  EXPECT_FALSE(ended_);
  answer(3, "a");
  ASSERT_TRUE(ended_);
  ASSERT_EQ(ended_->found.size(), 2u);
  EXPECT_EQ(ended_->found[0].first, 1u);
  EXPECT_EQ(ended_->found[0].second.agents(0).name(), "b");
  EXPECT_EQ(ended_->found[1].second.agents(0).name(), "a");
  EXPECT_TRUE(ended_->silent.empty());
  EXPECT_FALSE(questions_.has_open());
}

TEST_F(QuestionsTest, EndsAfterItsTimeAndNamesWhoIsSilent) {
  ask({1, kCutOff, 2});
  answer(2, "a");
  now_ns_ += Questions::kOperatorsPatienceNs - 1;
  questions_.tick(now_ns_);
  EXPECT_FALSE(ended_);
  questions_.tick(now_ns_ + 1);
  ASSERT_TRUE(ended_);
  EXPECT_EQ(ended_->found.size(), 1u);
  EXPECT_EQ(ended_->silent, (std::vector<std::uint32_t>{kCutOff, 1}));
  answer(1, "too late");
}

TEST_F(QuestionsTest, EndsAtOnceIfNobodyCanBeAsked) {
  ask({});
  EXPECT_TRUE(ended_);
  ask({kCutOff});
  ASSERT_TRUE(ended_);
  EXPECT_EQ(ended_->silent, (std::vector<std::uint32_t>{kCutOff}));
  EXPECT_FALSE(questions_.has_open());
}

TEST_F(QuestionsTest, TooManyOpenQuestionsAreNotAsked) {
  std::size_t ended = 0;
  const std::uint32_t router = 1;
  for (std::size_t i = 0; i < Questions::kMostOpen + 5; ++i)
    questions_.ask({}, {&router, 1}, now_ns_, [&](const Questions::Answers&) { ++ended; }, 1);
  EXPECT_EQ(ended, 5u);
  EXPECT_EQ(asked_.size(), Questions::kMostOpen);
  questions_.tick(now_ns_ + Questions::kPatienceNs);
  EXPECT_EQ(ended, Questions::kMostOpen + 5);
}

TEST_F(QuestionsTest, TheQuestionsOfOneTenantLeaveRoomForThoseOfOthers) {
  const std::uint32_t router = 1;
  const auto ignore = [](const Questions::Answers&) {};
  for (std::size_t i = 0; i < 3 * Questions::kMostOpen; ++i)
    questions_.ask({}, {&router, 1}, now_ns_, ignore, 2);
  questions_.ask({}, {&router, 1}, now_ns_, ignore, 1);
  EXPECT_EQ(asked_.size(), Questions::kMostOpen + 1);
}

TEST_F(QuestionsTest, WaitsForADistantRouter) {
  questions_.set_round_trip(1, 160 * kNsPerMs);
  questions_.ask({}, std::vector{1U}, now_ns_, [](const Questions::Answers&) {}, 4);
  questions_.tick(now_ns_ + 600 * kNsPerMs);
  EXPECT_TRUE(questions_.has_open());
  questions_.tick(now_ns_ + kNsPerSecond);
  EXPECT_FALSE(questions_.has_open());
}

// Router 1 is healthy, and router 2 answers when a test lets it.
class SlowRouterTest : public QuestionsTest {
 protected:
  // Asks both routers for subscribers, and returns for how long the question stays open.
  std::uint64_t wait_for_lease_ms() {
    Find question;
    question.mutable_selectors()->set_lease(true);
    questions_.ask(
        question, std::vector{1U, 2U}, now_ns_,
        [this](Questions::Answers answers) { ended_ = std::move(answers); }, 1);
    answer(1, "a");
    std::uint64_t ms = 0;
    for (; questions_.has_open(); ++ms)
      questions_.tick(now_ns_ += kNsPerMs);
    return ms;
  }
  // Router 2 answers its overdue questions, and then the probe.
  void recover() {
    answer(2, "late");
    answer(2, "probe");
  }
};

TEST_F(SlowRouterTest, CostsOnePauseAndIsThenSilentWithoutBeingAsked) {
  EXPECT_EQ(wait_for_lease_ms(), 800U);
  asked_.clear();
  EXPECT_EQ(wait_for_lease_ms(), 0U);
  EXPECT_EQ(ended_->silent, std::vector{2U});
  EXPECT_EQ(asked_, std::vector{1U});
  ask({2});
  EXPECT_TRUE(ended_) << "an operator does not wait either";
}

TEST_F(SlowRouterTest, LateAnswersDoNotEndTheSilence) {
  wait_for_lease_ms();
  Found late;
  late.set_number(number_);
  for (int round = 0; round < 10; ++round) {
    questions_.receive(2, late, now_ns_ += 2 * kNsPerSecond);
    late.set_number(number_);  // of the next probe
    EXPECT_EQ(wait_for_lease_ms(), 0U);
  }
  EXPECT_EQ(questions_.outage_ns(2, now_ns_), 20 * kNsPerSecond);
}

TEST_F(SlowRouterTest, IsUsedAgainAfterAPromptAnswer) {
  wait_for_lease_ms();
  recover();
  ask({2});
  answer(2, "b");
  EXPECT_EQ(ended_->found.size(), 1U);
}

TEST_F(SlowRouterTest, ARelapseContinuesTheOutageUntilTheProbationEnds) {
  wait_for_lease_ms();
  now_ns_ += 3 * kNsPerSecond;
  recover();
  EXPECT_EQ(wait_for_lease_ms(), 250U);
  EXPECT_EQ(questions_.outage_ns(2, now_ns_), 3 * kNsPerSecond);
  recover();
  now_ns_ += Responsiveness::kProbationNs;
  EXPECT_EQ(wait_for_lease_ms(), 800U);
  EXPECT_EQ(questions_.outage_ns(2, now_ns_), 0U);
}

TEST_F(SlowRouterTest, ANewConnectionEndsTheSilence) {
  wait_for_lease_ms();
  questions_.reset(2);
  EXPECT_EQ(wait_for_lease_ms(), 800U);
}

TEST_F(SlowRouterTest, ADistantRouterDoesNotLengthenTheWaitForAnother) {
  questions_.set_round_trip(1, 500 * kNsPerMs);
  EXPECT_EQ(wait_for_lease_ms(), 800U);
}

TEST_F(SlowRouterTest, APublisherGetsItsAnswerBeforeItBlamesItsOwnRouter) {
  questions_.set_round_trip(2, 300 * kNsPerMs);
  questions_.set_announced_round_trip(80 * kNsPerMs);
  EXPECT_EQ(wait_for_lease_ms(), 1220U);
  questions_.reset(2);
  questions_.set_round_trip(2, 300 * kNsPerMs);
  questions_.set_announced_round_trip(300 * kNsPerMs);
  EXPECT_EQ(wait_for_lease_ms(), 2000U);
}

TEST_F(SlowRouterTest, RecallsNeitherCauseNorHeedSilence) {
  Find recall;
  recall.set_changed("x");
  const auto ignore = [](const Questions::Answers&) {};
  questions_.ask(recall, std::vector{2U}, now_ns_, ignore);
  questions_.tick(now_ns_ += kNsPerSecond);
  EXPECT_EQ(wait_for_lease_ms(), 800U);
  asked_.clear();
  questions_.ask(recall, std::vector{2U}, now_ns_, ignore);
  EXPECT_EQ(asked_, std::vector{2U});
}

}  // namespace
}  // namespace sluice::replication
