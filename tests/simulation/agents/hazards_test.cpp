// Situations in which transports tend to stall: slow readers and peers, deep queues, outages and
// cancellations. They run with encryption and in virtual time.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "tests/simulation/agents/traffic.hpp"

namespace sluice::agentlib::fleet::hazards {
namespace {

constexpr Line::Plan kHomeLine{40, 20, 20, 100, 100};
constexpr std::size_t kChunkBytes = 16'000;

double seconds_for(Star& star, std::uint64_t call) {
  return star.testbed.run_until([&] { return !star.hub.engine().is_open(call); });
}

void write_endless_streams(Station& writer) {
  writer.on_request = [&writer](std::uint64_t request) {
    writer.write(request, kChunkBytes, SIZE_MAX);
  };
}

// Returns the time for 4.8 MB of a stream, beside others of which one chunk a second is read.
double seconds_beside_slow_streams(std::size_t count) {
  Star star(1, 1, kHomeLine);
  star.introduce();
  write_endless_streams(*star.peers[0]);
  std::vector<Station::Stream*> slow(count);
  std::ranges::generate(slow, [&] { return &star.hub.open_stream(*star.peers[0]); });
  std::function<void()> read_slowly = [&] {
    for (Station::Stream* stream : slow)
      stream->chunks_to_read = 1;
    star.hub.step();
    star.testbed.agenda.after(kNsPerSecond, read_slowly);
  };
  read_slowly();
  star.testbed.agenda.run(20 * kNsPerSecond);
  Station::Stream& fast = star.hub.open_stream(*star.peers[0]);
  fast.chunks_to_read = 300;
  return star.testbed.run_until([&] { return fast.chunks_to_read == 0; });
}

TEST(SlowReaders, DoNotStarveAFastOne) {
  EXPECT_LT(seconds_beside_slow_streams(20), 1.5 * seconds_beside_slow_streams(0));
}

// The losses on the other peers' own lines look like an overload of the hub's link.
TEST(SlowPeers, DoNotThrottleEveryMessageToAFastOne) {
  Star star(1, 21, {10, 1000, 1000, 2000, 2000}, 8 << 20);
  star.introduce();
  const Station& fast = *star.peers.back();
  star.peers.pop_back();
  for (Station* peer : star.peers)
    peer->line.set({60, 0.5, 0.5, 8, 8});
  star.scatter(3'000'000);
  star.testbed.agenda.run(2 * kNsPerSecond);
  for (int i = 0; i < 12; ++i) {
    const double seconds = seconds_for(star, star.hub.send_message(fast, 50'000));
    if (i >= 6) {
      EXPECT_LT(seconds, 0.015) << i;
    }
    star.testbed.agenda.run(400 * kNsPerMs);
  }
}

// Each queue holds more than calls wait for acceptance, and the transfer takes 40 s.
TEST(DeepQueues, ATransferLeavesTimeForOtherCalls) {
  for (const bool is_download : {false, true}) {
    for (const auto& [mbit, queue_kb] : {std::pair(0.04, 100.0), {0.25, 500.0}, {1.0, 2000.0}}) {
      SCOPED_TRACE(testing::PrintToString(std::pair(is_download, mbit)));
      Star star(1, 1, {50, mbit, mbit, queue_kb, queue_kb}, 8 << 20);
      star.introduce();
      Station& peer = *star.peers[0];
      const std::uint64_t start_ns = star.testbed.now_ns();
      peer.reply_bytes = static_cast<std::size_t>(mbit * 125'000 * 40);
      const std::uint64_t transfer = is_download ? star.hub.request(peer, 0)
                                                 : star.hub.send_message(peer, peer.reply_bytes, 0);
      star.testbed.agenda.run(5 * kNsPerSecond);
      peer.reply_bytes = 10;
      double slowest_s = 0;
      while (star.hub.engine().is_open(transfer)) {
        ASSERT_LT(star.testbed.now_ns() - start_ns, 60 * kNsPerSecond);
        slowest_s = std::max(slowest_s, seconds_for(star, star.hub.request(peer, 0)));
        star.testbed.agenda.run(kNsPerSecond);
      }
      // Slow start exceeds the initial window before the first round trips show the queue.
      const double initial_window_s = CongestionWindow::kInitialBytes * 8e-6 / mbit;
      EXPECT_LT(slowest_s, 1 + (3 * initial_window_s));
      EXPECT_EQ(star.hub.failures.size(), 0U);
    }
  }
}

TEST(Outages, TheRateReturnsAfterwards) {
  for (const std::size_t peers : {1, 20}) {
    for (const double loss_percent : {30, 100}) {
      Star star(1, peers, kHomeLine, 8 << 20);
      star.introduce();
      for (Station* peer : star.peers) {
        write_endless_streams(*peer);
        star.hub.open_stream(*peer);
      }
      const auto run = [&](std::uint64_t seconds, double loss) {
        star.hub.line.down.loss_percent = star.hub.line.up.loss_percent = loss;
        const std::uint64_t before = star.hub.received_bytes;
        star.testbed.agenda.run(seconds * kNsPerSecond);
        return static_cast<double>(star.hub.received_bytes - before) * 8e-6 /
               static_cast<double>(seconds);
      };
      run(3, 0);
      run(2, loss_percent);
      run(5, 0);
      EXPECT_GT(run(2, 0), 0.75 * kHomeLine.down_mbit) << peers << " at " << loss_percent << " %";
      EXPECT_EQ(star.hub.failures.size(), 0U);
    }
  }
}

TEST(Cancellations, LeaveNoMemoryInUseDespiteLossAndReordering) {
  Star star(1, 1, {20, 100, 100, 250, 250, 2});
  star.introduce();
  Station& peer = *star.peers[0];
  for (Link* link : {&star.hub.line.down, &star.hub.line.up}) {
    link->late_percent = 5;
    link->lateness_ns = 15 * kNsPerMs;
  }
  const auto cancel_soon = [&](std::uint64_t call) {
    star.testbed.agenda.run(star.testbed.agenda.ms(1, 150));
    star.hub.cancel(call);
  };
  peer.reply_bytes = 300'000;
  for (int i = 0; i < 100; ++i) {
    peer.on_request = nullptr;
    cancel_soon(star.hub.send_message(peer, 300'000));
    cancel_soon(star.hub.request(peer));
    write_endless_streams(peer);
    cancel_soon(star.hub.open_stream(peer).call);
  }
  star.testbed.agenda.run(2 * kNsPerSecond);
  EXPECT_EQ(star.hub.engine().status().memory, 0U);
  EXPECT_EQ(peer.engine().status().memory, 0U);
  EXPECT_EQ(peer.engine().waiting(), 0U);
}

}  // namespace
}  // namespace sluice::agentlib::fleet::hazards
