// Which routers a search for subscribers reports as silent, and how they survive a restart.
#include <gtest/gtest.h>
#include <unistd.h>
#include <asio/io_context.hpp>

#include <filesystem>
#include <fstream>

#include "controlplane/cluster/replication/replication.hpp"
#include "sluice/base/names.hpp"
#include "tests/unit/controlplane/cluster/replication/scripted_answers.hpp"
#include "tests/unit/controlplane/routing/tables/forwarding_fixture.hpp"

namespace sluice::replication::silent_routers_test {
namespace {

using controlplane::FoundSelectors;
using Names = std::vector<std::string>;

FoundSelectors search(Finder& finder) {
  FoundSelectors found;
  finder.find_selectors({.selectors = {id_of_name("a=1")}, .tenants = {1}, .most = 9},
                        [&](FoundSelectors answer) { found = std::move(answer); });
  finder.tick(UINT64_MAX);
  return found;
}

using RestartedRouterTest = controlplane::ForwardingTest;

TEST_F(RestartedRouterTest, ReportsOthersUntilTheyAreRemovedOrExpire) {
  asio::io_context io;
  ReplicationOptions options;
  options.streams.bind = {controlplane::ip("127.0.0.1"), 0};
  options.streams.encryption = false;
  const std::uint64_t later_ns = monotonic_ns() + kKeepFailedNs;
  options.remembered = {{"dead", later_ns}, {"expired", 1}, {"removed", later_ns}};
  ScriptedAnswers answers;
  const auto started =
      Replication::start(io, registry_, hops_, programmer_, answers, std::move(options));
  ASSERT_TRUE(started);
  Replication& router = **started;
  EXPECT_EQ(search(router.finder()).silent, (Names{"dead", "removed"}));
  router.forget("removed");
  EXPECT_EQ(router.routers_to_remember(), (RouterExpiries{{"dead", later_ns}}));

  // It has no known agents, but may have gained some behind a partition.
  FleetRouter dead{.id = id_of_name("router/dead"),
                   .name = "dead",
                   .streams = {controlplane::ip("127.0.0.1"), 1}};
  router.set_routers({dead});
  router.note_member("dead");
  EXPECT_EQ(search(router.finder()).silent, Names{"dead"});
  EXPECT_NE(router.routers_to_remember().at("dead"), UINT64_MAX);
  dead.left = true;
  router.set_routers({dead});
  EXPECT_EQ(search(router.finder()).silent, Names{});
  EXPECT_TRUE(router.routers_to_remember().empty());
}

// This router is connected to router b, which answers at once.
class SilentRoutersTest : public ::testing::Test {
 protected:
  SilentRoutersTest() {
    answers_.on_select = [this](const auto&) { return selected_; };
  }
  static KnownRouter absent(const char* name, std::uint32_t number) {
    return {.id = id_of_name(name), .name = name, .number = number, .may_have_more = true};
  }

  controlplane::Registry registry_{SipKey{1, 2}};
  ClaimTable claims_{SipKey{1, 2}, 10};
  controlplane::SelectedAgents selected_;
  std::vector<KnownRouter> known_here_{
      {.id = id_of_name("b"), .name = "b", .number = 0, .connected = true, .agents = 1}};
  std::vector<KnownRouter> known_there_;
  Find question_;
  ScriptedAnswers answers_;
  Finder ours_{{.registry = registry_,
                .claims = claims_,
                .answers = answers_,
                .send =
                    [this](std::uint32_t, const Frame& frame) {
                      question_ = frame.find();
                      return true;
                    },
                .routers = [this](std::uint32_t) { return known_here_; },
                .wake = [this] { theirs_.receive(0, question_); },
                .departed =
                    [this](const std::string& name) {
                      std::erase_if(known_here_,
                                    [&](const KnownRouter& one) { return one.name == name; });
                    }}};
  Finder theirs_{{.registry = registry_,
                  .claims = claims_,
                  .answers = answers_,
                  .send =
                      [this](std::uint32_t, const Frame& frame) {
                        ours_.receive(0, frame.found());
                        return true;
                      },
                  .routers = [this](std::uint32_t) { return known_there_; },
                  .wake = {}}};
};

TEST_F(SilentRoutersTest, OnlyARecentOutageIsAStall) {
  known_here_.push_back(absent("c", 1));
  EXPECT_EQ(search(ours_).silent, Names{"c"});
  EXPECT_FALSE(search(ours_).is_stalled);
  known_here_.back().contact_ns = monotonic_ns();
  EXPECT_TRUE(search(ours_).is_stalled);
}

TEST_F(SilentRoutersTest, ARouterThatHasSaidFarewellIsNotSilent) {
  known_here_ = {known_here_.front(), absent("c", 1)};
  known_here_.back().should_be = known_here_.back().has_departed = true;
  known_there_ = {absent("c", 1)};
  EXPECT_EQ(search(ours_).silent, Names{});
}

TEST_F(SilentRoutersTest, OthersTellWhatHappenedWhileThisRouterWasDown) {
  known_here_.push_back(absent("left", kNoIndex));
  known_there_ = {absent("left", 1), absent("failed", 2), absent("remembered", kNoIndex)};
  known_there_.front().has_departed = true;
  EXPECT_EQ(search(ours_).silent, Names{"failed"});
}

TEST_F(SilentRoutersTest, ARouterThatLacksItsSubscriptionsIsSilent) {
  selected_.is_partial = true;
  EXPECT_EQ(search(ours_).silent, Names{"b"});
}

TEST(RouterFileTest, KeepsExpiries) {
  constexpr std::uint64_t kS = kNsPerSecond;
  const std::string folder = ::testing::TempDir() + "routers-" + std::to_string(::getpid());
  std::filesystem::create_directory(folder);
  const auto load = [&] { return RouterFile(folder, kS, 1100 * kS).load(); };
  EXPECT_TRUE(load().empty());

  RouterFile(folder, 50 * kS, 1000 * kS)
      .save({{"is up", UINT64_MAX}, {"down", 650 * kS}, {"expired", 60 * kS}});
  EXPECT_EQ(load(), (RouterExpiries{{"is up", kS + kKeepFailedNs}, {"down", 501 * kS}}));
  std::ofstream(folder + "/cluster.routers", std::ios::app) << "rubbish\n";
  EXPECT_TRUE(load().empty());
  std::filesystem::remove_all(folder);
}

}  // namespace
}  // namespace sluice::replication::silent_routers_test
