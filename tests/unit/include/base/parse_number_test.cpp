// Numbers are read whole, and never wrap around.
#include "sluice/base/parse_number.hpp"

#include <gtest/gtest.h>

#include <cstdint>

namespace sluice::parse_number_test {
namespace {

TEST(ParseNumber, AcceptsOnlyAWholeTextThatFits) {
  EXPECT_EQ(parse_number<std::uint8_t>("255"), 255);
  EXPECT_EQ(parse_number<int>("-7"), -7);
  EXPECT_EQ(parse_number<unsigned>("644", 8), 0644U);
  EXPECT_EQ(parse_number<double>("0.25"), 0.25);
  for (const char* text : {"", "4294967296", "99999999999", "-1", "+1", " 1", "1 ", "1x", "0x1"})
    EXPECT_FALSE(parse_number<std::uint32_t>(text)) << text;
}

TEST(ParseNumber, ALeadingNumberMayBeFollowedByText) {
  EXPECT_EQ(leading_number<unsigned>("16 GT/s"), 16U);
  for (const char* text : {"", "x1", "-1", "256"})
    EXPECT_EQ(leading_number<std::uint8_t>(text), 0) << text;
}

}  // namespace
}  // namespace sluice::parse_number_test
