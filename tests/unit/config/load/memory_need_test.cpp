// Properties of automatic sizes and of the advice about explicit ones. The scenario random-sizes
// shows that a dataplane really starts with these sizes.
#include "config/load/memory_need.hpp"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <initializer_list>
#include <random>
#include <string>

#include "config/change/takeover.hpp"
#include "tests/unit/config/support.hpp"

namespace sluice::config {
namespace {

class RandomRouter {
 public:
  explicit RandomRouter(unsigned seed) : random_(seed) {
    for (int core = one_of({1, 2, 4, 6, 16, 33, 64}); core > 0; --core)
      workers_ += fmt::format("{},", core);
    rest_ = fmt::format("store: {{agents: {}}}\nports:\n", one_of({1000, 100'000'000}));
    for (int port = one_of({1, 2, 4}); port > 0; --port) {
      rest_ += fmt::format("- {{name: p{0}, device: '0{0}:00.0', mtu: {1}", port,
                           one_of({1500, 1500, 3000, 9000}));
      rest_ += fmt::format(", descriptors: {}}}\n", one_of({64, 1024, 4096}));
    }
  }
  Config with(const std::string& mbufs, const std::string& memory_mb) const {
    return good(fmt::format("dataplane: {{workers: [{}], mbufs: {}, memory-mb: {}}}\n{}", workers_,
                            mbufs, memory_mb, rest_));
  }

 private:
  int one_of(std::initializer_list<int> values) {
    return values.begin()[random_() % values.size()];
  }

  std::mt19937 random_;
  std::string workers_;
  std::string rest_;
};

bool is_sufficient(const Config& config) {
  return mbufs_in_use(config) <= config.dataplane.mbufs &&
         memory_need(config).bytes() <= std::uint64_t{config.dataplane.memory_mb} << 20;
}

TEST(Sizes, BuffersArePaddedForEachSizeOfPages) {
  EXPECT_EQ(padded_bytes(2432, 4096), 4096U);
  EXPECT_EQ(padded_bytes(9472, 4096), 12288U);
  EXPECT_EQ(padded_bytes(9472, 16384), 16384U) << "only one fits into a page";
  EXPECT_EQ(padded_bytes(9472, 65536), 12288U);
}

TEST(Sizes, AutoSufficesAndKeepsWhatTheOldDefaultsGave) {
  for (unsigned seed = 0; seed < 200; ++seed) {
    SCOPED_TRACE(seed);
    const RandomRouter router(seed);
    const Config now = router.with("auto", "auto");
    const Config old = router.with("32768", "512");
    EXPECT_TRUE(is_sufficient(now));
    EXPECT_EQ(now.dataplane.routes, old.dataplane.routes);
    EXPECT_EQ(now.hold, old.hold);
    if (!is_sufficient(old)) continue;
    EXPECT_EQ(now.dataplane.memory_mb, 512U);
    EXPECT_GE(now.dataplane.mbufs, 32768U);
  }
}

TEST(Sizes, TheFirstAdviceSuffices) {
  for (unsigned seed = 0; seed < 40; ++seed) {
    const RandomRouter router(seed);
    for (const char* mbufs : {"auto", "1024", "131072"}) {
      for (const char* memory : {"auto", "64", "768"}) {
        const Config config = router.with(mbufs, memory);
        const std::string advice = size_advice(config);
        SCOPED_TRACE(fmt::format("seed {}, {}, {}: {}", seed, mbufs, memory, advice));
        ASSERT_EQ(advice.empty(), is_sufficient(config));
        for (const bool takes_auto : {false, true}) {
          const auto advised = [&](const std::string& key, const char* old) -> std::string {
            const auto at = advice.find(key);
            if (at == std::string::npos) return old;
            return takes_auto ? "auto" : std::to_string(std::stoul(advice.substr(at + key.size())));
          };
          ASSERT_TRUE(is_sufficient(
              router.with(advised("mbufs to ", mbufs), advised("memory-mb to ", memory))));
        }
      }
    }
  }
}

TEST(Sizes, TooFewBuffersCauseAWarning) {
  const auto checked = check_text(with_dataplane("mbufs: 32768") + "    rx-queues: 32\n", "f");
  ASSERT_EQ(checked.warnings.size(), 1U);
  EXPECT_TRUE(checked.warnings[0].message.ends_with("set dataplane.mbufs to 48128, or to auto"));
}

TEST(Sizes, AnAddedPortDoesNotAskForARestart) {
  const Config now = good(kSmallest);
  const Config next = good(kSmallest + "  - {name: two, device: net_null1, descriptors: 8192}\n");
  ASSERT_GT(next.dataplane.mbufs, now.dataplane.mbufs);
  const auto taken = take_over(now, next);
  ASSERT_EQ(taken.differences.size(), 1U);
  EXPECT_EQ(taken.differences[0].change, Change::kLive);
  EXPECT_EQ(taken.config.dataplane.mbufs, now.dataplane.mbufs);
}

TEST(Sizes, HoldingMoreThanTheBuffersAllowWaitsForARestart) {
  const Config now = good(kSmallest);
  EXPECT_EQ(take_over(now, good(with_top("hold: {total: 16384}"))).config.hold.total, 16384U);
  EXPECT_EQ(take_over(now, good(with_top("hold: {total: 16385}"))).config.hold.total, 8192U);
}

}  // namespace
}  // namespace sluice::config
