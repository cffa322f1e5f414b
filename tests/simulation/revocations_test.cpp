// Routers that exchange revocations over streams that break, with clocks that differ, and with
// restarts from old backups. A run depends only on its seed; SLUICE_SIM_SEEDS sets their number.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/cluster/membership/protocol/random.hpp"
#include "controlplane/cluster/replication/protocol/revocation_exchange.hpp"

namespace sluice::simulation::revocations_test {
namespace {

using controlplane::Revocations;
using controlplane::Revoked;
using replication::Frame;
using replication::RevocationExchange;

constexpr std::uint32_t kRouters = 5;
constexpr std::uint64_t kStartS = 1'700'000'000;

class RevocationFleet : public testing::Test {
 protected:
  struct Node {
    Revocations records{[this](const Revocations::Done& done) {
      done(is_disk_full ? fail(ErrorCode::kExhausted, "disk full") : Status());
    }};
    std::unique_ptr<RevocationExchange> exchange;
    bool is_woken = false;
    bool is_disk_full = false;
  };
  using Pipe = std::pair<std::uint32_t, std::uint32_t>;  // from, to

  RevocationFleet() {
    for (std::uint32_t router = 0; router < kRouters; ++router)
      start(router, {}, 0);
  }
  void start(std::uint32_t router, const Revocations::Records& stored, std::size_t expected) {
    for (std::uint32_t other = 0; other < kRouters; ++other)
      cut(router, other);
    Node& node = *(nodes_[router] = std::make_unique<Node>());
    for (const auto& [key, record] : stored)
      EXPECT_TRUE(node.records.merge(key, record, 0));
    node.exchange = std::make_unique<RevocationExchange>(
        RevocationExchange::Parts{node.records,
                                  [this, router](std::uint32_t to, const Frame& frame) {
                                    return send({router, to}, frame);
                                  },
                                  [&node] { node.is_woken = true; },
                                  [](std::uint32_t, std::uint16_t) { return true; },
                                  [](std::uint32_t, std::size_t, const Revocations::Record&) {}},
        expected, 0);
    node.exchange->observe();
  }
  bool send(const Pipe& pipe, const Frame& frame) {
    const auto open = pipes_.find(pipe);
    if (open == pipes_.end()) return false;
    EXPECT_LE(frame.ByteSizeLong(), replication::kMostFrameBytes);
    records_sent_ += frame.revocation_records().records().size();
    open->second.push_back(frame);
    longest_pipe_ = std::max(longest_pipe_, open->second.size());
    return true;
  }
  void join(std::uint32_t a, std::uint32_t b) {
    if (a == b || pipes_.contains({a, b})) return;
    for (const Pipe& pipe : {Pipe{a, b}, Pipe{b, a}}) {
      pipes_[pipe].clear();
      exchange(pipe.first).open(pipe.second);
      exchange(pipe.first).greet(pipe.second);
    }
  }
  void cut(std::uint32_t a, std::uint32_t b) {
    pipes_.erase({a, b});
    pipes_.erase({b, a});
  }
  bool deliver(const Pipe& pipe) {
    const auto open = pipes_.find(pipe);
    if (open == pipes_.end() || open->second.empty()) return false;
    const Frame frame = std::move(open->second.front());
    open->second.pop_front();
    EXPECT_TRUE(replication::check_revocation_frame(frame));
    exchange(pipe.second).receive(pipe.first, frame, kStartS);
    return true;
  }
  bool work(std::uint32_t router) {
    if (!std::exchange(nodes_[router]->is_woken, false)) return false;
    exchange(router).work();
    return true;
  }
  void run() {
    for (bool is_busy = true; std::exchange(is_busy, false);) {
      for (std::uint32_t router = 0; router < kRouters; ++router)
        is_busy = work(router) || is_busy;
      for (const auto& [pipe, frames] : pipes_)
        is_busy = deliver(pipe) || is_busy;
    }
  }
  Status order(std::uint32_t router, const std::string& what, bool undo = false,
               std::uint64_t second = kStartS) {
    const std::vector all{Revoked::parse(what).value_or(Revoked{})};
    const Revocations::Order given{.tenant = 1, .user = "root", .now_ns = second * kNsPerSecond};
    return undo ? records(router).undo(all, given) : records(router).revoke(all, given);
  }
  Revocations& records(std::uint32_t router) { return nodes_[router]->records; }
  RevocationExchange& exchange(std::uint32_t router) { return *nodes_[router]->exchange; }
  bool confirms(std::uint32_t router, std::uint32_t to) {
    return exchange(to).has_confirmed(router, records(to).version());
  }
  void random_step(membership::Random& random, std::uint64_t step);

  std::map<std::uint32_t, std::unique_ptr<Node>> nodes_;
  std::map<Pipe, std::deque<Frame>> pipes_;
  std::map<std::uint32_t, Revocations::Records> backups_;
  int records_sent_ = 0;
  std::size_t longest_pipe_ = 0;
};

TEST_F(RevocationFleet, ARecordPassesThroughThirdRouters) {
  join(0, 1);
  join(1, 2);
  run();
  ASSERT_TRUE(order(0, "a/b/c/1"));
  EXPECT_FALSE(confirms(1, 0));
  run();
  EXPECT_EQ(records(2).in_force(), 1U);
  EXPECT_TRUE(confirms(1, 0));
  EXPECT_FALSE(confirms(2, 0));
  EXPECT_EQ(records_sent_, 2);
}

TEST_F(RevocationFleet, TheLaterCommandWinsAlthoughItsClockIsBehind) {
  join(0, 1);
  ASSERT_TRUE(order(0, "a/b/c/1", false, kStartS + 86'400));
  run();
  ASSERT_TRUE(order(1, "a/b/c/1", true));
  run();
  EXPECT_EQ(records(0).in_force(), 0U);
  join(1, 2);
  run();
  ASSERT_TRUE(order(2, "a/b/c/1", false, kStartS - 86'400));
  run();
  EXPECT_EQ(records(0).in_force(), 1U);
}

TEST_F(RevocationFleet, ARouterConfirmsOnlyWhatIsOnItsDisk) {
  join(0, 1);
  run();
  nodes_[1]->is_disk_full = true;
  ASSERT_TRUE(order(0, "a/b/c/1"));
  run();
  EXPECT_EQ(records(1).in_force(), 1U);
  EXPECT_FALSE(confirms(1, 0));
  EXPECT_EQ(exchange(0).error_of(1), "disk full");
  nodes_[1]->is_disk_full = false;
  exchange(1).tick();
  run();
  EXPECT_TRUE(confirms(1, 0));
  EXPECT_EQ(exchange(0).error_of(1), "");
}

TEST_F(RevocationFleet, ManyRecordsTravelInPiecesAndOnlyOnce) {
  constexpr int kRecords = 12'000;
  join(0, 1);
  run();
  for (int i = 0; i < kRecords; ++i)
    ASSERT_TRUE(order(0, fmt::format("{:016x}", i)));
  while (work(0)) {
  }
  EXPECT_LE(longest_pipe_, 6U);
  run();
  EXPECT_TRUE(records(0).records() == records(1).records());
  cut(0, 1);
  ASSERT_TRUE(order(1, "a/b/c/1"));
  records_sent_ = 0;
  join(0, 1);
  run();
  EXPECT_EQ(records(0).in_force(), kRecords + 1U);
  EXPECT_LT(records_sent_, kRecords / 50);
}

TEST_F(RevocationFleet, ARouterThatStartsWaitsForOneThatIsInformed) {
  ASSERT_TRUE(order(0, "a/b/c/1"));
  start(1, {}, 2);
  start(2, {}, 2);
  join(1, 2);
  run();
  EXPECT_TRUE(exchange(1).waits({.done = 1, .awaited = 0}, kNsPerSecond));
  EXPECT_TRUE(exchange(2).waits({.done = 1, .awaited = 1}, RevocationExchange::kLearnNs - 1));
  join(0, 1);
  run();
  EXPECT_FALSE(exchange(2).waits({.done = 1, .awaited = 1}, kNsPerSecond));
  EXPECT_EQ(records(2).in_force(), 1U);
}

TEST_F(RevocationFleet, ARouterDoesNotWaitForEver) {
  EXPECT_FALSE(exchange(0).waits({}, 0));  // it begins a cluster
  for (std::uint32_t router = 1; router <= 3; ++router)
    start(router, {}, 2);
  EXPECT_TRUE(exchange(1).waits({}, RevocationExchange::kLearnNs - 1));
  EXPECT_FALSE(exchange(1).waits({}, RevocationExchange::kLearnNs));
  EXPECT_FALSE(exchange(2).waits({.done = 0, .awaited = 1}, RevocationExchange::kLearnNs));
  EXPECT_FALSE(exchange(1).is_informed() || exchange(2).is_informed());
  EXPECT_FALSE(exchange(3).waits({.done = 2, .awaited = 0}, 0));  // all have started together
  EXPECT_TRUE(exchange(3).is_informed());
}

void RevocationFleet::random_step(membership::Random& random, std::uint64_t step) {
  const auto a = static_cast<std::uint32_t>(random.below(kRouters));
  const auto b = static_cast<std::uint32_t>(random.below(kRouters));
  const std::uint64_t dice = random.below(200);
  if (dice < 110) {
    deliver({a, b});
  } else if (dice < 170) {
    work(a);
  } else if (dice < 185) {
    join(a, b);
  } else if (dice < 188) {
    cut(a, b);
  } else if (dice < 198) {
    const bool undo = random.below(3) == 0;
    const std::string what = fmt::format("a/b/c/{}", random.below(20));
    EXPECT_TRUE(order(a, what, undo, kStartS + step + a * 1000) || undo);
  } else if (dice < 199) {
    backups_[a] = records(a).records();
  } else if (a != 0) {
    start(a, backups_[a], 1);
  }
  // Whoever has confirmed has all records, or later ones.
  if (!pipes_.contains({a, b}) || !confirms(b, a)) return;
  for (const auto& [key, record] : records(a).records()) {
    const auto there = records(b).records().find(key);
    ASSERT_TRUE(there != records(b).records().end() && there->second >= record) << key.what;
  }
}

TEST_F(RevocationFleet, AllAgreeAfterAnyFaults) {
  const char* const wanted = std::getenv("SLUICE_SIM_SEEDS");
  const std::uint64_t seeds = wanted != nullptr ? std::strtoull(wanted, nullptr, 10) : 8;
  for (std::uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    membership::Random random(seed);
    backups_.clear();
    for (std::uint32_t router = 0; router < kRouters; ++router)
      start(router, {}, 1);
    for (std::uint64_t step = 0; step < 3000 && !HasFailure(); ++step)
      random_step(random, step);
    Revocations::Records greatest;
    for (std::uint32_t router = 0; router < kRouters; ++router) {
      for (const auto& [key, record] : records(router).records())
        greatest[key] = std::max(greatest[key], record);
      join(router, (router + 1) % kRouters);
    }
    run();
    for (std::uint32_t router = 0; router < kRouters; ++router) {
      EXPECT_TRUE(records(router).records() == greatest) << router;
      EXPECT_TRUE(confirms((router + 1) % kRouters, router)) << router;
    }
  }
}

}  // namespace
}  // namespace sluice::simulation::revocations_test
