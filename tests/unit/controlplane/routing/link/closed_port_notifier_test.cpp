#include "controlplane/routing/link/closed_port_notifier.hpp"

#include <gtest/gtest.h>

#include <functional>
#include <span>
#include <utility>
#include <vector>

#include "sluice/wire/closed_port.hpp"
#include "sluice/wire/content.hpp"
#include "tests/unit/controlplane/routing/tables/forwarding_fixture.hpp"

namespace sluice::controlplane::closed_port_notifier_test {
namespace {

constexpr const char* kCaller = "a/b/caller/1";
constexpr const char* kReplica = "a/b/replica/1";

// The fixture's agents belong to tenant 4.
class ClosedPortNotifierTest : public ForwardingTest {
 protected:
  ClosedPortNotifierTest() {
    tenants_[4] = {};
    tenants_[5] = {};
    add(kReplica, "10.0.0.3:7603");
  }
  void add_local_caller(NextHop::State state = NextHop::State::kUp) {
    add(kCaller, "10.0.0.2:7601");
    answer("10.0.0.2", state, 1, 9);
  }
  // Returns the adjacency of another router, which receives at this UDP port.
  std::uint32_t add_router(const char* address, std::uint16_t udp_port) {
    const std::uint32_t number = hops_.acquire(ip(address), {udp_port, false, false});
    answer(address, NextHop::State::kUp);
    return hops_.at(number).handle;
  }
  void route_caller(std::uint32_t handle, std::uint16_t udp_port, std::uint16_t tenant) {
    ASSERT_TRUE(programmer_.routes().set(id_of_name(kCaller),
                                         {ActionKind::kAdjacency, handle, udp_port, tenant}));
  }
  void refuse(std::uint16_t quoted_tenant) {
    Envelope refused{};
    refused.flags = message_flag::kNotify;
    refused.tenant.set(quoted_tenant);
    refused.message_type.set(agent_frame::kMessageType);
    refused.sequence.set(5);
    refused.source = id_of_name(kCaller);
    refused.destination = id_of_name(kReplica);
    notifier_.notify(refused, registry_.agents().find(refused.destination), kNsPerSecond);
  }
  void apply(const Status& outcome = {}) {
    for (const auto& callback : std::exchange(waiting_, {}))
      callback(outcome);
  }

  Tenants tenants_;
  std::vector<std::function<void(Status)>> waiting_;
  std::vector<std::pair<link::SlotHeader, ClosedPortNotice>> sent_;
  ClosedPortNotifier notifier_{
      {registry_.agents(), tenants_, programmer_.routes(), programmer_.adjacencies(), hops_,
       [this](std::function<void(Status)> callback) { waiting_.push_back(std::move(callback)); },
       [this](const link::SlotHeader& to, std::span<const std::uint8_t> bytes) {
         EXPECT_EQ(bytes.size(), sizeof(ClosedPortNotice));
         sent_.emplace_back(to, load<ClosedPortNotice>(bytes.data()));
         return Status();
       },
       Id{{7}}, 7600}};
};

TEST_F(ClosedPortNotifierTest, TheNoticeFollowsTheRouteOnceTheDataplaneIsUpToDate) {
  add_local_caller();
  refuse(4);
  EXPECT_TRUE(sent_.empty());
  apply();
  ASSERT_EQ(sent_.size(), 1U);
  const auto& [to, notice] = sent_[0];
  EXPECT_EQ(to.family, ip("10.0.0.2").family());
  EXPECT_EQ(to.port, 1);
  EXPECT_EQ(to.vlan, 7);
  EXPECT_EQ(to.mac, (MacAddress{2, 0, 0, 0, 0, 9}));
  EXPECT_EQ((Endpoint{to.local, to.local_udp_port}), parse_endpoint("10.0.0.1:7600"));
  EXPECT_EQ((Endpoint{to.remote, to.remote_udp_port}), parse_endpoint("10.0.0.2:7601"));
  EXPECT_EQ(notice.envelope.destination, id_of_name(kCaller));
  EXPECT_EQ(notice.payload.destination, id_of_name(kReplica));
  EXPECT_EQ(notice.payload.sequence.get(), 5U);
}

TEST_F(ClosedPortNotifierTest, NothingIsSentWithoutAPathOrADataplane) {
  refuse(4);
  apply();
  add_local_caller(NextHop::State::kFailed);
  refuse(4);
  apply();
  answer("10.0.0.2", NextHop::State::kUp, 1);
  refuse(4);
  apply(fail(ErrorCode::kUnavailable, "the connection was lost"));
  EXPECT_TRUE(sent_.empty());
}

TEST_F(ClosedPortNotifierTest, OnlyATenantThatMayCallTheReplicaGetsNotices) {
  route_caller(add_router("10.0.0.8", 7700), 7700, 5);
  refuse(5);
  refuse(4);  // The host claims that the caller belongs to the replica's own tenant.
  apply();
  EXPECT_TRUE(sent_.empty());
  tenants_[5].allow = {4};
  refuse(5);
  apply();
  EXPECT_EQ(sent_.size(), 1U);
}

TEST_F(ClosedPortNotifierTest, ACallerWithAStandbyIsReachedAtThePortOfItsFirstRouter) {
  const std::uint32_t first = add_router("10.0.0.8", 7700);
  const std::uint32_t pair = programmer_.adjacencies().pair(first, add_router("10.0.0.9", 7800));
  ASSERT_NE(pair, kNoIndex);
  route_caller(pair, 7800, 4);
  refuse(4);
  apply();
  ASSERT_EQ(sent_.size(), 1U);
  EXPECT_EQ(sent_[0].first.remote, ip("10.0.0.8"));
  EXPECT_EQ(sent_[0].first.remote_udp_port, 7700);
}

}  // namespace
}  // namespace sluice::controlplane::closed_port_notifier_test
