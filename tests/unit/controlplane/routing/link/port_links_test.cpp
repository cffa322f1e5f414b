#include "controlplane/routing/link/port_links.hpp"

#include <gtest/gtest.h>

#include <memory>
#include <utility>
#include <vector>

#include "sluice/base/clock.hpp"

namespace sluice::controlplane::port_links_test {
namespace {

using Reports = std::vector<std::pair<int, bool>>;

class PortLinksTest : public ::testing::Test {
 protected:
  PortLinksTest() {
    status_->instance = 7;
    status_->started_ns = 100 * kNsPerSecond;
    status_->port[0].link_up = 1;
  }
  Reports read(std::uint64_t after_ms) {
    reports_.clear();
    links_.read(*status_, status_->started_ns + after_ms * kNsPerMs);
    return std::exchange(reports_, {});
  }

  Reports reports_;
  std::unique_ptr<link::StatusRegion> status_ = std::make_unique<link::StatusRegion>();
  PortLinks links_{2, [this](std::uint16_t port, bool up) { reports_.emplace_back(port, up); }};
};

TEST_F(PortLinksTest, APortMayTakeItsTimeAfterAStart) {
  EXPECT_EQ(read(10), (Reports{{0, true}}));
  EXPECT_TRUE(links_.waits());
  status_->port[1].link_up = 1;
  EXPECT_EQ(read(50), (Reports{{0, true}, {1, true}}));
  EXPECT_FALSE(links_.waits());
}

TEST_F(PortLinksTest, APortThatGetsNoLinkIsReportedLater) {
  read(10);
  EXPECT_EQ(read(4000), (Reports{{0, true}, {1, false}}));
  EXPECT_FALSE(links_.waits());
}

TEST_F(PortLinksTest, ALostLinkIsReportedAtOnce) {
  read(10);
  status_->port[0].link_up = 0;
  EXPECT_EQ(read(20), (Reports{{0, false}}));
}

TEST_F(PortLinksTest, TheNextDataplaneGetsTimeAgain) {
  read(10);
  status_->instance = 8;
  status_->port[0].link_up = 0;
  EXPECT_EQ(read(20), Reports{});
  EXPECT_TRUE(links_.waits());
}

TEST_F(PortLinksTest, WhenTheControlPlaneIsNewTheDataplaneHasHadItsTime) {
  EXPECT_EQ(read(60'000), (Reports{{0, true}, {1, false}}));
}

}  // namespace
}  // namespace sluice::controlplane::port_links_test
