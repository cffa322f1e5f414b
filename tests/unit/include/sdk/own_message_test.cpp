// A client that moves between gateways has two agents, and neither may receive the other's messages
// to a capability.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "sdk/core/engine/common/replica_tag.hpp"
#include "tests/unit/include/sdk/sealed_net.hpp"

namespace sluice::agentlib::own_message_test {
namespace {

using sealed::Net;
using testing::HasSubstr;
constexpr const char* kClient = "a/b/c/1";
constexpr const char* kStandIn = "a/b/c/1.stand-in-0123456789abcdef";
constexpr const char* kRandomStandIn = "a/b/c/0123456789abcdef";
constexpr std::uint32_t kRequest = SLUICE_ANSWER_WANTED;
constexpr std::uint32_t kRepeatable = kRequest | SLUICE_REPEATABLE;
constexpr std::uint32_t kStream = kRequest | SLUICE_PART;
constexpr std::size_t kLongestPost = 1472 - kEnvelopeBytes;

struct Pair {
  const char* sender;
  const char* twin;
};

// The sender has withdrawn the capability, which its twin serves.
class OwnMessage : public testing::TestWithParam<std::tuple<Seal, Pair>> {
 protected:
  OwnMessage() {
    net_.vouching.seal = std::get<Seal>(GetParam());
    sender_ = &start_client(std::get<Pair>(GetParam()).sender, {});
    twin_ = &start_client(std::get<Pair>(GetParam()).twin, {"work"});
  }
  void TearDown() override { EXPECT_EQ(twin_->handled.size(), 0U); }

  Net::Agent& start(const std::string& name, const std::vector<std::string>& capabilities) {
    agent::PassClaims claims;
    claims.offer = {"work"};
    return net_.start(name, capabilities, claims);
  }
  Net::Agent& start_client(const std::string& name, const std::vector<std::string>& capabilities) {
    Net::Agent& agent = start(name, capabilities);
    agent.driver.engine().options().may_move = true;
    if (name != kClient) agent.driver.engine().options().replica_tag = tag_of(id_of_name(kClient));
    return agent;
  }
  void post(std::string_view to, std::size_t bytes) {
    const std::string text(bytes, 'x');
    EXPECT_TRUE(
        sender_->driver.post(Net::target_of(to), sealed::bytes_in(text), 0, net_.now_ns, {}));
    net_.run(1500);
  }
  // Routes like the policy hash with one slot for each owner, but excludes nobody.
  void route_by_key(const std::vector<Net::Agent*>& owners) {
    net_.on_path = [this, owners](const std::string& datagram) {
      const auto envelope = load<Envelope>(datagram.data());
      if (names_receiver(envelope)) return true;
      const std::uint64_t hash = envelope.routing_key.get() * 0x9e3779b97f4a7c15;
      owners[(hash >> 32) * owners.size() >> 32]->driver.take(0, sealed::bytes_in(datagram),
                                                              net_.now_ns);
      return false;
    };
  }

  Net net_;
  Net::Agent* sender_ = nullptr;
  Net::Agent* twin_ = nullptr;
};

TEST_P(OwnMessage, CallsGoToAnotherReplica) {
  const Net::Agent& other = start("a/b/c/2", {"work"});
  for (const std::uint32_t flags : {0U, kRequest, kRepeatable, kStream}) {
    for (int i = 0; i < 4; ++i, net_.run(500))
      EXPECT_EQ(net_.call(*sender_, "@work", "hello", flags, 100).failure.reason, SLUICE_OK);
  }
  EXPECT_EQ(other.handled.size(), 16U);
}

TEST_P(OwnMessage, AConversationThatTheClientOwnsStaysWithOneSubstitute) {
  Net::Agent& second = start("a/b/c/2", {"work"});
  Net::Agent& third = start("a/b/c/3", {"work"});
  route_by_key({&second, twin_, &third});
  // Routers try the slots 1, 1, 1 and 0 for this key.
  constexpr std::uint64_t kKey = 1;
  for (const std::uint32_t flags : {0U, kRequest, kRepeatable, kRequest}) {
    Net::Outcome outcome;
    sender_->driver.submit({.to = Net::target_of("@work"),
                            .payload = Payload::copy(sealed::bytes_in("hello")),
                            .flags = flags,
                            .conversation = kKey,
                            .user = &outcome},
                           net_.now_ns);
    net_.run(500);
    ASSERT_TRUE(outcome.has_ended);
    EXPECT_EQ(outcome.failure.reason, SLUICE_OK);
  }
  EXPECT_EQ(second.handled.size(), 4U);
  EXPECT_EQ(third.handled.size(), 0U);
}

TEST_P(OwnMessage, TheOnlyReplicaIsToldSo) {
  for (const char* to : {"@work", "*work"}) {
    for (const std::uint32_t flags : {kRequest, kRepeatable, kStream}) {
      const Failure& failure = net_.call(*sender_, to, "hello", flags).failure;
      EXPECT_EQ(failure.reason, SLUICE_UNREACHABLE) << to << flags;
      EXPECT_THAT(failure.text, HasSubstr("never receives its own messages")) << to << flags;
    }
  }
}

TEST_P(OwnMessage, BroadcastsReachOnlyTheOtherReplicas) {
  const Net::Agent& other = start("a/b/c/2", {"work"});
  for (const std::uint32_t flags : {kRequest, kStream})
    EXPECT_EQ(net_.call(*sender_, "*work", "hello", flags, 3000).failure.reason, SLUICE_OK);
  post("*work", 5);
  post("*work", kLongestPost);
  EXPECT_EQ(other.handled.size(), 4U);
}

TEST_P(OwnMessage, PostsDoNotComeBack) {
  post("@work", 5);
  post("@work", kLongestPost - sizeof(ReplicaTagOption));
  post("@work", kLongestPost);
}

TEST_P(OwnMessage, MessagesByNameAndFromOtherClientsStillArrive) {
  Net::Agent& stranger = start("a/b/d/1", {});
  stranger.driver.engine().options().may_move = true;
  EXPECT_EQ(net_.call(stranger, "@work", "hello").failure.reason, SLUICE_OK);
  EXPECT_EQ(net_.call(*sender_, std::get<Pair>(GetParam()).twin, "hello").failure.reason,
            SLUICE_OK);
  EXPECT_EQ(std::exchange(twin_->handled, {}).size(), 2U);
}

INSTANTIATE_TEST_SUITE_P(
    Moves, OwnMessage,
    testing::Combine(testing::Values(Seal::kOff, Seal::kOffered, Seal::kRequired),
                     testing::Values(Pair{kClient, kStandIn}, Pair{kStandIn, kClient},
                                     Pair{kRandomStandIn, kStandIn})));

}  // namespace
}  // namespace sluice::agentlib::own_message_test
