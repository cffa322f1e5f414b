// The timers of the agents' library, beside a plain list of times.
#include "sdk/core/engine/common/timers.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <vector>

namespace sluice::agentlib {
namespace {

TEST(Timers, NearAndDistantOnesAreDueExactlyAtTheirTime) {
  std::mt19937_64 random(1);
  std::vector<Timed> objects(200);
  std::vector<std::uint64_t> wanted(objects.size(), kNever);
  Timers<Timed> timers;
  std::uint64_t now_ns = 1;
  unsigned fired = 0;
  for (int step = 0; step < 50'000; ++step) {
    const std::size_t i = random() % objects.size();
    if (random() % 8 == 0) {
      timers.remove(objects[i]);
      wanted[i] = kNever;
    } else {
      wanted[i] = now_ns + 1 + (random() >> (29 + random() % 12));  // up to 34 s
      timers.set(objects[i], wanted[i], now_ns);
    }
    const std::uint64_t first_ns = std::ranges::min(wanted);
    ASSERT_LE(timers.next_ns(), first_ns);
    ASSERT_GT(timers.next_ns(), now_ns);
    if (first_ns == kNever || random() % 2 == 0) continue;
    now_ns = timers.next_ns();
    while (const Timed* due = timers.take_due(now_ns)) {
      ASSERT_EQ(std::exchange(wanted[due - objects.data()], kNever), now_ns);
      ++fired;
    }
    ASSERT_GT(std::ranges::min(wanted), now_ns);
  }
  EXPECT_GT(fired, 1000u);
}

}  // namespace
}  // namespace sluice::agentlib
