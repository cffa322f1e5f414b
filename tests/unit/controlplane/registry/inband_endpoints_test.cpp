// Requests of agents whose address or clock changes, and of agents that inherit a UDP port.
#include <gtest/gtest.h>

#include "controlplane/registry/endpoint_index.hpp"
#include "tests/unit/controlplane/registry/inband_fixture.hpp"

namespace sluice::controlplane {
namespace {

constexpr std::int64_t kOneSecond = kNsPerSecond;

class InBandChangesTest : public InBandTest {
 protected:
  InBand::Outcome start(const std::string& name, const Shape& shape, std::uint64_t incarnation = 0,
                        const char* to = "10.0.0.1") {
    agent::Register body;
    body.set_name(name);
    body.set_incarnation(incarnation);
    now_ns_ += kNsPerMs;
    last_ = message(name, body.SerializeAsString(), shape);
    return inband_.handle(*parse_endpoint(shape.from), last_, now(), *parse_ip(to));
  }
  agent::RegisterReply replay(const std::vector<std::uint8_t>& request) {
    return reply(inband_.handle(*parse_endpoint("10.0.0.66:1"), request, now()));
  }
  agent::RegisterReply reply(const InBand::Outcome& outcome) {
    return parse<agent::RegisterReply>(outcome, MessageType::kRegisterReply);
  }
  bool has(const char* name) const { return registry_.agents().find(id_of_name(name)) != kNoIndex; }

  std::vector<std::uint8_t> last_;
};

TEST_F(InBandChangesTest, TheReplySaysWhichAddressesTheRouterSaw) {
  const auto seen = reply(start("a/b/c/1", {.from = "10.0.0.2:40001"}));
  ASSERT_EQ(seen.seen_from().size(), 18u);
  EXPECT_EQ(load<IpAddress>(seen.seen_from().data()), *parse_ip("10.0.0.2"));
  EXPECT_EQ(load<Big16>(seen.seen_from().data() + 16).get(), 40001);
  ASSERT_EQ(seen.seen_to().size(), 16u);
  EXPECT_EQ(load<IpAddress>(seen.seen_to().data()), *parse_ip("10.0.0.1"));
}

TEST_F(InBandChangesTest, DistinguishesNewAgentsFromRenewals) {
  using enum InBand::Accepted;
  EXPECT_EQ(start("a/b/c/1", {.sign = false}).accepted, kNoAgent);
  EXPECT_EQ(start("a/b/c/1", {}).accepted, kNewAgent);
  EXPECT_EQ(start("a/b/c/1", {}).accepted, kRenewal) << "without an incarnation";
  EXPECT_EQ(start("a/b/c/1", {}, 7).accepted, kNewAgent) << "a restart at the same endpoint";
  EXPECT_EQ(start("a/b/c/1", {}, 7).accepted, kRenewal);
  EXPECT_EQ(start("a/b/c/1", {.from = "10.0.0.3:1"}, 7).accepted, kNewAgent) << "a move";
}

TEST_F(InBandChangesTest, OnlyTwoProgramsMakeAnAgentRestless) {
  const auto warnings = [&](std::uint64_t other_incarnation) {
    int count = 0;
    for (int i = 0; i < 5; ++i) {
      count += start("a/b/c/1", {.from = "10.0.0.2:1"}, 7).warn;
      count += start("a/b/c/1", {.from = "10.0.0.2:2"}, other_incarnation).warn;
    }
    return count;
  };
  EXPECT_EQ(warnings(7), 0);
  EXPECT_EQ(warnings(8), 1);
}

TEST_F(InBandChangesTest, AgentsOfAllTenantsShareASocketUntilItHasANewOwner) {
  start("a/b/c/1", {});
  const auto recorded = last_;
  start("a/b/c/2", {.tenant = 2});
  start("a/b/c/3", {.from = "10.0.0.2:7602"});
  EXPECT_TRUE(has("a/b/c/1") && has("a/b/c/2"));
  const auto outcome = start("x/y/z/1", {.tenant = 2}, 7);
  EXPECT_NE(outcome.log.find("displaced=2"), std::string::npos) << outcome.log;
  EXPECT_FALSE(has("a/b/c/1") || has("a/b/c/2"));
  EXPECT_TRUE(has("a/b/c/3") && has("x/y/z/1"));
  EXPECT_EQ(replay(recorded).status(), agent::BAD_TIME);
}

TEST_F(InBandChangesTest, AProgramWithAnIncarnationSharesNoEndpoint) {
  start("a/b/c/1", {});
  start("a/b/c/2", {}, 7);
  EXPECT_FALSE(has("a/b/c/1"));
  start("a/b/c/3", {});
  EXPECT_FALSE(has("a/b/c/2"));
  EXPECT_TRUE(has("a/b/c/3"));
}

TEST_F(InBandChangesTest, AnAgentThatMovesTakesTheNewEndpointAndFreesTheOldOne) {
  start("a/b/c/1", {.from = "10.0.0.2:1"}, 7);
  start("a/b/c/2", {.from = "10.0.0.2:2"}, 8);
  start("a/b/c/1", {.from = "10.0.0.2:2"}, 7);
  EXPECT_FALSE(has("a/b/c/2"));
  start("a/b/c/2", {.from = "10.0.0.2:1"}, 8);
  EXPECT_TRUE(has("a/b/c/1") && has("a/b/c/2"));
}

TEST_F(InBandChangesTest, ARefusedRequestOrAnotherAddressOfTheRouterEndsNoLease) {
  start("a/b/c/1", {}, 7);
  start("x/y/z/1", {.tenant = 2, .key = "wrong"}, 8);
  start("x/y/z/2", {.tenant = 2}, 9, "10.0.0.100");
  EXPECT_TRUE(has("a/b/c/1") && has("x/y/z/2"));
}

TEST_F(InBandChangesTest, AnOutdatedRequestIsToldTheTimeToGoOnFrom) {
  start("a/b/c/1", {.clock_off_ns = 20 * kOneSecond});
  const std::uint64_t accepted_ns = now().realtime_ns + 20 * kNsPerSecond;
  const auto recorded = last_;
  const auto refused = reply(start("a/b/c/1", {}));
  EXPECT_EQ(refused.status(), agent::BAD_TIME);
  EXPECT_EQ(refused.accepted_ns(), accepted_ns);
  EXPECT_EQ(reply(start("a/b/c/1", {.key = "wrong"})).accepted_ns(), 0u);
  EXPECT_EQ(reply(start("a/b/c/1", {.clock_off_ns = -40 * kOneSecond})).accepted_ns(), 0u);
  EXPECT_EQ(reply(start("a/b/c/1", {.clock_off_ns = 20 * kOneSecond})).status(), agent::OK);
  EXPECT_EQ(replay(recorded).status(), agent::BAD_TIME);
}

TEST_F(InBandChangesTest, ARequestFromAClockThatWasAheadIsStillRefusedWhenItsTimeHasCome) {
  EXPECT_EQ(reply(start("a/b/c/1", {.clock_off_ns = 3600 * kOneSecond})).status(), agent::BAD_TIME);
  const auto recorded = last_;
  now_ns_ += 3590 * kNsPerSecond;
  EXPECT_EQ(reply(start("a/b/c/1", {})).status(), agent::OK);
  EXPECT_EQ(replay(recorded).status(), agent::BAD_TIME);
  EXPECT_EQ(reply(start("a/b/c/1", {})).status(), agent::OK);
}

TEST(EndpointIndex, AddressAndPortBothChooseTheChain) {
  EndpointIndex index(SipKey{1, 2});
  std::uint32_t shared = 0;
  for (std::uint32_t lease = 0; lease < 1024; ++lease) {
    index.insert(lease, {IpAddress::v4(Big32(lease / 32)), static_cast<std::uint16_t>(lease % 32)});
    if (index.next(lease) != kNoIndex) ++shared;
  }
  EXPECT_LT(shared, 8U);
}

TEST(EndpointIndex, ALeaseLeavesItsChainAtAnyPlace) {
  const Endpoint endpoint = *parse_endpoint("10.0.0.2:1");
  for (std::uint32_t gone = 0; gone < 3; ++gone) {
    EndpointIndex index(SipKey{1, 2});
    for (std::uint32_t lease = 0; lease < 3; ++lease)
      index.insert(lease, endpoint);
    index.erase(gone);
    index.erase(gone);
    index.insert(9, endpoint);
    std::vector<std::uint32_t> found;
    for (std::uint32_t at = index.next(9); at != kNoIndex; at = index.next(at))
      found.push_back(at);
    std::vector<std::uint32_t> expected{2, 1, 0};
    std::erase(expected, gone);
    EXPECT_EQ(found, expected);
  }
}

}  // namespace
}  // namespace sluice::controlplane
