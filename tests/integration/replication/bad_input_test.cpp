// What a router does with frames that no router should send: it ends the connection, says so in one
// line, counts the frame, and goes on delivering to the agents that it knows. And with agents that
// are at two routers.
#include "tests/integration/replication/scripted_router.hpp"

namespace sluice::replication {
namespace {

constexpr const char* kAgent = "a/b/c/d";

class BadInputTest : public ExchangeTest {
 protected:
  void SetUp() override {
    ASSERT_TRUE(connect());
    ASSERT_TRUE(tell({.id = id_of_name(kAgent), .since_s = 1, .tenant = 4}));
    answer("10.0.9.1", controlplane::NextHop::State::kUp);
    ASSERT_TRUE(run_until([&] { return delivers(); }));
  }
  bool delivers() {
    const auto found = route(kAgent);
    return found && found->kind == ActionKind::kAdjacency;
  }
  void expect_refusal(const std::string& reason) {
    ASSERT_TRUE(run_until([&] { return !status().connected; }));
    EXPECT_NE(status().obstacle.find(reason), std::string::npos) << status().obstacle;
    EXPECT_EQ(log_.lines_with("event=sync_frame_refused router=router-b"), 1u) << log_.text();
    EXPECT_TRUE(log_.has(reason)) << log_.text();
    EXPECT_TRUE(log_.has("remedy=")) << log_.text();
    EXPECT_EQ(exchange_->status().invalid_frames, 1u);
    EXPECT_TRUE(delivers());
  }
};

TEST_F(BadInputTest, AFrameThatCannotBeParsed) {
  send_bytes("\xff\xff\xff");
  expect_refusal("cannot be parsed");
}

TEST_F(BadInputTest, ColumnsOfUnequalLength) {
  Frame frame;
  frame.mutable_changes()->set_version(1);
  append(*frame.mutable_changes()->mutable_set(), {.id = id_of_name("a/b/c/e")});
  frame.mutable_changes()->mutable_set()->add_tenant(1);
  send(frame);
  expect_refusal("the numbers must be equal");
}

TEST_F(BadInputTest, ARevocationOfNothing) {
  Frame frame;
  frame.mutable_revocation_records()->add_records()->set_what("*/*/*/*");
  send(frame);
  expect_refusal("names no pass, agent or pattern");
}

TEST_F(BadInputTest, TooFewSumsOfRevocations) {
  Frame frame;
  frame.mutable_revocation_sums()->add_sum(1);
  send(frame);
  expect_refusal("there are 1 sums");
}

TEST_F(BadInputTest, RevocationsOfATenantThatIsAnotherOneHereOrThatNobodyHas) {
  const auto tenant = [](std::uint32_t number, const char* name, std::uint64_t key) {
    Tenant made;
    made.set_number(number);
    made.set_name(name);
    made.set_key_check(key);
    return made;
  };
  exchange_->introduce({}, {tenant(1, "same", 1), tenant(2, "ours", 2), tenant(3, "here", 3)});
  Frame greeting = hello();
  for (const Tenant& each : {tenant(1, "same", 1), tenant(2, "theirs", 9), tenant(4, "there", 4)})
    *greeting.mutable_hello()->add_tenants() = each;
  send(greeting);
  Frame frame;
  for (std::uint32_t number = 1; number <= 5; ++number) {
    auto& record = *frame.mutable_revocation_records()->add_records();
    record.set_tenant(number);
    record.set_what(kAgent);
    record.set_in_force(true);
  }
  send(frame);
  ASSERT_TRUE(run_until([&] { return registry_.revocations.in_force() > 0; }));
  EXPECT_EQ(registry_.revocations.in_force(), 3U);
  EXPECT_EQ(registry_.revocations.in_force(2) + registry_.revocations.in_force(5), 0U);
}

TEST_F(ExchangeTest, AnOlderRouterIsNamedAndNotWaitedFor) {
  ASSERT_TRUE(connect());
  Frame greeting = hello();
  greeting.mutable_hello()->set_oldest(kOldestProtocol);
  greeting.mutable_hello()->set_newest(kRevocationsProtocol - 1);
  send(greeting);
  ASSERT_TRUE(run_until([&] { return status().ignores_revocations; }));
  const auto routers = exchange_->confirmations(registry_.revocations.version());
  ASSERT_EQ(routers.size(), 1U);
  EXPECT_EQ(routers[0].obstacle, "its release does not support revocations; upgrade it");
  EXPECT_FALSE(routers[0].may_follow);
}

TEST_F(BadInputTest, AVersionThatCannotBe) {
  Frame frame;
  frame.mutable_beat()->set_version(7);
  send(frame);
  expect_refusal("received a Beat message of version 7 instead of 0");
}

TEST_F(BadInputTest, AReleaseWithAnotherProtocol) {
  Frame frame = hello();
  frame.mutable_hello()->set_oldest(kProtocol + 1);
  frame.mutable_hello()->set_newest(kProtocol + 1);
  send(frame);
  const std::string next = std::to_string(kProtocol + 1);
  expect_refusal("supports protocol versions " + next + " to " + next);
  EXPECT_TRUE(log_.has("install the newer of the two")) << log_.text();
}

// ---- agents that two routers have --------------------------------------------------------------

class TwoPlacesTest : public ExchangeTest {
 protected:
  void SetUp() override {
    ASSERT_TRUE(connect());
    ASSERT_TRUE(tell({.id = id_of_name("x/y/z/1"), .since_s = 1, .tenant = 4}));
    const auto granted =
        registry_.leases.register_agent({.id = id_of_name(kAgent),
                                         .name = kAgent,
                                         .tenant = 4,
                                         .endpoint = *parse_endpoint("10.0.0.7:7700"),
                                         .capabilities = {},
                                         .timestamp_ns = 1},
                                        {monotonic_ns(), realtime_ns()});
    ASSERT_TRUE(granted);
  }
  bool has_agent() const { return registry_.agents().find(id_of_name(kAgent)) != kNoIndex; }
};

// Each program's heartbeat takes the agent over.
TEST_F(TwoPlacesTest, ATokenOnTwoHostsIsNamedAtTheThirdMove) {
  for (std::uint64_t request_ns = 2; request_ns <= 6; ++request_ns) {
    Frame frame;
    Take& take = *frame.mutable_take();
    take.set_id(std::string(as_text(id_of_name(kAgent))));
    take.set_tenant(4);
    take.set_request_ns(request_ns);
    set_endpoint(take, *parse_endpoint("10.0.9.9:7701"));
    send(frame);
  }
  ASSERT_TRUE(run_until([&] { return !exchange_->status().restless.empty(); }));
  EXPECT_EQ(log_.lines_with("event=agent_restless"), 1u) << log_.text();
  EXPECT_TRUE(
      log_.has("name=a/b/c/d tenant=4 moves=3 here=10.0.0.7:7700 router=router-b "
               "there=10.0.9.9:7701"))
      << log_.text();
}

TEST_F(TwoPlacesTest, AConfigurationElsewhereGoesFirst) {
  Frame frame;
  frame.mutable_changes()->set_version(1);
  append(*frame.mutable_changes()->mutable_set(),
         {.id = id_of_name(kAgent), .tenant = 4, .kind = ClaimKind::kConfigured});
  send(frame);
  ASSERT_TRUE(run_until([&] { return !has_agent(); }));
  EXPECT_TRUE(log_.has("event=agent_displaced id=" + to_string(id_of_name(kAgent)) +
                       " name=a/b/c/d tenant=4 endpoint=10.0.0.7:7700 router=router-b"))
      << log_.text();
}

}  // namespace
}  // namespace sluice::replication
