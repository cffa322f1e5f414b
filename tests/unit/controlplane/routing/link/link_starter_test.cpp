#include "controlplane/routing/link/link_starter.hpp"

#include <gtest/gtest.h>

#include <optional>

namespace sluice::controlplane::link_starter_test {
namespace {

constexpr std::uint64_t kBegin = 100 * kNsPerSecond;
constexpr std::uint64_t kConfirmBy = kBegin + 60 * kNsPerSecond;
constexpr std::uint64_t kFirst = LinkStarter::kFirstAnswersNs;

// A kernel that has read everything but has not answered for three next hops yet.
class LinkStarterTest : public ::testing::Test {
 protected:
  LinkStarter make(bool store_was_there) {
    return {{.answers = [this] { return answers_; },
             .sweep_after = [this](std::uint64_t time) { sweep_after_ = time; },
             .settle_image = [this] { return image_settled_; },
             .start_link = [this] { ++starts_; }},
            store_was_there};
  }

  LinkStarter::Answers answers_{.dumped = true, .has_interfaces = true, .undecided = 3};
  bool image_settled_ = true;
  std::optional<std::uint64_t> sweep_after_;
  int starts_ = 0;
};

TEST_F(LinkStarterTest, StartsOnceAndSweepsAtOnceWhenAllRoutesAreKnown) {
  auto starter = make(true);
  starter.begin(kBegin, kConfirmBy);
  starter.tick(kBegin);
  EXPECT_EQ(starts_, 0);
  EXPECT_EQ(sweep_after_, kBegin + LinkStarter::kLastAnswersNs);
  answers_.undecided = 0;
  starter.tick(kBegin + 1);
  EXPECT_EQ(starts_, 1);
  EXPECT_EQ(sweep_after_, 0u);
  starter.tick(kBegin + 2);
  EXPECT_EQ(starts_, 1);
}

TEST_F(LinkStarterTest, EachAnswerExtendsTheWait) {
  auto starter = make(true);
  starter.begin(kBegin, kConfirmBy);
  const std::uint64_t answered = kBegin + kFirst - 1;
  answers_.undecided = 2;
  starter.tick(answered);
  starter.tick(answered + kFirst - 1);
  EXPECT_EQ(starts_, 0);
  starter.tick(answered + kFirst);
  EXPECT_EQ(starts_, 1) << "the kernel no longer answers";
  EXPECT_EQ(sweep_after_, kBegin + LinkStarter::kLastAnswersNs) << "one route is still unknown";
}

TEST_F(LinkStarterTest, ANewStoreLetsTheSweepWaitForRegistrations) {
  auto starter = make(false);
  answers_.undecided = 0;
  starter.begin(kBegin, kConfirmBy);
  starter.tick(kBegin);
  EXPECT_EQ(starts_, 1);
  EXPECT_EQ(sweep_after_, kConfirmBy);
  answers_.nothing_to_keep = true;
  starter.tick(kBegin + 1);
  EXPECT_EQ(sweep_after_, 0u) << "the dataplane has no routes that an agent could confirm";
  EXPECT_EQ(starts_, 1);
}

TEST_F(LinkStarterTest, WithoutHostInterfacesNothingWaitsForNextHops) {
  auto starter = make(true);
  answers_ = {.dumped = false, .has_interfaces = false, .undecided = 3};
  starter.begin(kBegin, kConfirmBy);
  starter.tick(kBegin);
  EXPECT_EQ(starts_, 0) << "the interfaces have not been read yet";
  answers_.dumped = true;
  starter.tick(kBegin + 1);
  EXPECT_EQ(starts_, 1);
}

TEST_F(LinkStarterTest, WaitsForTheRouteImage) {
  auto starter = make(true);
  answers_.undecided = 0;
  image_settled_ = false;
  starter.begin(kBegin, kConfirmBy);
  starter.tick(kBegin + 5 * kFirst);
  EXPECT_EQ(starts_, 0);
  image_settled_ = true;
  starter.tick(kBegin + 5 * kFirst + 1);
  EXPECT_EQ(starts_, 1);
}

}  // namespace
}  // namespace sluice::controlplane::link_starter_test
