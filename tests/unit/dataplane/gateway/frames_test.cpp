// The gateway without sockets: frames, passes and limits in virtual time, addresses, and its file.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <list>
#include <random>
#include <sstream>

#include "dataplane/gateway/http/connection.hpp"
#include "tests/support/source_tree.hpp"
#include "tests/unit/dataplane/gateway/golden_rows.hpp"
#include "tests/unit/dataplane/gateway/toy_pool.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size);

namespace sluice::gateway::frames_test {
namespace {

using testing::HasSubstr;
using testing::Not;
using toy::Client;
using toy::Got;
using toy::pass_of;
using toy::rows_of;
using enum Kind;

std::string from_hex(const std::string& digits) {
  std::string bytes;
  for (std::size_t at = 0; at < digits.size(); at += 2)
    bytes += static_cast<char>(std::stoi(digits.substr(at, 2), nullptr, 16));
  return bytes;
}

TEST(GatewayFrames, AreThoseOfTheClients) {
  const auto rows = rows_of("frames.tsv");
  ASSERT_GT(rows.size(), 10U);
  for (const auto& row : rows) {
    const std::string bytes = from_hex(row.at(6));
    const ClientFrame frame = read_frame(bytes).value_or(ClientFrame{});
    EXPECT_EQ(frame.payload, from_hex(row[5])) << row[0];
    EXPECT_EQ(frame_head(frame.kind, frame.is_last, frame.call, row[4]).append(frame.payload),
              bytes)
        << row[0];
    EXPECT_EQ(std::to_string(frame.call), row[3]);
  }
  const auto bad = rows_of("bad.tsv");
  ASSERT_GT(bad.size(), 5U);
  for (const auto& row : bad)
    EXPECT_FALSE(read_frame(from_hex(row.at(1)))) << row[0];
}

// A client that offers web/a, and one that asks.
class GatewayPair : public testing::Test {
 protected:
  void SetUp() override {
    server_->hello(pass_of(1), R"(,"instance":"7","parallel":2)");
    ASSERT_THAT(server_->next().json, HasSubstr(R"("name":"a/b/c/7")"));
    server_->say(kOffer, 3, R"({"capabilities":["web/a"]})");
    ASSERT_EQ(server_->next().kind, kReady);
    asker_->hello(pass_of(2));
    ASSERT_EQ(asker_->next().kind, kReady);
  }
  void TearDown() override {
    server_.reset();
    asker_.reset();
    world_.pass(30'000);
    EXPECT_EQ(world_.pool.agents(), 0U);
    EXPECT_EQ(world_.pool.passes(), 0U);
    EXPECT_EQ(world_.pool.counters().memory, 0U);
    EXPECT_EQ(world_.pool.counters().open_calls, 0U);
  }
  Got ask(std::uint32_t call, const std::string& more = {}, bool is_last = true) {
    asker_->say(kCall, call, R"({"to":"@web/a")" + more + "}", "hello", is_last);
    return server_->next();
  }
  // Both say that they are alive.
  void wait(int seconds) {
    for (; seconds > 0; --seconds) {
      if (server_) server_->say(kAlive, 0);
      asker_->say(kAlive, 0);
      world_.pass(1000);
    }
  }

  toy::World world_;
  std::unique_ptr<Client> server_ = std::make_unique<Client>(world_);
  std::unique_ptr<Client> asker_ = std::make_unique<Client>(world_);
};

TEST_F(GatewayPair, ARequestGetsItsReplyInParts) {
  const Got call = ask(3, R"(,"type":5,"timeout_ms":2000)");
  EXPECT_EQ(call.payload, "hello");
  EXPECT_THAT(call.json, HasSubstr(R"("capability":"web/a","mode":"request","timeout_ms":2000)"));
  EXPECT_THAT(call.json, HasSubstr(R"("type":5)"));
  server_->say(kPart, call.call, {}, "one", false);
  server_->say(kPart, call.call, {}, "two");
  const Got first = asker_->next();
  EXPECT_THAT(first.json, HasSubstr(to_string(id_of_name("a/b/c/7"))));
  EXPECT_FALSE(first.is_last);
  const Got last = asker_->next();
  EXPECT_EQ(first.payload + last.payload, "onetwo");
  EXPECT_TRUE(last.is_last);
  server_->say(kPart, call.call, {}, "late");
  EXPECT_FALSE(server_->closed);
}

TEST_F(GatewayPair, FailuresAndCancellingReachTheOtherSide) {
  server_->say(kFail, ask(3).call, R"({"reason":"refused","detail":"a\"\nb"})");
  EXPECT_THAT(asker_->next().json, HasSubstr(R"("reason":"refused","detail":"a\")"));
  const Got call = ask(5);
  asker_->say(kCancel, 5);
  const Got cancel = server_->next();
  EXPECT_EQ(std::pair(cancel.kind, cancel.call), std::pair(kCancel, call.call));
  ask(7, R"(,"timeout_ms":500)");
  world_.pass(501);
  EXPECT_THAT(asker_->next().json, HasSubstr("timeout"));
  ask(9);
  server_.reset();
  world_.settle();
  EXPECT_THAT(asker_->next().json,
              HasSubstr(R"("lost contact","detail":"the other agent's connection closed)"));
}

TEST_F(GatewayPair, ACancelledCallKeepsItsSlotUntilTheClientConfirms) {
  server_ = std::make_unique<Client>(world_);
  wait(2);
  server_->hello(pass_of(1), R"(,"confirms_cancel":true)");
  server_->say(kOffer, 3, R"({"capabilities":["web/a"],"limits":{"web/a":1}})");
  server_->got.clear();
  const Got first = ask(3);
  asker_->say(kCancel, 3);
  ASSERT_EQ(server_->next().kind, kCancel);
  EXPECT_NE(ask(5).kind, kCall);
  world_.pass(500);
  EXPECT_TRUE(server_->got.empty());
  server_->say(kFail, first.call, "{}");
  EXPECT_EQ(server_->next().kind, kCall);
}

TEST(GatewayFrames, AllFailedReplicasFitIntoAFrame) {
  std::vector<agentlib::MemberFailure> members(256, {{}, SLUICE_REFUSED, std::string(500, '"')});
  for (std::uint8_t number = 0; agentlib::MemberFailure & member : members)
    member.id.bytes[0] = number++;
  const std::string json = to_json(
      {.detail = std::string(9000, '"'), .members = std::make_shared<decltype(members)>(members)});
  EXPECT_LE(json.size(), UINT16_MAX);
  EXPECT_THAT(json, HasSubstr(to_string(members.back().id)));
}

TEST_F(GatewayPair, ABusyClientGivesTheRequestBack) {
  server_->say(kFail, ask(3).call, R"({"reason":"busy","delivered":"no"})");
  EXPECT_EQ(server_->next().payload, "hello");
  EXPECT_TRUE(asker_->got.empty());
}

TEST_F(GatewayPair, MessagesBeyondParallelWaitForAHandler) {
  const Got first = ask(3, R"(,"mode":"send")");
  ask(5, R"(,"mode":"send")");
  EXPECT_EQ(asker_->got.size(), 2U);
  EXPECT_EQ(ask(7, R"(,"mode":"send")").kind, kAlive);
  server_->say(kPart, first.call);
  world_.pass(1000);
  EXPECT_THAT(server_->next().json, HasSubstr(R"("mode":"send")"));
}

TEST_F(GatewayPair, CreditHoldsBackAReplyUntilItIsRead) {
  const std::uint32_t call = ask(3).call;
  const std::string part(64 << 10, 'x');
  std::int64_t credit = 1 << 20;
  std::size_t sent = 0;
  const auto send = [&](std::size_t most) {
    for (; sent < most && credit > 0; ++sent) {
      server_->say(kPart, call, {}, part, false);
      credit -= std::ssize(part);
      world_.pass(20);
      for (; !server_->got.empty(); server_->next())
        credit += std::stoll(server_->got.front().json.substr(9));
    }
  };
  send(300);
  EXPECT_EQ(asker_->got.size(), 16U);
  EXPECT_LT(sent, 200U);
  asker_->say(kCredit, 3, R"({"bytes":100000000})");
  wait(3);
  EXPECT_EQ(asker_->got.size(), sent);
  ASSERT_FALSE(server_->got.empty());
  EXPECT_EQ(server_->got.front().kind, kCredit);
}

TEST_F(GatewayPair, AMessageInPartsArrivesInOrderAndNeedsCredit) {
  const std::uint32_t call = ask(3, {}, false).call;
  for (int i = 0; i < 500; ++i)
    asker_->frames.take(frame_head(kPart, i == 499, 3, {}) + std::to_string(i), false, true);
  world_.pass(1000);
  for (int i = 0; i < 500; ++i)
    ASSERT_EQ(server_->next().payload, std::to_string(i));
  server_->say(kPart, call, {}, "all");
  EXPECT_EQ(asker_->got.back().payload, "all");
  asker_->say(kCall, 5, R"({"to":"@nobody"})", "x", false);
  for (int i = 0; i < 2000 && !asker_->closed; ++i)
    asker_->say(kPart, 5, {}, "x", false);
  EXPECT_EQ(asker_->closed, CloseCode::kProtocol);
  EXPECT_THAT(asker_->got.back().json, HasSubstr("without flow-control credit"));
}

TEST_F(GatewayPair, RepliesOfAClientThatHasGoneStillArrive) {
  const std::uint32_t call = ask(3).call;
  for (int i = 0; i < 300; ++i)
    server_->frames.take(frame_head(kPart, i == 299, call, {}) + "x", false, true);
  server_.reset();
  wait(2);
  EXPECT_EQ(asker_->got.size(), 300U);
  EXPECT_EQ(asker_->got.back().kind, kPart);
  EXPECT_EQ(world_.pool.agents(), 1U);
}

TEST_F(GatewayPair, AClientThatIsBehindGetsNothingUntilItHasRoom) {
  server_->room = false;
  EXPECT_EQ(ask(3).kind, kAlive);
  server_->room = true;
  server_->frames.on_room();
  world_.settle();
  EXPECT_EQ(server_->next().payload, "hello");
}

TEST_F(GatewayPair, AnOfferReplacesTheListAndNeedsThePassesRight) {
  server_->say(kOffer, 5, R"({"capabilities":["web/b","bank"]})");
  EXPECT_THAT(server_->next().json, HasSubstr("does not allow 'bank'"));
  EXPECT_TRUE(world_.ports.contains(id_of_name("web/a")));
  server_->say(kOffer, 7, R"({"capabilities":["web/b"]})");
  EXPECT_EQ(server_->next().kind, kReady);
  EXPECT_FALSE(world_.ports.contains(id_of_name("web/a")));
  EXPECT_TRUE(world_.ports.contains(id_of_name("web/b")));
}

TEST_F(GatewayPair, DrainingClosesWhenTheOpenCallHasEnded) {
  const std::uint32_t call = ask(3).call;
  server_->frames.drain();
  wait(2);
  EXPECT_FALSE(world_.ports.contains(id_of_name("web/a")));
  EXPECT_FALSE(server_->closed);
  server_->say(kPart, call, {}, "done");
  world_.pass(100);
  EXPECT_EQ(asker_->next().payload, "done");
  EXPECT_EQ(server_->closed, CloseCode::kGoingAway);
}

TEST_F(GatewayPair, DrainingRefusesNewCallsInItsSecondHalf) {
  ask(3);
  asker_->frames.drain();
  wait(14);
  EXPECT_EQ(ask(5).payload, "hello");
  wait(1);
  ask(7);
  EXPECT_THAT(asker_->next().json, HasSubstr(R"("delivered":"no","retryable":true)"));
}

TEST_F(GatewayPair, ARevokedPassEndsItsConnectionAtTheNextHeartbeat) {
  world_.bad_passes = {1};
  wait(11);
  EXPECT_EQ(server_->closed, CloseCode::kPolicy);
  EXPECT_THAT(server_->next().json, HasSubstr(R"("retryable":false)"));
  EXPECT_EQ(world_.refused(Refusal::kPassEnded), 1U);
  EXPECT_FALSE(asker_->closed);
}

TEST_F(GatewayPair, OffersDoNotHideARevocationAndAreLimited) {
  world_.limits.pass_connections = 100;
  std::uint32_t call = 3;
  while (world_.refused(Refusal::kPassRequests) == 0 && call < 10'000)
    asker_->say(kOffer, call += 2, R"({"capabilities":[]})");
  EXPECT_LT(call, 1000U);
  world_.bad_passes = {1};
  server_->say(kOffer, 5, R"({"capabilities":["web/b"]})");
  EXPECT_EQ(server_->closed, CloseCode::kPolicy);
}

TEST_F(GatewayPair, ADrainingOfferIsAnsweredAfterTheAcceptedMessages) {
  server_->room = false;
  ask(3, R"(,"mode":"send")");
  server_->say(kOffer, 5, R"({"capabilities":[],"draining":true})");
  wait(1);
  server_->room = true;
  server_->frames.on_room();
  world_.settle();
  EXPECT_EQ(server_->next().kind, kCall);
  EXPECT_EQ(server_->next().kind, kReady);
}

TEST_F(GatewayPair, ASilentClientIsClosedAfterThirtySeconds) {
  world_.pass(29'900);
  EXPECT_EQ(asker_->alives, 2);
  EXPECT_FALSE(asker_->closed);
  world_.pass(200);
  EXPECT_TRUE(asker_->closed);
  EXPECT_EQ(world_.refused(Refusal::kSilent), 2U);
}

TEST_F(GatewayPair, ASecondConnectionWithTheNameEndsTheFirst) {
  Client second(world_);
  second.hello(pass_of(1), R"(,"instance":"7")");
  EXPECT_EQ(second.next().kind, kReady);
  EXPECT_THAT(server_->next().json, HasSubstr("has taken"));
  server_.reset();
  world_.settle();
  EXPECT_TRUE(world_.ports.contains(id_of_name("a/b/c/7")));
}

TEST_F(GatewayPair, CallsAndMemoryOfAPassAreLimited) {
  world_.limits.pass_calls = 1;
  world_.limits.pass_memory_mb = 1;
  const std::uint32_t call = ask(3).call;
  ask(5);
  EXPECT_THAT(asker_->next().json, HasSubstr("1 concurrent calls"));
  server_->say(kPart, call);
  asker_->next();
  asker_->say(kCall, 7, R"({"to":"@web/a"})", std::string(2 << 20, 'x'));
  EXPECT_THAT(asker_->next().json, HasSubstr(R"("retryable":true)"));
  EXPECT_EQ(world_.refused(Refusal::kPassCalls), 1U);
  EXPECT_EQ(world_.refused(Refusal::kPassMemory), 1U);
  asker_->frames.take(frame_head(kCall, true, 9, R"({"to":"@web/a"})"), false, false);
  for (int i = 0; i < 40; ++i)
    asker_->frames.take(std::string(64 << 10, 'x'), false, i == 39);
  EXPECT_EQ(asker_->next().call, 9U);
  EXPECT_EQ(world_.refused(Refusal::kPassMemory), 2U);
  EXPECT_EQ(ask(11).payload, "hello");
}

TEST_F(GatewayPair, SuspendedClientsLeaveMemoryForAHealthyOneOfTheirPass) {
  world_.limits.pass_memory_mb = 1;
  const std::string payload(50'000, 'x');
  std::list<Client> clients;
  std::uint32_t call = 1;
  for (const std::string name : {"1", "2"}) {
    Client& suspended = clients.emplace_back(world_);
    suspended.hello(pass_of(1), R"(,"instance":")" + name + '"');
    suspended.room = false;
    Client& sender = clients.emplace_back(world_);
    sender.hello(pass_of(10 + clients.size()));
    for (int i = 0; i < 20; ++i)
      sender.say(kCall, call += 2, R"({"mode":"send","to":"a/b/c/)" + name + R"("})", payload);
  }
  const Got request = ask(3);
  ASSERT_EQ(request.payload, "hello");
  server_->say(kPart, request.call, {}, payload);
  EXPECT_EQ(asker_->next().payload.size(), payload.size());
}

TEST_F(GatewayPair, TheClaimCallAllowsOnlyPlainNamesThatFit) {
  Client limited(world_);
  limited.hello(pass_of(3, {"web/*"}));
  limited.next();
  std::uint32_t call = 1;
  for (const std::string to :
       {"@bank", "@web/a/b", "@web/*", "@web/a or bank", "a/b/c/7", "*bank"}) {
    limited.say(kCall, call += 2, R"({"to":")" + to + R"("})");
    EXPECT_THAT(limited.next().json, HasSubstr(R"("reason":"denied")")) << to;
  }
  EXPECT_TRUE(server_->got.empty());
  limited.say(kCall, call + 2, R"({"to":"@web/a"})", "allowed");
  EXPECT_EQ(server_->next().payload, "allowed");
}

TEST(GatewayProtocol, EachViolationClosesWith1002AndIsCountedOnce) {
  const std::string call = frame_head(kCall, true, 3, R"({"to":"@web/a"})");
  const std::vector<std::vector<std::string>> cases = {{frame_head(kHello, false, 3, "{}")},
                                                       {frame_head(kCall, true, 2, "{}")},
                                                       {call, call},
                                                       {call, frame_head(kPart, true, 3, {})},
                                                       {frame_head(kPart, true, 4, {})},
                                                       {frame_head(kReady, false, 1, {})},
                                                       {call, frame_head(kCredit, false, 3, "{}")},
                                                       {frame_head(Kind{10}, false, 3, {})}};
  toy::World world;
  std::uint64_t count = 0;
  for (const auto& frames : cases) {
    Client client(world);
    client.hello(pass_of(1));
    for (const std::string& frame : frames)
      client.frames.take(frame, false, true);
    client.frames.take("more", false, true);
    EXPECT_EQ(client.closed, CloseCode::kProtocol) << count;
    EXPECT_EQ(world.refused(Refusal::kBadFrame), ++count);
  }
  Client early(world);
  early.frames.take(call, false, true);
  EXPECT_EQ(early.closed, CloseCode::kProtocol);
}

// The fuzz target, with the steps of its seeds in any order and with some bytes changed.
TEST(GatewayProtocol, AnySequenceOfFramesLeavesNothingBehind) {
  std::vector<std::string> steps;
  for (const std::string name : {"request", "parts", "offer", "revised"}) {
    std::ostringstream content;
    content << std::ifstream(test::source_path("tests/fuzz/corpus/gateway/" + name)).rdbuf();
    for (std::string rest = content.str(); !rest.empty(); rest.erase(0, steps.back().size()))
      steps.push_back(rest.substr(0, 2 + static_cast<std::uint8_t>(rest.at(1))));
  }
  ASSERT_GT(steps.size(), 10U);
  std::mt19937 random(33);
  for (int run = 0; run < 2000; ++run) {
    std::string input;
    for (std::size_t at = random(); input.size() < 300; at += random() % 4 == 0 ? random() : 1)
      input += steps[at % steps.size()];
    for (auto changes = random() % 4; changes != 0; --changes) {
      char& byte = input[random() % input.size()];
      byte = static_cast<char>(byte ^ 1 << random() % 8);
    }
    LLVMFuzzerTestOneInput(reinterpret_cast<const std::uint8_t*>(input.data()), input.size());
  }
}

TEST(GatewayPasses, ManyConnectionsWithANewPassCostOneCheck) {
  toy::World world;
  world.bad_passes = {2};
  std::list<Client> clients;
  for (const std::uint64_t id : {1U, 2U}) {
    for (int i = 0; i < 50; ++i) {
      clients.emplace_back(world).frames.take(
          frame_head(kHello, false, 1, R"({"pass":")" + pass_of(id) + R"("})"), false, true);
    }
  }
  world.settle();
  EXPECT_EQ(world.pool.agents(), 51U);  // until the refused client has gone
  EXPECT_EQ(world.registrations, 51U);
  EXPECT_EQ(world.refused(Refusal::kBadPass), 50U);
  EXPECT_EQ(world.refused(Refusal::kUnknownPasses), 0U);
}

TEST(GatewayPasses, UnknownOnesAreLimitedByAddressAndInAll) {
  toy::World world;
  world.limits.unknown_passes = 8;
  std::uint64_t id = 0;
  const auto is_taken = [&](const char* from, std::uint64_t pass) {
    Client client(world, parse_ip(from).value_or(IpAddress{}));
    client.hello(pass_of(pass));
    return client.next().kind == kReady;
  };
  for (const char* from : {"fd00::1", "fd00::2", "fd00::3", "fd00::4", "fd00::5"})
    EXPECT_TRUE(is_taken(from, ++id));
  EXPECT_FALSE(is_taken("fd00::6", ++id));
  EXPECT_TRUE(is_taken("fd00::6", 1));  // is known
  world.pass(1000);
  int taken = 0;
  for (int i = 0; i < 100; ++i)
    taken += is_taken(("10.0.0." + std::to_string(i)).c_str(), ++id) ? 1 : 0;
  EXPECT_EQ(taken, 8);
}

TEST(GatewayPasses, EndWithTheirTimeAndNeedARouter) {
  toy::World world;
  Client brief(world);
  brief.hello(pass_of(1, {}, 5));
  world.answers = false;
  Client late(world);
  late.hello(pass_of(2));
  world.pass(4900);
  EXPECT_THAT(late.next().json, HasSubstr(R"("retryable":true)"));
  EXPECT_EQ(world.refused(Refusal::kNoRouter), 1U);
  EXPECT_FALSE(brief.closed);
  world.pass(200);
  EXPECT_THAT(brief.got.back().json, HasSubstr("the pass has expired: its validity ended at"));
}

TEST(GatewayPasses, APortRestsAfterItsAgent) {
  toy::World world;
  std::set<std::uint16_t> used;
  for (int i = 0; i < 100; ++i) {
    Client client(world);
    client.hello(pass_of(1), R"(,"instance":"7")");
    EXPECT_TRUE(used.insert(world.ports.at(id_of_name("a/b/c/7"))).second);
  }
}

TEST(GatewayRequests, PathsBecomeAddresses) {
  const auto to = [](const std::string& path) {
    const auto address = address_of(path);
    return address ? address->to + (address->member ? "!" : "") : "?";
  };
  EXPECT_EQ(to("/any/translate/en-fr/"), "@translate/en-fr");
  EXPECT_EQ(to("/any/a%20or%20b/%2a"), "@a or b/*");
  EXPECT_EQ(to("/any/a/@" + to_string(id_of_name("x")) + "/"), "@a!");
  EXPECT_EQ(to("/all/news"), "*news");
  EXPECT_EQ(to("/agent/a/b/c/1"), "a/b/c/1");
  for (const char* path : {"/any/", "/any/a/@7", "/agent/%40bank", "/agent/*bank", "/some/a"})
    EXPECT_EQ(to(path), "?") << path;
  EXPECT_EQ(percent_decoded("%41%4%%zz%4"), "A%4%%zz%4");
  const HttpRequest request{.query = "a=1+2%2B&b&aa=3", .headers = {{"accept", "*/*, Text/X;q=1"}}};
  EXPECT_EQ(request.parameter("a"), "1 2+");
  EXPECT_EQ(request.parameter("b"), "");
  EXPECT_EQ(request.parameter("c"), std::nullopt);
  EXPECT_TRUE(request.accepts("text/x"));
  EXPECT_FALSE(request.accepts("text/y"));
}

TEST(GatewayRequests, TheHostIsThatOfTheUrl) {
  for (const char* host : {"a.example", "A.Example:443", "a.example:8000"})
    EXPECT_TRUE(is_host_of("https://a.example/prefix", host)) << host;
  for (const char* host : {"", "a.example:80@b", "a.example.org", "localhost"})
    EXPECT_FALSE(is_host_of("https://a.example/prefix", host)) << host;
  for (const char* host : {"localhost:8001", "[::1]:7680", "[::1]"})
    EXPECT_TRUE(is_host_of("http://127.0.0.1:7680", host)) << host;
  EXPECT_FALSE(is_host_of("http://127.0.0.1:7680", "a.example:7680"));
  EXPECT_TRUE(is_host_of("https://[fd00::1]", "[fd00::1]:443"));
}

TEST(GatewayFile, RefusesWhatWouldShowPassesAndKeepsComments) {
  const auto error = [](const std::string& keys) {
    const auto read = config::parse_gateway("gateway: {" + keys + "}", "g.yaml");
    return read ? std::string() : read.error().message();
  };
  EXPECT_EQ(error(""), "");
  EXPECT_EQ(error(R"(listen: "[::1]:80", metrics-listen: off)"), "");
  EXPECT_THAT(error("listen: 10.0.0.1:80"), HasSubstr("gateway.listen: is not on loopback"));
  EXPECT_THAT(error("listen: 0.0.0.0:80, behind-proxy: true"), HasSubstr("url: is missing"));
  EXPECT_EQ(error("listen: 0.0.0.0:80, insecure: true"), "");
  EXPECT_THAT(error("certificate: a"), HasSubstr("key: is missing"));
  EXPECT_THAT(error("url: agents.example"), HasSubstr("must be like"));
  EXPECT_THAT(error("origins: [https://a.example/]"), HasSubstr("without a path"));
  EXPECT_THAT(error("limits: {agent: 5}"), HasSubstr("did you mean 'agents'"));
  const auto change = [](const std::string& text, const config::GatewayChanges& changes) {
    const auto next = config::change_gateway(text, "/etc/g.yaml", changes);
    return next ? *next : next.error().message();
  };
  const std::string text =
      change("gateway:\n  listen: 127.0.0.1:80  # mine\n", {{"limits.agents", "5"},
                                                            {"origins", "https://a,https://b"},
                                                            {"key", "k.pem"},
                                                            {"certificate", "/c.pem"}});
  EXPECT_THAT(text, HasSubstr("# mine"));
  const auto read = config::parse_gateway(text, "/etc/g.yaml").value_or(config::Gateway());
  EXPECT_EQ(read.url + " " + read.key + " " + read.certificate,
            "https://127.0.0.1:80 /etc/k.pem /c.pem");
  EXPECT_EQ(read.limits.agents, 5U);
  EXPECT_EQ(read.origins.size(), 2U);
  EXPECT_THAT(change(text, {{"limits.agents", std::nullopt}}), Not(HasSubstr("agents")));
  EXPECT_THAT(change(text, {{"key", std::nullopt}}), HasSubstr("key: is missing"));
  EXPECT_THAT(change(text, {{"limits.agents", "0"}}), HasSubstr("from 1 to"));
  EXPECT_THAT(change(text, {{"lsten", "x"}}), HasSubstr("did you mean 'listen'"));
}

}  // namespace
}  // namespace sluice::gateway::frames_test
