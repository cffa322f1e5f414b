// Rates per queue and worker, and what the commands for NICs say under an old dataplane.
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "fixture.hpp"

namespace sluice::cli::nics_test {
namespace {

TEST(Nics, QueuesAndWorkersHaveRates) {
  FakeControlPlane router;
  fill(router.state());
  auto first = router.state().stats[0];
  first.mutable_ports(0)->mutable_losses()->set_rx_errors(1);
  first.mutable_ports(0)->add_queues()->set_frames(1000);
  first.mutable_workers(0)->add_ports()->set_port("agents");
  auto second = first;
  second.set_taken_ns(first.taken_ns() + 2'000'000'000);
  second.mutable_ports(0)->mutable_losses()->set_rx_errors(9);
  second.mutable_ports(0)->mutable_queues(0)->set_frames(1600);
  second.mutable_workers(0)->mutable_ports(0)->mutable_counters()->set_egress_frames(50);
  router.state().stats = {first, second};
  const std::string lines = router.run({"stats", "--watch", "--samples", "2", "--json"}).out;
  const auto rates = nlohmann::json::parse(lines.substr(lines.find('\n')))["rates_per_second"][0];
  EXPECT_EQ(rates.at("rx_errors"), 4);
  EXPECT_EQ(rates.at("queues").at(0).at("frames"), 300);
  EXPECT_EQ(rates.at("workers").at(0).at("sent"), 25);
}

TEST(Nics, AnOldDataplaneNeedsARestart) {
  FakeControlPlane router;
  fill(router.state());
  router.state().ports.mutable_ports(0)->clear_losses();
  for (const auto& words : {std::vector<std::string>{"stats", "--queues"},
                            {"port", "disable", "agents"},
                            {"port", "show", "agents"}}) {
    const auto ran = router.run(words);
    EXPECT_TRUE(ran.err.contains("needs a restart")) << ran.err;
    EXPECT_EQ(ran.status, words[1] == "show" ? kDone : kFailed);
  }
}

}  // namespace
}  // namespace sluice::cli::nics_test
