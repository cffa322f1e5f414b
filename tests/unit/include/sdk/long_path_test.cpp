// The windows fill a path of 20 ms and 500 Mbit/s, although the socket buffers are small.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <set>
#include <string>

#include "tests/unit/include/sdk/transport_fixture.hpp"

namespace sluice::agentlib {
namespace {

class LongPath : public Transport {
 protected:
  LongPath() {
    world_.weather() = {.delay_ns = 10 * kNsPerMs, .ns_per_byte = 16};
    world_.introduce(a_, b_);
  }

  // Makes all agents look like release 0.5.0.
  void remove_allowances() {
    world_.rewrite = [](std::string& datagram) {
      auto head = load<Datagram::Head>(datagram.data());
      if (head.frame.kind() == FrameKind::kAck) head.frame.transfer.set(0);
      store(datagram.data(), head);
    };
  }
  // Returns the time for the second of two requests.
  std::uint64_t transfer_ms(std::size_t bytes) {
    Outcome outcome;
    for (int i = 0; i < 2; ++i) {
      ask(to(b_), bytes);
      outcome = run();
      EXPECT_EQ(outcome.replies, 1U);
    }
    return outcome.took_ns / kNsPerMs;
  }
  void send(std::uint32_t count, bool is_ordered = false) {
    for (std::uint32_t i = 0; i < count; ++i, ++open_) {
      std::string text(1000, 'x');
      store(text.data(), sent_count_++);
      world_[a_].submit({.to = to(b_),
                         .payload = Payload::copy(std::as_bytes(std::span(text))),
                         .is_ordered = is_ordered},
                        world_.now_ns);
    }
    world_.flush(a_);
  }
  // Runs until all messages are confirmed, and returns the time.
  std::uint64_t receive_ms() {
    const std::uint64_t start_ns = world_.now_ns;
    while (open_ != 0) {
      const std::size_t at = world_.step();
      while (const auto event = world_[at].take_event()) {
        EXPECT_NE(event->kind, SLUICE_EVENT_FAILED) << event->failure.text;
        if (at == a_) --open_;
        if (at == b_) received_.push_back(load<std::uint32_t>(event->message->bytes()));
      }
    }
    return (world_.now_ns - start_ns) / kNsPerMs;
  }
  // Writes chunks of a reply for this long, and returns how many were taken.
  std::size_t stream(std::uint64_t for_ns, bool is_read) {
    if (request_ == 0) {
      ask(to(b_), 1, {.flags = SLUICE_PART});
      request_ = world_.next(b_, kNsPerSecond).value_or(Event{}).id;
    }
    std::size_t written = 0;
    const std::uint64_t until_ns = world_.now_ns + for_ns;
    do {
      while (world_.reply(b_, request_, std::string(100, 'y'), SLUICE_PART) == ReplyOutcome::kTaken)
        ++written;
      while (const auto event = is_read ? world_[a_].take_event() : std::nullopt)
        EXPECT_EQ(event->message->part, next_chunk_++);
    } while (world_.step(until_ns) != SIZE_MAX);
    return written;
  }

  std::vector<std::uint32_t> received_;
  std::uint32_t sent_count_ = 0;
  std::uint32_t next_chunk_ = 0;
  std::uint64_t request_ = 0;
};

// The link needs 17.4 ms for a megabyte with its headers.
TEST_F(LongPath, ALargeMessageFillsTheLink) {
  EXPECT_LT(transfer_ms(5'000'000), 115U);
  EXPECT_LT(transfer_ms(1'000'000), 40U);
}

TEST_F(LongPath, NoBurstExceedsTheReceiversSocketBuffer) {
  std::map<std::uint64_t, std::size_t> bytes_at;
  world_.watch = [&](const std::string& datagram) {
    bytes_at[world_.now_ns / 100'000] += datagram.size();
  };
  transfer_ms(3'000'000);
  for (const auto& [time, bytes] : bytes_at)
    ASSERT_LE(bytes, EngineOptions().socket_bytes);
}

TEST_F(LongPath, OverflowsOfTheReceiversSocketAreNotCongestion) {
  world_.loses = [this, count = 0](const std::string& datagram) mutable {
    if (datagram.size() < 1000 || ++count % 1000 < 980) return false;
    world_[b_].tally().count(Counter::kDroppedSocket);
    return true;
  };
  EXPECT_LT(transfer_ms(5'000'000), 150U);
}

TEST(SocketOverflowsTest, EachDropExplainsOneLossOrOneJoinedBurst) {
  SocketOverflows overflows;
  overflows.report(2, kNsPerMs, 100);
  EXPECT_FALSE(overflows.explain(20, 1400, 100)) << "it was sent after the report";
  EXPECT_TRUE(overflows.explain(1, 1400, 10));
  EXPECT_TRUE(overflows.explain(2, 1400, 10));
  EXPECT_TRUE(overflows.explain(3, 1400, 11));
  EXPECT_FALSE(overflows.explain(5, 1400, 11));
  overflows.report(5, kNsPerMs, 200);
  overflows.report(1, kNsPerMs, kNsPerSecond);
  EXPECT_TRUE(overflows.explain(7, 1400, 300));
  EXPECT_FALSE(overflows.explain(9, 1400, 300)) << "the earlier drops were of other senders";
}

TEST(CongestionWindowTest, ACollapseForgetsTheOldPlateau) {
  CongestionWindow window;
  window.grow(1'000'000, kNsPerSecond);
  window.shrink(window.bytes());
  const std::uint32_t threshold = window.bytes();
  window.collapse();
  window.grow(threshold - window.bytes(), kNsPerSecond);
  window.grow(threshold, kNsPerSecond);
  EXPECT_LT(window.bytes(), threshold + (2 * Path::kPiece));
}

TEST(PathSizeTest, AFewLossesDoNotBlameTheMtu) {
  PathSize size;
  for (std::uint64_t ns = 10; ns < 16; ++ns) {
    EXPECT_EQ(size.blocked(5), 0U);
    size.lost(std::min(size.most(ns), 1472U), ns);
    size.narrow(false, ns);
  }
  EXPECT_EQ(size.blocked(5), PathSize::kNarrow);
}

TEST(PathCapacityTest, TheSendersOwnQueueDoesNotMakeAPathLong) {
  PathCapacity capacity;
  std::uint64_t now_ns = kNsPerSecond;
  capacity.note_idle();
  capacity.note_round_trip(100'000, now_ns);
  for (const bool is_idle : {false, true}) {
    for (int i = 0; i < 30; ++i) {
      if (is_idle) capacity.note_idle();
      capacity.note_round_trip(3 * kNsPerMs, now_ns += kNsPerSecond);
    }
    EXPECT_EQ(capacity.is_long(), is_idle);
    EXPECT_NE(capacity.must_drain(), is_idle);
  }
}

TEST_F(LongPath, MessagesFillTheLink) {
  send(4000);
  receive_ms();
  send(5000);
  EXPECT_LT(receive_ms(), 120U);
}

TEST_F(LongPath, RecordsStayInOrderWhenAFullWindowHasLosses) {
  send(4000, true);
  receive_ms();
  world_.weather().loss = world_.weather().twice = 0.002;
  send(4000, true);
  receive_ms();
  ASSERT_EQ(received_.size(), 8000U);
  EXPECT_TRUE(std::ranges::is_sorted(received_));
}

TEST_F(LongPath, AnEarlierReleaseKeepsItsWindows) {
  remove_allowances();
  EXPECT_GE(transfer_ms(std::size_t{8} * EngineOptions().socket_bytes), 160U);
  EXPECT_LE(stream(200 * kNsPerMs, true), 11U * 64);
}

TEST_F(LongPath, AReceiverThatRestartsWithAnEarlierReleaseGetsNoTransferBeyondItsWindow) {
  send(4000);
  receive_ms();
  world_.start(b_);
  remove_allowances();
  std::uint64_t highest = 0;
  world_.loses = [&, until_ns = world_.now_ns + (200 * kNsPerMs)](const std::string& datagram) {
    const Frame frame = load<Datagram::Head>(datagram.data()).frame;
    if (frame.kind() != FrameKind::kPiece || world_.now_ns > until_ns ||
        frame.heard.get() != static_cast<std::uint32_t>(world_[b_].options().incarnation))
      return false;
    highest = std::max(highest, frame.transfer.get());
    return frame.transfer.get() == 4001;
  };
  send(600);
  EXPECT_LT(receive_ms(), 600U);
  EXPECT_EQ(highest, 4000 + TransferWindow::kTransfers);
  EXPECT_EQ(received_.size(), 4600U);
}

TEST_F(LongPath, ACallerThatRestartsFillsTheLinkAgain) {
  stream(160 * kNsPerMs, true);
  world_.reply(b_, request_, "", SLUICE_PART | SLUICE_LAST);
  while (world_.next(a_, 100 * kNsPerMs)) {
  }
  world_.start(a_);
  open_ = 0;
  EXPECT_LT(transfer_ms(5'000'000), 115U);
}

TEST_F(LongPath, AnOutageOfTheRouterDoesNotEndSlowStart) {
  world_.weather().loss = 1;
  ask(to(b_), 100);
  EXPECT_FALSE(world_.next(a_, 500 * kNsPerMs));
  world_.weather().loss = 0;
  world_[a_].repeat_all(world_.now_ns);
  world_.flush(a_);
  EXPECT_EQ(run().replies, 1U);
  EXPECT_LT(transfer_ms(5'000'000), 115U);
}

// With 256 open transfers, these requests would take 320 ms.
TEST_F(LongPath, TheWindowGrowsAlthoughRepliesReplaceAcknowledgements) {
  Outcome outcome;
  for (int round = 0; round < 2; ++round) {
    for (int i = 0; i < 4000; ++i)
      ask(to(b_), 100);
    outcome = run();
  }
  EXPECT_EQ(outcome.replies, 4000U);
  EXPECT_LT(outcome.took_ns, 100 * kNsPerMs);
}

TEST_F(LongPath, ChunksFillThePathAndStillWaitForTheirReader) {
  stream(160 * kNsPerMs, true);
  EXPECT_GT(stream(40 * kNsPerMs, true), 4000U);
  EXPECT_LE(stream(100 * kNsPerMs, false), 2 * limits::kMaxScaledChunks);
  EXPECT_EQ(stream(kNsPerSecond, false), 0U);
}

TEST_F(LongPath, AReceiverWithLittleMemoryLimitsTheBytesInTransit) {
  world_[b_].options().max_memory = 256 << 10;
  send(4000);
  EXPECT_GT(receive_ms(), 20U * 4000 / 256);
}

TEST_F(LongPath, ABurstBeyondTheReceiversMemoryWaitsAtTheSender) {
  world_[b_].options().max_memory = 1 << 20;
  transfer_ms(100'000);
  for (int i = 0; i < 100; ++i)
    ask(to(b_), 50'000);
  EXPECT_EQ(run(kNsPerSecond).replies, 100U);
  EXPECT_EQ(world_[b_].tally()[Counter::kRefusedFull], 0U);
}

TEST_F(LongPath, AReaderThatNeverReadsGetsNoLargerBuffer) {
  EXPECT_LE(stream(kNsPerSecond, false), 4 * limits::kMaxChunksInFlight);
}

TEST_F(LongPath, SmallRequestsDoNotShrinkTheWindow) {
  transfer_ms(3'000'000);
  for (int i = 0; i < 20; ++i)
    transfer_ms(10);
  ask(to(b_), 1'000'000);
  EXPECT_LT(run().took_ns, 40 * kNsPerMs);
}

TEST_F(LongPath, BurstsAdaptToAShallowQueue) {
  world_.weather().max_queue_ns = kNsPerMs;
  for (int i = 0; i < 4; ++i)
    EXPECT_LT(transfer_ms(5'000'000), 400U);
}

// Reno's window at this loss is 17 segments (RFC 9438, section 5.1), or 1.2 MB/s.
TEST_F(LongPath, LossSlowsItDownAsMuchAsTcp) {
  world_.weather().loss = 0.005;
  EXPECT_NEAR(static_cast<double>(transfer_ms(6'000'000)), 5000, 1500);
}

TEST(TransferWindowTest, RemembersExactlyItsSpan) {
  for (const std::uint64_t span : {TransferWindow::kTransfers, TransferWindow::kScaledTransfers}) {
    std::mt19937_64 random(span);
    TransferWindow window(span);
    std::set<std::uint64_t> finished{0};
    for (std::uint64_t i = 1; i < 20'000; ++i) {
      const std::uint64_t transfer = i + (random() % (span + (span / 4)));
      ASSERT_EQ(window.has(transfer),
                finished.contains(transfer) || transfer + span <= *finished.rbegin());
      window.add(transfer);
      finished.insert(transfer);
    }
  }
}

}  // namespace
}  // namespace sluice::agentlib
