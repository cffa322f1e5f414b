#include "dataplane/io/receive_ring.hpp"

#include <gtest/gtest.h>

#include <string_view>

namespace sluice::dataplane::receive_ring_test {
namespace {

using config::Offload;
using config::Pause;

constexpr std::string_view kNic = "0000:03:00.0";

bool discards(std::string_view device, Offload setting = Offload::kAuto,
              Pause pause = Pause::kDefault, bool driver_pauses = false) {
  config::Port port;
  port.early_discard = setting;
  port.pause = pause;
  return wants_early_discard(port, config::parse_device(device).value().driver, driver_pauses);
}

std::uint32_t frames(std::string_view device, std::uint32_t devices = 1,
                     std::uint32_t buffers = 32768) {
  return frames_in_ring(config::parse_device(device).value(), devices, 1024, buffers);
}

TEST(ReceiveRing, OnlyPortsThatWouldLoseFramesDiscardByDefault) {
  for (const auto* device : {"0000:03:00.0", "net_tap0", "net_af_packet0", "net_af_xdp0"})
    EXPECT_TRUE(discards(device)) << device;
  for (const auto* device : {"net_memif0", "net_vhost0", "net_virtio_user0", "local", "net_pcap0"})
    EXPECT_FALSE(discards(device)) << device;
  EXPECT_TRUE(discards(kNic, Offload::kAuto, Pause::kRx));
  EXPECT_FALSE(discards(kNic, Offload::kAuto, Pause::kTx));
  EXPECT_FALSE(discards(kNic, Offload::kAuto, Pause::kOn));
}

TEST(ReceiveRing, ALinkThatTheDriverKeepsLosslessStaysSo) {
  EXPECT_FALSE(discards(kNic, Offload::kAuto, Pause::kDefault, true));
  EXPECT_TRUE(discards(kNic, Offload::kAuto, Pause::kOff, true));
  EXPECT_TRUE(discards(kNic, Offload::kOn, Pause::kDefault, true));
}

TEST(ReceiveRing, TheSettingOverridesTheDefault) {
  EXPECT_FALSE(discards(kNic, Offload::kOff));
  EXPECT_TRUE(discards(kNic, Offload::kOn, Pause::kOn));
  EXPECT_TRUE(discards("net_memif0", Offload::kOn));
}

TEST(ReceiveRing, FollowsTheDeviceAndItsArguments) {
  EXPECT_EQ(frames(kNic), 1024U);
  EXPECT_EQ(frames(kNic, 4), 4096U);
  EXPECT_EQ(frames("net_af_xdp0"), 2048U);
  EXPECT_EQ(frames("net_memif0,rsize=12"), 4096U);
  EXPECT_EQ(frames("net_memif0,rsize=99"), 16384U);
  EXPECT_EQ(frames("net_af_packet0,framecnt=16384"), 16384U);
  EXPECT_EQ(frames("net_af_packet0,framecnt=4000000000", 2), 32768U);
}

TEST(ReceiveRing, QueuesInLinuxAreAssumedToBeLongIfThereAreBuffers) {
  EXPECT_EQ(frames("net_tap0"), 8192U);
  EXPECT_EQ(frames("net_af_packet0"), 8192U);
  EXPECT_EQ(frames("net_tap0", 1, 9000), 3000U);
}

}  // namespace
}  // namespace sluice::dataplane::receive_ring_test
