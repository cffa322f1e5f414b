#include "dataplane/table/node_array.hpp"

#include <gtest/gtest.h>
#include <numa.h>
#include <numaif.h>

namespace sluice::dataplane {
namespace {

TEST(NodeArray, PrefersItsNodeWithoutBindingToIt) {
  ::numa_set_bind_policy(1);  // libnuma's default, which an earlier test may have changed
  auto array = NodeArray<int>::create(1024, 0);
  ASSERT_TRUE(array);
  if (::numa_available() < 0) return;  // The kernel or the container has no NUMA policies.
  int policy = MPOL_DEFAULT;
  ASSERT_EQ(::get_mempolicy(&policy, nullptr, 0, &(*array)[0], MPOL_F_ADDR), 0);
  EXPECT_NE(policy, MPOL_DEFAULT);
  EXPECT_NE(policy, MPOL_BIND);
}

}  // namespace
}  // namespace sluice::dataplane
