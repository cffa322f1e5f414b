#include "dataplane/worker/ring_scan.hpp"

#include <gtest/gtest.h>
#include <rte_ring.h>

#include <array>
#include <vector>

namespace sluice::dataplane::ring_scan_test {
namespace {

TEST(RingScan, ABusyWorkerSkipsEmptyRingsButStarvesNone) {
  std::array<rte_ring, 63> rings{};
  std::vector<rte_ring*> pointers{nullptr};
  for (rte_ring& ring : rings)
    pointers.push_back(&ring);
  RingScan scan(pointers);
  const rte_ring* filled = nullptr;
  unsigned polls = 0;
  const auto drain = [&](const rte_ring* ring) {
    ++polls;
    return ring == filled ? 5U : 0U;
  };
  EXPECT_EQ(scan.poll(false, drain), 0U);
  EXPECT_EQ(polls, 63U) << "a worker must see every ring before it sleeps";
  for (const rte_ring& ring : rings) {
    filled = &ring;
    polls = 0;
    for (unsigned i = 0; i < 62; ++i)
      scan.poll(true, drain);
    EXPECT_EQ(scan.poll(true, drain), 5U);
    EXPECT_LE(polls, 2 * 63U);
  }
}

}  // namespace
}  // namespace sluice::dataplane::ring_scan_test
