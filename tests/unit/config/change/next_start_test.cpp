// What the --check of the dataplane says about a configuration, and what it says about the process
// that asked.
#include "config/change/next_start.hpp"

#include <gtest/gtest.h>

namespace sluice::config {
namespace {

TEST(NextStart, TakesOverWhatDependsOnTheConfiguration) {
  constexpr std::string_view kOutput =
      "pass\trun-dir\t/run/sluice\n"
      "fail\tsingle\tanother dataplane is running in /run/sluice (pid 7)\tstop it\n"
      "fail\tcores\tthis machine has no core 9\tchoose dataplane.workers from 0-1\n"
      "fail\tcores\tthis process may not use core 1; its cpuset (cgroup) allows only "
      "0\tx\tenvironment\n"
      "fail\tmemory\t80 MiB needed, 10 MiB available (MemAvailable)\tfree memory\n"
      "fail\tmemory\t80 MiB needed for 9 buffers, but dataplane.memory-mb is 64\tset "
      "it\tconfiguration\n"
      "warn\tmanager\tevery core has a worker\tremove one\n"
      "fail\tport a\tno PCI device 0000:99:00.0\tlist them\n"
      "fail\tport b\tCAP_IPC_LOCK is missing\trun as root\tenvironment\n"
      "fail\tbuffers\twithout a remedy";
  EXPECT_EQ(obstacles_in(kOutput),
            (std::vector<std::string>{
                "this machine has no core 9; choose dataplane.workers from 0-1",
                "80 MiB needed for 9 buffers, but dataplane.memory-mb is 64; set it",
                "port a: no PCI device 0000:99:00.0; list them", "without a remedy"}));
}

}  // namespace
}  // namespace sluice::config
