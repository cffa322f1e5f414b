// The text form of a call's metadata, and its limits.
#include "sluice/base/baggage.hpp"

#include <gtest/gtest.h>

#include <random>
#include <string>
#include <string_view>
#include <vector>

namespace sluice::baggage_test {
namespace {

TEST(Baggage, ParsesEntriesInOrderAndWritesTheShortestText) {
  const auto all = Baggage::parse(" b = K%c3%b6ln%20%41 ,\ta=1+1=2,B=");
  ASSERT_TRUE(all);
  EXPECT_EQ(all->entries(),
            (std::vector<Baggage::Entry>{{"b", "Köln A"}, {"a", "1+1=2"}, {"B", ""}}));
  EXPECT_EQ(all->text(), "b=K%C3%B6ln%20A,a=1+1=2,B=");
  EXPECT_TRUE(Baggage::parse(" ").value().empty());
}

TEST(Baggage, RejectsMalformedTextWithoutRepeatingIt) {
  for (const char* text :
       {"secret", "=secret", "secret=1,", ",secret=1", "secret=1;ttl=2", "secret=a b", "secret=\"",
        "secret=%", "secret=%4", "secret=%4g", "secret=%-1", "secret=%00", "secret=%ff", "secret=ö",
        "se cret=1", "secret=1\r\nHost: x", "secret=1,secret=2"}) {
    const auto parsed = Baggage::parse(text);
    ASSERT_FALSE(parsed) << text;
    EXPECT_EQ(parsed.error().code(), ErrorCode::kInvalidArgument);
    EXPECT_FALSE(parsed.error().message().contains("cret")) << text;
  }
}

TEST(Baggage, LimitsTheNumberOfEntries) {
  Baggage all;
  for (int i = 0; i < 64; ++i)
    ASSERT_TRUE(all.set("k" + std::to_string(i), "v"));
  EXPECT_EQ(Baggage::parse(all.text()).value(), all);
  EXPECT_FALSE(Baggage::parse(all.text() + ",more=v"));
  EXPECT_FALSE(all.set("more", "v"));
  EXPECT_TRUE(all.set("k0", "replaced"));
  EXPECT_TRUE(all.text().starts_with("k0=replaced,k1=v,"));
}

TEST(Baggage, LimitsTheEncodedSizeAndStaysUnchangedAfterAnError) {
  Baggage all;
  ASSERT_TRUE(all.set("k", std::string(2730, ' ')));
  ASSERT_EQ(all.text().size(), 8192U);
  const Baggage before = all;
  EXPECT_FALSE(all.set("k", std::string(2730, ' ') + 'x'));
  EXPECT_FALSE(all.set("l", ""));
  EXPECT_FALSE(all.set("k,l", ""));
  EXPECT_FALSE(all.set("k", std::string(1, '\0')));
  EXPECT_EQ(all, before);
  EXPECT_TRUE(Baggage::parse(all.text()));
  EXPECT_FALSE(Baggage::parse(all.text() + 'x'));
}

TEST(Baggage, RandomValuesSurviveTheirEncoding) {
  std::mt19937 random(1);
  for (int round = 0; round < 500; ++round) {
    Baggage all;
    for (auto entries = random() % 8; entries != 0; --entries) {
      std::string value = random() % 2 == 0 ? "" : "€";
      for (auto bytes = random() % 12; bytes != 0; --bytes)
        value += static_cast<char>(1 + (random() % 127));
      const std::string key(1, static_cast<char>('a' + (random() % 6)));
      ASSERT_TRUE(all.set(key, value));
      ASSERT_EQ(*all.find(key), value);
    }
    ASSERT_EQ(Baggage::parse(all.text()).value(), all) << all.text();
  }
}

}  // namespace
}  // namespace sluice::baggage_test
