// The control plane never reads a mixture of two reports about a NIC.
#include "sluice/link/nics.hpp"

#include <memory>

#include "tests/ordering/checker.hpp"

namespace sluice::ordering {

using enum Operation;

class NicReports : public Protocol {
 public:
  static constexpr const char* kMixed = "the report is a mixture";

  NicReports() { write(1); }

 private:
  void write(std::uint8_t number) {
    const link::NicCounter counter{.value = number};
    link::write_nic(*slot_, {.used = number, .counted_ns = number}, {&counter, 1});
  }

  void writer() override { write(2); }
  void reader() override {
    const auto report = link::read_nic(*slot_, true);
    if (!report) return;
    const std::uint64_t number = report->info.used;
    require(report->info.counted_ns == number && report->counters.at(0).value == number, kMixed);
  }

  std::unique_ptr<link::NicSlot> slot_ = std::make_unique<link::NicSlot>();
};

TEST(NicOrder, TheSequenceLockShowsOnlyWholeReports) {
  EXPECT_EQ(fault_of<NicReports>(), "");
  EXPECT_TRUE(fails_if_relaxed<NicReports>("write_nic", kFence, NicReports::kMixed));
  EXPECT_TRUE(fails_if_relaxed<NicReports>("write_nic", kUpdate, NicReports::kMixed));
  EXPECT_TRUE(fails_if_relaxed<NicReports>("read_nic", kLoad, NicReports::kMixed));
  EXPECT_TRUE(fails_if_relaxed<NicReports>("read_nic", kFence, NicReports::kMixed));
}

}  // namespace sluice::ordering
