// Requests of agents while other routers of a cluster have agents, too.
#include "controlplane/registry/inband.hpp"

#include <gtest/gtest.h>

#include "agent.pb.h"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "tests/unit/controlplane/registry/inband_fixture.hpp"

namespace sluice::controlplane {
namespace {

struct OneOtherRouter final : OtherRouters {
  bool is_leaving() const override { return leaving; }
  bool is_handing_over(const Id&) const override { return handing_over; }
  bool have(const Id& id) const override { return id == agent; }
  bool is_taken(const Id& id, std::uint16_t tenant) const override {
    return id == agent && tenant != tenant_of_agent;
  }
  void ask_for(const Requester&, std::function<void(Answer)>) override {
    ADD_FAILURE() << "handle() only says that the router must be asked";
  }
  Id agent;
  std::uint16_t tenant_of_agent = 1;
  bool leaving = false;
  bool handing_over = false;
};

// Another router with agent a/b/c/8, which offers `echo`.
struct OneOtherAgent final : AgentFinder {
  void find(const Sought&, std::function<void(FoundAgents)>) override {
    ADD_FAILURE() << "handle() only says what must be searched for";
  }
  void find_names(const SoughtNames&, std::function<void(FoundNames)>) override {
    ADD_FAILURE() << "handle() only says what must be searched for";
  }
  std::string router_name(const Id& router) const override {
    return router == id_of_name("router/b") ? "b" : "";
  }
  static FoundAgents found(std::uint16_t tenant) {
    return {.agents = {{.id = id_of_name("a/b/c/8"),
                        .name = "a/b/c/8",
                        .tenant = tenant,
                        .endpoint = {},
                        .capabilities = {"echo"},
                        .available = true,
                        .router = "b"}},
            .silent = {}};
  }
};

class WithoutClusterTest : public InBandTest {
 protected:
  // A registration that reaches this router at 10.0.0.1. `router`: the address that it names; null:
  // none, like an agent of release 0.1.0.
  std::vector<std::uint8_t> request(const char* router, bool standby = false) {
    agent::Register body;
    body.set_name("a/b/c/1");
    body.set_standby(standby);
    if (router != nullptr) {
      const IpAddress address = *parse_ip(router);
      body.set_router(address.bytes.data(), address.bytes.size());
    }
    now_ns_ += kNsPerMs;
    return message("a/b/c/1", body.SerializeAsString(), {});
  }
  InBand::Outcome handle(const std::vector<std::uint8_t>& request,
                         std::optional<OtherRouters::Answer> answer = std::nullopt) {
    return inband_.handle(*parse_endpoint("10.0.0.2:7601"), request, now(), *parse_ip("10.0.0.1"),
                          answer);
  }
  agent::ReplyStatus status(const InBand::Outcome& outcome) {
    return parse<agent::RegisterReply>(outcome, MessageType::kRegisterReply).status();
  }
};

class InClusterTest : public WithoutClusterTest {
 protected:
  InClusterTest() { inband_.join_cluster(others_, finder_); }

  OneOtherRouter others_;
  OneOtherAgent finder_;
};

TEST_F(InClusterTest, ARouterThatLeavesSaysSoAndTakesNoNewAgents) {
  const auto reply = [this](const std::vector<std::uint8_t>& request) {
    return parse<agent::RegisterReply>(handle(request), MessageType::kRegisterReply);
  };
  EXPECT_FALSE(reply(request("10.0.0.1")).leaving());
  others_.leaving = true;
  const auto renewed = reply(request("10.0.0.1"));
  EXPECT_EQ(renewed.status(), agent::OK);
  EXPECT_TRUE(renewed.leaving());
  ASSERT_TRUE(registry_.remove(id_of_name("a/b/c/1"), now()));
  const auto refused = reply(request("10.0.0.1"));
  EXPECT_EQ(refused.status(), agent::UNAVAILABLE);
  EXPECT_TRUE(refused.leaving());
  EXPECT_NE(refused.message().find("register with another router"), std::string::npos);
}

TEST_F(InClusterTest, ARequestForAnotherRouterIsRefused) {
  EXPECT_EQ(status(handle(request("10.0.9.1"))), agent::BAD_REQUEST);
  EXPECT_EQ(registry_.agents().size(), 0u);
  EXPECT_EQ(status(handle(request("10.0.0.1"))), agent::OK);
  EXPECT_EQ(status(handle(request(nullptr))), agent::OK);
}

TEST_F(WithoutClusterTest, AddressTranslationDoesNoHarm) {
  EXPECT_EQ(status(handle(request("10.0.9.1"))), agent::OK);
}

TEST_F(InClusterTest, TheRouterThatHasTheAgentIsAskedFirst) {
  others_.agent = id_of_name("a/b/c/1");
  const auto bytes = request("10.0.0.1");
  const auto first = handle(bytes);
  ASSERT_TRUE(first.asks);
  EXPECT_TRUE(first.reply.empty());
  EXPECT_EQ(first.asks->id, others_.agent);
  EXPECT_EQ(first.asks->tenant, 1);
  EXPECT_EQ(first.asks->timestamp_ns, now().realtime_ns);
  EXPECT_EQ(registry_.agents().size(), 0u);
  EXPECT_EQ(status(handle(bytes, OtherRouters::Answer::kGiven)), agent::OK);
  EXPECT_EQ(inband_.counters().requests, 1u) << "it is still the same request";
  EXPECT_EQ(inband_.counters().accepted, 1u);
  EXPECT_EQ(status(handle(request("10.0.0.1"))), agent::OK) << "it is here now";
}

TEST_F(InClusterTest, AWaitingRequestThatItsRetryHasOvertakenIsDroppedQuietly) {
  others_.agent = id_of_name("a/b/c/1");
  const auto first = request("10.0.0.1");
  ASSERT_TRUE(handle(first).asks);
  others_.agent = {};
  ASSERT_EQ(status(handle(request("10.0.0.1"))), agent::OK);
  const auto late = handle(first, OtherRouters::Answer::kGiven);
  EXPECT_TRUE(late.reply.empty());
  EXPECT_EQ(late.log, "");
  EXPECT_EQ(status(handle(first)), agent::BAD_TIME) << "a replay is still rejected";
}

TEST_F(InClusterTest, AWaitingRequestThatAStandbyRegistrationHasOvertakenIsDroppedQuietly) {
  others_.agent = id_of_name("a/b/c/1");
  const auto first = request("10.0.0.1");
  ASSERT_TRUE(handle(first).asks);
  ASSERT_EQ(status(handle(request("10.0.0.1", true))), agent::OK);
  const auto late = handle(first, OtherRouters::Answer::kGiven);
  EXPECT_TRUE(late.reply.empty());
  EXPECT_EQ(late.log, "");
  const auto replayed = handle(first);
  ASSERT_FALSE(replayed.asks);
  EXPECT_EQ(status(replayed), agent::BAD_TIME);
}

TEST_F(InClusterTest, ARequestThatAMoveHasOvertakenIsRejectedWithoutAWarning) {
  ASSERT_EQ(status(handle(request("10.0.0.1"))), agent::OK);
  const auto overtaken = request("10.0.0.1");
  ASSERT_TRUE(registry_.leases.note_move({.id = id_of_name("a/b/c/1"),
                                          .tenant = 1,
                                          .endpoint = {},
                                          .timestamp_ns = now().realtime_ns + 1},
                                         now()));
  for (const bool handing_over : {true, false}) {
    others_.handing_over = handing_over;
    const auto outcome = handle(overtaken);
    EXPECT_EQ(status(outcome), agent::BAD_TIME);
    EXPECT_EQ(outcome.log.empty(), handing_over);
  }
}

class FindingTest : public InClusterTest {
 protected:
  InBand::Outcome ask(const agent::Resolve& what) {
    now_ns_ += kNsPerMs;
    return handle(message("a/b/c/1", what.SerializeAsString(), {.type = MessageType::kResolve}));
  }
  agent::ResolveReply reply(const InBand::Outcome& outcome) {
    return parse<agent::ResolveReply>(outcome, MessageType::kResolveReply);
  }
  agent::ResolveReply ask(const agent::Resolve& what, const FoundAgents& found) {
    const auto outcome = ask(what);
    EXPECT_TRUE(outcome.search) << "other routers must be asked";
    return outcome.search ? reply(inband_.complete(outcome, found)) : agent::ResolveReply{};
  }
  agent::Resolve what_;
};

TEST_F(FindingTest, AgentsOfOtherRoutersAreInTheReply) {
  ASSERT_EQ(enroll("a/b/c/2", {}, {"echo"}).status(), agent::OK);
  what_.set_agent("a/b/c/8");
  EXPECT_EQ(ask(what_, OneOtherAgent::found(1)).members(0).name(), "a/b/c/8");
  EXPECT_EQ(ask(what_, OneOtherAgent::found(3)).status(), agent::NOT_FOUND)
      << "tenant 1 may not address tenant 3";
  what_.set_capability("echo");
  const auto members = ask(what_, OneOtherAgent::found(2));
  ASSERT_EQ(members.members_size(), 2);
  EXPECT_EQ(members.members(0).name(), "a/b/c/2") << "those of this router come first";
  EXPECT_TRUE(members.members(1).available());
  EXPECT_EQ(inband_.counters().accepted, 4u);
}

TEST_F(FindingTest, NobodyIsAskedForAnAgentOfThisRouterOrForARouter) {
  ASSERT_EQ(enroll("a/b/c/2", {}).status(), agent::OK);
  what_.set_agent("a/b/c/2");
  EXPECT_EQ(reply(ask(what_)).members(0).name(), "a/b/c/2");
  const Id router = id_of_name("router/b");
  what_.set_id(std::string(router.bytes.begin(), router.bytes.end()));
  EXPECT_EQ(reply(ask(what_)).members(0).name(), "router/b");
}

TEST_F(FindingTest, ASilentRouterIsNamed) {
  what_.set_agent("a/b/c/8");
  const auto none = ask(what_, {.agents = {}, .silent = {"b"}});
  EXPECT_EQ(none.status(), agent::NOT_READY) << "the agent should try again";
  EXPECT_TRUE(none.message().ends_with("; b did not answer")) << none.message();
}

// Otherwise the reply would not fit into a datagram, and the agent would get none.
TEST_F(FindingTest, OnlyAFewOfManySilentRoutersAreNamed) {
  FoundAgents found;
  for (int i = 0; i < 1000; ++i)
    found.silent.push_back("router-" + std::to_string(i));
  what_.set_capability("echo");
  const auto none = ask(what_, found);
  EXPECT_EQ(none.status(), agent::NOT_READY);
  EXPECT_TRUE(none.message().ends_with("router-1, router-2 and 997 more did not answer"))
      << none.message();
}

class NamesTest : public InBandTest {
 protected:
  agent::ResolveReply page(const std::string& pattern, const std::string& after = {}) {
    agent::Resolve what;
    what.mutable_names()->set_pattern(pattern);
    what.mutable_names()->set_after(after);
    return resolve("a/b/c/1", what);
  }
  std::string all(const std::string& pattern) {
    std::string names;
    for (std::string after;;) {
      const agent::ResolveReply reply = page(pattern, after);
      EXPECT_LE(reply.ByteSizeLong(), 1200u);
      for (const auto& one : reply.names().names())
        names += one.name() + "=" + std::to_string(one.members()) + " ";
      after = reply.names().next();
      if (after.empty()) return names;
    }
  }
  void add(std::uint16_t tenant, const std::vector<std::string>& capabilities) {
    const std::string name = "x/y/z/" + std::to_string(++added_);
    ASSERT_TRUE(registry_.add({.id = id_of_name(name),
                               .name = name,
                               .tenant = tenant,
                               .kind = AgentKind::kStatic,
                               .endpoint = *parse_endpoint("10.0.0.9:7601"),
                               .capabilities = capabilities},
                              now()));
  }
  int added_ = 0;
};

TEST_F(NamesTest, ATenantGetsTheNamesThatItMayAddress) {
  add(1, {"mcp/a", "mcp/a/b", "echo", "weight:2", "status:draining"});
  add(2, {"mcp/a", "mcp/b", "gpu"});
  add(3, {"mcp/a", "mcp/c"});
  EXPECT_EQ(all("**"), "echo=1 gpu=1 mcp/a=2 mcp/a/b=1 mcp/b=1 ");
  EXPECT_EQ(all("*/*"), "mcp/a=2 mcp/b=1 ");
  tenants_[1].allow_only[2] = {"mcp/b"};
  EXPECT_EQ(all("mcp/*"), "mcp/a=1 mcp/b=1 ");
  ASSERT_TRUE(registry_.remove(id_of_name("x/y/z/1"), now()));
  EXPECT_EQ(all("**"), "mcp/b=1 ");
  for (const char* bad : {"", "a*", "**/a", "*//*", "a and b"})
    EXPECT_EQ(page(bad).status(), agent::BAD_REQUEST) << bad;
}

TEST_F(NamesTest, PagesSkipNothingAndOtherTenantsCostNone) {
  std::string wanted;
  for (int i = 1000; i < 4000; ++i) {
    const std::string name = "n/" + std::to_string(i) + std::string(i % 7 == 0 ? 240 : 0, 'x');
    const bool is_wanted = i < 1300 || i > 3900;
    add(i % 3 == 0 ? 2 : 1, {is_wanted ? name : name + "/more"});
    add(3, {"m/" + std::to_string(i)});
    if (is_wanted) wanted += name + "=1 ";
  }
  EXPECT_EQ(all("n/*"), wanted);
  add(1, {"m/z"});
  const agent::Names first = page("m/*").names();
  EXPECT_EQ(first.names_size(), 1);
  EXPECT_EQ(first.next(), "");
}

TEST_F(NamesTest, ATenantThatHasUsedUpItsTimeMustWait) {
  WorkTime& time = registry_.directory.admission().shares().time;
  std::uint64_t worked_ns = 0;
  time.set_clocks({.now_ns = [] { return kNsPerSecond; },
                   .worked_ns = [&] { return worked_ns += 20 * kNsPerMs; }});
  time.set_limited(true);
  EXPECT_EQ(page("**").status(), agent::OK);
  EXPECT_EQ(page("**").status(), agent::NOT_READY);
  EXPECT_TRUE(time.allows(2));
  time.set_clocks({});
}

TEST_F(FindingTest, APageOfNamesEndsWhereThatOfAnotherRouterEnds) {
  ASSERT_EQ(enroll("a/b/c/2", {}, {"a", "z"}).status(), agent::OK);
  what_.mutable_names()->set_pattern("**");
  const auto outcome = ask(what_);
  ASSERT_TRUE(outcome.names);
  const FoundNames found{.names = {{"a", 1, 4}, {"b", 3, 1}}, .next = "c", .silent = {"old"}};
  const agent::Names page = reply(inband_.complete_names(outcome, found)).names();
  ASSERT_EQ(page.names_size(), 1);
  EXPECT_EQ(page.names(0).members(), 5u);
  EXPECT_EQ(page.next(), "c");
  EXPECT_EQ(page.silent(0), "old");
}

TEST_F(InClusterTest, TheAnswerDecides) {
  using enum OtherRouters::Answer;
  others_.agent = id_of_name("a/b/c/1");
  const auto registers = [&](const char* router, OtherRouters::Answer answer) {
    const auto result = status(handle(request(router), answer));
    EXPECT_EQ(registry_.agents().size(), result == agent::OK ? 1u : 0u);
    [[maybe_unused]] const auto removed = registry_.remove(others_.agent, now());
    return result;
  };
  for (const char* router : {"10.0.0.1", static_cast<const char*>(nullptr)}) {
    EXPECT_EQ(registers(router, kGiven), agent::OK);
    EXPECT_EQ(registers(router, kOutdated), agent::BAD_TIME);
    EXPECT_EQ(registers(router, kConflict), agent::CONFLICT);
  }
  EXPECT_EQ(registers("10.0.0.1", kSilent), agent::OK);
  EXPECT_EQ(registers(nullptr, kSilent), agent::NOT_READY)
      << "the request may have been recorded at the silent router";
}

TEST_F(InClusterTest, AStandbyIsRegisteredWithoutAskingItsFirstRouter) {
  others_.agent = id_of_name("a/b/c/1");
  const auto reply =
      parse<agent::RegisterReply>(handle(request("10.0.0.1", true)), MessageType::kRegisterReply);
  EXPECT_EQ(reply.status(), agent::OK);
  EXPECT_TRUE(reply.standby());
  EXPECT_EQ(registry_.agents().counts().standbys(), 1u);
  EXPECT_EQ(status(handle(request("10.0.9.1", true))), agent::BAD_REQUEST);
  EXPECT_EQ(status(handle(request(nullptr, true))), agent::BAD_REQUEST)
      << "it may have been recorded elsewhere";
  others_.tenant_of_agent = 2;
  EXPECT_EQ(status(handle(request("10.0.0.1", true))), agent::CONFLICT);
}

TEST_F(InClusterTest, AStandbyMovesHereLikeAnyOtherAgent) {
  others_.agent = id_of_name("a/b/c/1");
  handle(request("10.0.0.1", true));
  const auto bytes = request("10.0.0.1");
  ASSERT_TRUE(handle(bytes).asks);
  const auto moved = handle(bytes, OtherRouters::Answer::kGiven);
  EXPECT_FALSE(parse<agent::RegisterReply>(moved, MessageType::kRegisterReply).standby());
  EXPECT_NE(moved.log.find("event=agent_role_changed"), std::string::npos);
  EXPECT_EQ(registry_.agents().counts().standbys(), 0u);
  EXPECT_FALSE(handle(request("10.0.0.1")).asks);
}

TEST_F(WithoutClusterTest, ThereIsNoStandby) {
  const auto reply =
      parse<agent::RegisterReply>(handle(request("10.0.0.1", true)), MessageType::kRegisterReply);
  EXPECT_EQ(reply.status(), agent::OK);
  EXPECT_FALSE(reply.standby());
  EXPECT_EQ(registry_.agents().counts().standbys(), 0u);
}

TEST_F(InClusterTest, ARequestMayNameAPublicAddressOfThisRouter) {
  const auto refused = handle(request("203.0.113.7"));
  EXPECT_EQ(status(refused), agent::BAD_REQUEST);
  EXPECT_NE(refused.log.find("203.0.113.7"), std::string::npos) << refused.log;
  inband_.set_public_addresses({*parse_ip("203.0.113.7")});
  for (const bool standby : {true, false}) {
    EXPECT_EQ(status(handle(request("203.0.113.7", standby))), agent::OK);
    EXPECT_EQ(status(handle(request("203.0.113.8", standby))), agent::BAD_REQUEST);
  }
  EXPECT_EQ(status(handle(request("10.0.0.1"))), agent::OK);
}

}  // namespace
}  // namespace sluice::controlplane
