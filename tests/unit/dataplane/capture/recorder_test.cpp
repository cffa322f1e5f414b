#include "dataplane/capture/recorder.hpp"

#include <fcntl.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <deque>
#include <random>
#include <string>
#include <vector>

#include "sluice/base/clock.hpp"
#include "sluice/base/unique_fd.hpp"
#include "tests/support/eal.hpp"

namespace sluice::dataplane::capture_test {
namespace {

using enum link::CaptureDirection;
using Frames = std::vector<std::string>;

rte_mbuf mbuf_of(std::string& bytes) {
  rte_mbuf frame{};
  frame.buf_addr = bytes.data();
  frame.pkt_len = frame.data_len = static_cast<std::uint16_t>(bytes.size());
  return frame;
}

class PacketCapture : public ::testing::Test {
 protected:
  void SetUp() override {
    testing::start_eal(128, {"--vdev=net_null0,no-rx=1"});  // as in the program's other tests
    ASSERT_EQ(::ftruncate(file_.get(), link::kCaptureMemoryBytes), 0);
    ASSERT_EQ(::fcntl(file_.get(), F_ADD_SEALS, F_SEAL_SHRINK), 0);
    memory_ = link::map_capture(file_.get());
    request_.snap_bytes = link::kMaxSnapBytes;
    set_filter({{BPF_RET, 0, 0, 1}});
  }
  void set_filter(const std::vector<link::FilterInstruction>& filter) {
    request_.instructions = static_cast<std::uint32_t>(filter.size());
    std::ranges::copy(filter, request_.filter.begin());
  }
  auto create() { return CaptureRecorder::create(request_, file_.get(), kMaxWorkers); }
  link::CaptureRing ring_of(unsigned worker) { return {memory_.get(), worker, kMaxWorkers}; }
  Frames frames_of(unsigned worker) {
    Frames frames;
    auto ring = ring_of(worker);
    for (ring.refresh(); !ring.empty(); ring.pop())
      frames.emplace_back(ring.front_bytes());
    return frames;
  }

  UniqueFd file_{::memfd_create("capture", MFD_ALLOW_SEALING)};
  link::CaptureMemory memory_;
  link::CaptureRequest request_;
};

TEST_F(PacketCapture, TheFilterSeesAllSegmentsBeyondTheSnapLength) {
  set_filter({{BPF_LD | BPF_B | BPF_ABS, 0, 0, 7},
              {BPF_JMP | BPF_JEQ, 0, 1, 'h'},
              {BPF_RET, 0, 0, 1},
              {BPF_RET, 0, 0, 0}});
  request_.snap_bytes = 6;
  std::string first = "abcd", second = "efgh", other = "12345678";
  rte_mbuf head = mbuf_of(first), tail = mbuf_of(second), unwanted = mbuf_of(other);
  head.next = &tail;
  head.pkt_len = 8;
  create().value()->record(3, {0, 0, kReceived}, std::array{&unwanted, &head});
  EXPECT_EQ(frames_of(3), Frames{"abcdef"});
  EXPECT_EQ(ring_of(3).front().frame_bytes, 8);
}

TEST_F(PacketCapture, AStrippedVlanTagIsRestoredInReceivedFrames) {
  std::string bytes = "to....from..rest";
  rte_mbuf frame = mbuf_of(bytes);
  frame.ol_flags = RTE_MBUF_F_RX_VLAN_STRIPPED;
  frame.vlan_tci = 0x0102;
  const auto recorder = create().value();
  recorder->record(0, {0, 0, kReceived}, std::array{&frame});
  recorder->record(0, {0, 0, kSent}, std::array{&frame});
  EXPECT_EQ(frames_of(0), (Frames{{"to....from..\x81\0\1\2rest", 20}, "to....from..rest"}));
}

TEST_F(PacketCapture, AFrameThatACongestedDriverRejectsAppearsOnce) {
  std::string first = "first", second = "second";
  rte_mbuf waiting = mbuf_of(first), later = mbuf_of(second);
  const auto recorder = create().value();
  recorder->record(0, {0, 0, kSent}, std::array{&waiting});
  recorder->record(0, {0, 0, kSent}, std::array{&waiting, &later});
  EXPECT_EQ(frames_of(0), (Frames{"first", "second"}));
}

TEST_F(PacketCapture, UnsafeRequestsAreRejected) {
  const UniqueFd unsealed(::memfd_create("capture", 0));
  ASSERT_EQ(::ftruncate(unsealed.get(), link::kCaptureMemoryBytes), 0);
  EXPECT_FALSE(CaptureRecorder::create(request_, unsealed.get(), 1));
  set_filter({{BPF_JMP | BPF_JA, 0, 0, UINT32_MAX}, {BPF_RET, 0, 0, 1}});
  EXPECT_FALSE(create());
  set_filter({{BPF_JMP | BPF_JEQ, 9, 9, 0}, {BPF_RET, 0, 0, 1}});
  EXPECT_FALSE(create());
  set_filter({});
  EXPECT_FALSE(create());
}

TEST_F(PacketCapture, AFullRingDropsNewFramesAndKeepsTheOthersIntact) {
  auto writer = ring_of(kMaxWorkers - 1), reader = writer;
  std::mt19937 random(1);
  std::deque<std::string> expected;
  for (int i = 0; i < 2000; ++i) {
    const auto size = static_cast<std::uint16_t>(random());
    const std::string bytes(size, static_cast<char>(i));
    const std::uint64_t dropped = reader.dropped();
    writer.push({.captured_bytes = size, .direction = kSent}, bytes.data());
    writer.publish();
    reader.refresh();
    if (reader.dropped() == dropped) expected.push_back(bytes);
    if (i % 3 == 0) continue;
    ASSERT_TRUE(reader.front_bytes() == expected.front()) << i;
    reader.pop();
    expected.pop_front();
  }
  EXPECT_NEAR(static_cast<double>(reader.dropped()), 650, 20);
}

TEST(CaptureBudget, GrantsAnEighthOfTheTime) {
  constexpr std::uint64_t kStepNs = 10'000;
  CaptureBudget budget;
  double spent_ns = 0;
  for (std::uint64_t now_ns = 0; now_ns < kNsPerSecond; now_ns += kStepNs) {
    if (!budget.allows(now_ns)) continue;
    budget.charge(now_ns + kStepNs);
    spent_ns += kStepNs;
  }
  EXPECT_NEAR(spent_ns / kNsPerSecond, 0.125, 0.002);
  EXPECT_TRUE(budget.allows(0)) << "after the clock was set back";
}

}  // namespace
}  // namespace sluice::dataplane::capture_test
