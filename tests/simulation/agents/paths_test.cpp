// The transport on long, lossy, narrow and shared links, with encryption and in virtual time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "tests/simulation/agents/seeds.hpp"
#include "tests/simulation/agents/traffic.hpp"

namespace sluice::agentlib::fleet {
namespace {

using testing::HasSubstr;

std::string text_of(const Line::Plan& line) {
  return testing::PrintToString(std::tuple(line.round_trip_ms, line.down_mbit, line.up_mbit,
                                           line.down_queue_kb, line.loss_percent));
}

// ---- Token streams.

// Without loss, both need the path's delay, and the time to transmit their headers.
void expect_no_later_than_tcp(const Tokens& tokens) {
  constexpr double kMoreHeaderBits = 8 * 128;
  SCOPED_TRACE(std::to_string(tokens.streams) + " streams on " + text_of(tokens.line));
  for_each_seed(1, [&](std::uint64_t seed) {
    EXPECT_LE(tokens.p99_ms(seed),
              tokens.p99_ms_with_tcp(seed) + (kMoreHeaderBits / 1000 / tokens.line.down_mbit));
  });
}

TEST(TokenStreams, AreNoLaterThanOnOneTcpConnection) {
  for (const double ms : {2, 20, 100}) {
    for (const double loss : {0.0, 0.1, 1.0}) {
      const Line::Plan line{ms, 100, 100, 1000, 1000, loss};
      expect_no_later_than_tcp({.streams = 40, .line = line, .seconds = 5});
      expect_no_later_than_tcp({.streams = 400, .line = line, .seconds = 1});
    }
  }
}

TEST(TokenStreams, KeepUpInBatchesAndFromADistantSender) {
  const Line::Plan line{100, 100, 100, 1000, 1000, 1};
  expect_no_later_than_tcp({.line = line, .is_batched = true});
  expect_no_later_than_tcp({.line = line, .is_sender_far = true});
}

// In datagrams of their own, these tokens would need 3.3 Mbit/s.
TEST(TokenStreams, FillTheirDatagramsOnANarrowLink) {
  for (const Tokens& tokens : {Tokens{.line = {50, 2, 2, 30, 30}},
                               {.line = {50, 2, 2, 200, 200}},
                               {.streams = 10, .line = {50, 0.5, 0.5, 15, 15}}})
    EXPECT_LT(tokens.p99_ms(1), 150) << text_of(tokens.line);
}

// The router's terms then cross the same queue, and can be older than 100 ms when they arrive.
TEST(TokenStreams, FillTheirDatagramsOnTheSendersNarrowLink) {
  for (const double ms : {20, 50, 150}) {
    for (const double queue_kb : {30, 200}) {
      const Tokens tokens{.line = {ms, 2, 2, queue_kb, queue_kb}, .is_sender_far = true};
      EXPECT_LT(tokens.p99_ms(1), 5 * ms) << text_of(tokens.line);
    }
  }
}

TEST(TokenStreams, KeepUpWhenThePathBecomesLonger) {
  for (const std::uint64_t ms : {100, 160}) {
    const auto lengthen = [ms](Agenda& agenda, Line& line) {
      agenda.after(3 * kNsPerSecond,
                   [ms, &line] { line.down.delay_ns = line.up.delay_ns = ms * kNsPerMs / 2; });
    };
    const Tokens tokens{.line = {60, 100, 100, 1000, 1000, 1}, .seconds = 15, .disturb = lengthen};
    for_each_seed(2, [&](std::uint64_t seed) { EXPECT_LT(tokens.p99_ms(seed), 5 * ms) << ms; });
  }
}

// ---- Many peers on one link.

struct Crowding {
  bool gathers = false;
  std::size_t peers = 0;
  std::size_t bytes = 0;
  Line::Plan line;
  std::uint32_t socket_bytes = kSocketBytes;
  double max_drop_percent = 10;
};

void expect_shared_well(const Crowding& plan) {
  SCOPED_TRACE(std::to_string(plan.peers) + " peers on " + text_of(plan.line));
  for_each_seed(1, [&](std::uint64_t seed) {
    Star star(seed, plan.peers, plan.line, plan.socket_bytes);
    star.introduce();
    plan.gathers ? star.gather(plan.bytes) : star.scatter(plan.bytes);
    const Link& link = plan.gathers ? star.hub.line.down : star.hub.line.up;
    const double payload_s = static_cast<double>(plan.peers * plan.bytes) * 8e-6 / link.mbit;
    EXPECT_LT(star.finish(), 1.6 * payload_s);  // The headers alone need 1.17.
    EXPECT_EQ(star.hub.failures.size(), 0U);
    EXPECT_LT(link.drop_percent(), plan.max_drop_percent);
  });
}

TEST(SharedLinks, SendsToManyPeersShareTheUplink) {
  expect_shared_well({false, 150, 100'000, {20, 100, 10, 250, 60}});
}

// The round trip decides whose first datagrams fit into the queue, so one value proves little.
TEST(SharedLinks, AQueueThatDropsMostFirstDatagramsIsNoticed) {
  for (int ms = 76; ms <= 87; ++ms)
    expect_shared_well({false, 40, 100'000, {static_cast<double>(ms), 20, 2, 250, 20}});
}

TEST(SharedLinks, RepliesOfManyPeersShareTheDownlink) {
  expect_shared_well({true, 1000, 100'000, {20, 100, 100, 250, 250}});
  expect_shared_well({true, 150, 100'000, {40, 10, 10, 60, 60}, 8 << 20});
}

// Here the queue makes up most of the round trip, so its losses are noticed late. They must not
// shrink the window again and again.
TEST(SharedLinks, ADeepQueueLosesMoreButStaysInUse) {
  expect_shared_well({false, 200, 100'000, {0.3, 100, 100, 100, 100}, kSocketBytes, 15});
  expect_shared_well({true, 1000, 50'000, {20, 100, 100, 1000, 250}, 8 << 20, 15});
}

TEST(SharedLinks, RandomLossIsNoOverload) {
  Star star(1, 50, {20, 1000, 1000, 2000, 2000, 8});
  star.introduce();
  star.scatter(200'000);
  EXPECT_LT(star.finish(), 10);
  EXPECT_EQ(star.hub.failures.size(), 0U);
}

TEST(SharedLinks, ModerateLossIsLeftToThePeersOwnWindows) {
  for (const double loss : {2, 4}) {
    for (const bool gathers : {false, true}) {
      Star star(1, 50, {20, 1000, 1000, 2000, 2000, loss}, 8 << 20);
      star.introduce();
      gathers ? star.gather(200'000) : star.scatter(200'000);
      EXPECT_LT(star.finish(), 0.8) << gathers << " with " << loss << " %";
    }
  }
}

TEST(SharedLinks, RepeatedTransfersKeepSharingTheLink) {
  for (const bool gathers : {false, true}) {
    Star star(1, 60, {20, 10, 10, 60, 60});
    star.introduce();
    for (int i = 0; i < 6; ++i) {
      gathers ? star.gather(50'000) : star.scatter(50'000);
      EXPECT_LT(star.finish(), 1.6 * 2.4) << gathers << " in round " << i;
    }
    EXPECT_EQ(star.hub.failures.size(), 0U);
    EXPECT_LT((gathers ? star.hub.line.down : star.hub.line.up).drop_percent(), 10) << gathers;
  }
}

// Returns the time for 300 kB with each of 20 peers on an idle, fast link.
double seconds_on_idle_link(bool gathers, const std::function<void(Star&)>& disturb) {
  Star star(1, 20, {10, 10'000, 10'000}, 8 << 20);
  star.introduce();
  gathers ? star.gather(300'000) : star.scatter(300'000);
  disturb(star);
  const double seconds = star.finish();
  EXPECT_EQ(star.hub.failures.size(), 0U);
  return seconds;
}

TEST(SharedLinks, ReorderingIsNoOverload) {
  for (const bool gathers : {false, true}) {
    for (const std::uint64_t percent : {3, 10}) {
      const double seconds = seconds_on_idle_link(gathers, [&](Star& star) {
        Link& link = gathers ? star.hub.line.down : star.hub.line.up;
        link.late_percent = percent;
        link.lateness_ns = 2 * kNsPerMs;
      });
      EXPECT_LT(seconds, 0.15) << gathers << " with " << percent << " %";
    }
  }
}

TEST(SharedLinks, AnOverflowOfTheSocketIsNoOverload) {
  const double seconds = seconds_on_idle_link(true, [](Star& star) {
    star.testbed.agenda.run(15 * kNsPerMs);
    star.hub.pause(20 * kNsPerMs, 30);
    star.testbed.agenda.run(20 * kNsPerMs);
    EXPECT_GT(star.hub.engine().tally()[Counter::kDroppedSocket], 10U);
  });
  EXPECT_LT(seconds, 0.15);
}

TEST(SharedLinks, AnOverloadExpires) {
  for (const std::uint64_t idle_s : {3, 60}) {
    Star star(1, 100, {20, 100, 10, 250, 60});
    star.introduce();
    star.scatter(30'000);
    star.finish();
    star.testbed.agenda.run(idle_s * kNsPerSecond);
    star.hub.send_message(*star.peers[0], 500'000);
    EXPECT_LT(star.finish(), 0.6) << idle_s;
  }
}

// Returns the time for 10 replies that overload the link, while other calls wait for handlers.
double seconds_beside_waiting_calls(std::size_t waiting) {
  Star star(1, 10 + waiting, {20, 20, 20, 30, 250}, 8 << 20);
  star.introduce();
  for (Station* peer : star.peers | std::views::drop(10)) {
    peer->on_request = [](std::uint64_t) {};
    star.hub.request(*peer);
    star.testbed.agenda.run(kNsPerMs);
  }
  star.testbed.agenda.run(3 * kNsPerSecond);
  star.peers.resize(10);
  star.gather(500'000);
  const double seconds = star.testbed.run_until([&] { return star.hub.open_calls <= waiting; });
  EXPECT_EQ(star.hub.failures.size(), 0U);
  return seconds;
}

TEST(SharedLinks, CallsThatWaitForHandlersTakeNoShare) {
  EXPECT_LT(seconds_beside_waiting_calls(1000), 1.25 * seconds_beside_waiting_calls(0));
}

TEST(SharedLinks, RepliesOfSlowHandlersThatEndTogetherShareTheDownlink) {
  Star star(1, 150, {40, 10, 10, 60, 60}, 8 << 20);
  star.introduce();
  for (Station* peer : star.peers) {
    peer->on_request = [&star, peer](std::uint64_t request) {
      star.testbed.agenda.after(5 * kNsPerSecond, [peer, request] { peer->reply(request); });
    };
  }
  star.gather(100'000);
  EXPECT_LT(star.finish(), 5 + (1.6 * 12));
  EXPECT_EQ(star.hub.failures.size(), 0U);
  EXPECT_LT(star.hub.line.down.drop_percent(), 10);
}

TEST(SharedLinks, LastingRandomLossIsLearnedOnce) {
  Star star(1, 50, {100, 1000, 1000, 2000, 2000, 4}, 8 << 20);
  star.introduce();
  for (Station* peer : star.peers) {
    peer->on_request = [peer](std::uint64_t request) { peer->write(request, 16'000, SIZE_MAX); };
    star.hub.open_stream(*peer);
  }
  std::vector<std::uint64_t> bytes;
  for (int i = 0; i < 20; ++i) {
    const std::uint64_t before = star.hub.received_bytes;
    star.testbed.agenda.run(2 * kNsPerSecond);
    bytes.push_back(star.hub.received_bytes - before);
  }
  const auto [least, most] = std::ranges::minmax(bytes | std::views::drop(5));
  EXPECT_GT(least, most * 3 / 4) << testing::PrintToString(bytes);
}

// Returns the time for 2 MB with one healthy peer, beside transfers with 20 other peers.
double seconds_beside(bool gathers, const std::function<void(Star&)>& impair) {
  Star star(1, 21, {10, 1000, 1000, 2000, 2000});
  star.introduce();
  Station& healthy = *star.peers.back();
  star.peers.pop_back();
  impair(star);
  gathers ? star.gather(200'000) : star.scatter(200'000);
  star.testbed.agenda.run(kNsPerSecond);
  const auto received = [&] { return star.hub.received_bytes + healthy.received_bytes; };
  const std::uint64_t before = received();
  healthy.reply_bytes = 2'000'000;
  gathers ? star.hub.request(healthy) : star.hub.send_message(healthy, healthy.reply_bytes);
  return star.testbed.run_until([&] { return received() >= before + healthy.reply_bytes; });
}

TEST(SharedLinks, SlowLossyAndDeadPeersDoNotThrottleAnother) {
  for (const bool gathers : {false, true}) {
    const double alone_s = seconds_beside(gathers, [](Star&) {});
    const double beside_s = seconds_beside(gathers, [](Star& star) {
      star.peers[0]->line.set({500, 0.1, 0.1, 100, 100});
      star.peers[1]->line.set({20, 100, 100, 100, 100, 30});
      for (std::size_t i = 2; i < 12; ++i)
        star.peers[i]->is_dead = true;
    });
    EXPECT_LT(beside_s, 1.2 * alone_s) << gathers;
  }
}

TEST(SharedLinks, ADeadPeerIsNoticedInTimeOnAnOverloadedLink) {
  for (const bool gathers : {false, true}) {
    Star star(1, 100, {20, 5, 5, 60, 60});
    star.introduce();
    gathers ? star.gather(60'000) : star.scatter(60'000);
    star.testbed.agenda.run(3 * kNsPerSecond);
    star.peers[0]->is_dead = true;
    EXPECT_LT(star.testbed.run_until([&] { return !star.hub.failures.empty(); }), 5.1);
    star.finish();
    ASSERT_EQ(star.hub.failures.size(), 1U);
    EXPECT_EQ(star.hub.failures[0].reason, SLUICE_LOST_CONTACT);
  }
}

TEST(SharedLinks, CallsThatCannotFinishLastUntilTheirTimeoutAndNameTheCause) {
  Star star(1, 100, {20, 10, 1, 60, 20});
  star.introduce();
  for (const Station* peer : star.peers)
    star.hub.send_message(*peer, 1'000'000, 20);
  EXPECT_GT(star.testbed.run_until([&] { return !star.hub.failures.empty(); }), 19.99);
  star.finish();
  for (const Failure& failure : star.hub.failures)
    EXPECT_THAT(failure.text, HasSubstr("overloaded"));
}

// The last reply begins after 7 s.
TEST(SharedLinks, RepliesThatQueueAtOnePeerDoNotLoseContact) {
  Star star(1, 1, {20, 0.5, 10, 10, 100});
  star.introduce();
  for (int i = 0; i < 300; ++i)
    star.gather(2000);
  star.finish();
  EXPECT_EQ(star.hub.failures.size(), 0U);
}

// ---- Acknowledgements.

void expect_rate_of_tcp(const Download& download) {
  EXPECT_GT(download.mbit(1), 0.85 * download.mbit_with_tcp(1))
      << text_of(download.line) << " in messages of " << download.message_bytes;
}

TEST(NarrowUplink, DoesNotLimitADownload) {
  expect_rate_of_tcp({.line = {30, 40, 2, 200, 50}});
  expect_rate_of_tcp({.line = {60, 10, 0.5, 100, 20}});
  expect_rate_of_tcp({.line = {30, 20, 1, 100, 50}, .message_bytes = 1300});
}

TEST(NarrowUplink, DoesNotLimitADownloadFromASenderWithoutHints) {
  expect_rate_of_tcp({.line = {30, 40, 2, 200, 50}, .omits_hints = true});
}

TEST(NarrowUplink, ShortCallsAreConfirmedAtOnce) {
  Star star(1, 1, {100, 1000, 1000, 1000, 1000});
  star.introduce();
  star.scatter(2'000'000);
  star.finish();
  for (const std::size_t bytes : {10, 5000, 100'000}) {
    star.scatter(bytes);
    EXPECT_LT(star.finish(), 0.102) << bytes;
  }
}

// ---- Paused streams.

TEST(Streams, PausedOnesDoNotStarveAnother) {
  const double alone_s = PausedStreams().run(1).seconds;
  for (const PausedStreams& plan :
       {PausedStreams{.count = 7},
        {.count = 100},
        {.count = 40, .reader_memory = 256 << 20, .writer_memory = 64 << 20}}) {
    const PausedStreams::Result result = plan.run(1);
    EXPECT_LT(result.seconds, 3 * alone_s) << plan.count;
    EXPECT_LT(result.idle_mbit, 0.1 * static_cast<double>(plan.count));
    EXPECT_TRUE(result.resumes) << plan.count;
  }
}

}  // namespace
}  // namespace sluice::agentlib::fleet
