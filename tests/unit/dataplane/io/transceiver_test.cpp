#include "dataplane/io/card/transceiver.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <vector>

namespace sluice::dataplane {
namespace {

using namespace std::string_view_literals;

TEST(Transceiver, AnSfpHasItsLevelsInTheSecondPage) {
  std::vector<std::uint8_t> eeprom(512);
  eeprom[0] = 0x03;
  eeprom[92] = 0x68;
  std::ranges::copy("ACME \xff          "sv, &eeprom[20]);
  std::ranges::copy("\xfa\x80\x80\xe8\x0b\xb8\x13\x88\x03\xe8"sv, &eeprom[256 + 96]);
  const auto found = decode_transceiver(eeprom);
  EXPECT_EQ(found.vendor.get(), "ACME ?");
  EXPECT_EQ(found.lanes, 1U);
  EXPECT_EQ(found.temperature_millicelsius, -5500);
  EXPECT_EQ(found.voltage_uv, 3'300'000U);
  EXPECT_EQ(found.lane[0].bias_ua, 6000U);
  EXPECT_EQ(found.lane[0].tx_power_nw, 500'000U);
  EXPECT_EQ(found.lane[0].rx_power_nw, 100'000U);
  EXPECT_EQ(decode_transceiver({eeprom.data(), 256}).lanes, 0U);
  EXPECT_EQ(decode_transceiver({eeprom.data(), 100}).type.get(), "");
  eeprom[92] = 0x58;
  EXPECT_EQ(decode_transceiver(eeprom).lanes, 0U) << "externally calibrated";
}

TEST(Transceiver, AQsfpHasFourLanesUnlessItIsCopper) {
  std::vector<std::uint8_t> eeprom(256);
  eeprom[0] = 0x11;
  eeprom[41] = 7;
  EXPECT_EQ(decode_transceiver(eeprom).lane[3].rx_power_nw, 700U);
  eeprom[147] = 0xa0;
  EXPECT_EQ(decode_transceiver(eeprom).type.get(), "QSFP28");
  EXPECT_EQ(decode_transceiver(eeprom).lanes, 0U);
}

TEST(Transceiver, ACmisModuleHasLevelsButNoLanes) {
  std::vector<std::uint8_t> eeprom(256, ' ');
  eeprom[0] = 0x18;
  std::ranges::copy("\x2a\x80\x80\xe8"sv, &eeprom[0x0e]);
  std::ranges::copy("ACME"sv, &eeprom[0x81]);
  std::ranges::copy("DR4"sv, &eeprom[0x94]);
  std::ranges::copy("S1"sv, &eeprom[0xa6]);
  const auto found = decode_transceiver(eeprom);
  EXPECT_EQ(found.type.get(), "QSFP-DD");
  EXPECT_EQ(found.vendor.get(), "ACME");
  EXPECT_EQ(found.part.get(), "DR4");
  EXPECT_EQ(found.serial.get(), "S1");
  EXPECT_EQ(found.temperature_millicelsius, 42'500);
  EXPECT_EQ(found.voltage_uv, 3'300'000U);
  EXPECT_EQ(found.lanes, 0U);
  EXPECT_TRUE(found.has_levels());
  eeprom[2] = 0x80;
  EXPECT_FALSE(decode_transceiver(eeprom).has_levels()) << "a passive cable";
}

}  // namespace
}  // namespace sluice::dataplane
