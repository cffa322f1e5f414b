// Two routers tell each other which expressions they use, and how many of their agents fit.
#include "controlplane/cluster/replication/protocol/expressions.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "sluice/base/names.hpp"
#include "tests/unit/controlplane/cluster/replication/protocol/replica_fixture.hpp"

namespace sluice::replication {
namespace {

using controlplane::Fits;

// Stands for controlplane/delivery/capabilities of one router.
struct FakeAddresses final : controlplane::SharedAddresses {
  void for_each_used(const std::function<void(const Id&)>& visit) const override {
    for (const auto& [id, expression] : own)
      visit(id);
  }
  controlplane::UsedExpression used(const Id& address) const override {
    const auto known = own.find(address);
    return known == own.end() ? controlplane::UsedExpression{} : known->second;
  }
  Status share(const std::string& text, std::uint16_t tenant, bool at_once) override {
    if (text == "bad") return fail(ErrorCode::kInvalidArgument, "bad");
    shared[id_of_name(text)].insert(tenant);
    was_urgent = at_once;
    return {};
  }
  void unshare(const Id& address, std::uint16_t tenant) override {
    shared[address].erase(tenant);
    if (shared[address].empty()) shared.erase(address);
  }
  Fits fits(const Id& address) const override {
    ++counted;
    const auto known = agents.find(address);
    return known == agents.end() ? Fits{} : known->second;
  }
  void on_change(std::function<void(const Id&)> on_used,
                 std::function<void(const Id&)> on_fits) override {
    tell_used = std::move(on_used);
    tell_fits = std::move(on_fits);
  }

  void use(const std::vector<std::string>& texts, const std::vector<std::uint16_t>& tenants = {}) {
    for (const auto& [id, expression] : std::exchange(own, {}))
      tell_used(id);
    for (const auto& text : texts) {
      own[id_of_name(text)] = {text, tenants};
      tell_used(id_of_name(text));
    }
  }
  void set(const std::string& text, Fits fits) {
    agents[id_of_name(text)] = std::move(fits);
    tell_fits(id_of_name(text));
  }

  std::map<Id, controlplane::UsedExpression> own;
  std::map<Id, std::set<std::uint16_t>> shared;  // the tenants that use each
  bool was_urgent = false;
  std::map<Id, Fits> agents;
  std::function<void(const Id&)> tell_used;
  std::function<void(const Id&)> tell_fits;
  mutable int counted = 0;
};

// A router that handles the frames about expressions.
struct Speaker final : ReplicaEvents {
  Speaker(std::uint8_t number, std::uint64_t epoch) : router(number, epoch) {
    router.replica = std::make_unique<Replica>(router.config, router.log, router.table, *this);
    set_limit(controlplane::kMaxSharedExpressions);
  }
  void set_limit(std::size_t limit) {
    expressions = std::make_unique<Expressions>(*router.replica, limit);
    expressions->connect(addresses);
  }
  void has_frames(std::uint32_t) override {}
  void introduced(std::uint32_t peer) override {
    later.emplace_back([this, peer] { expressions->greet(peer); });
  }
  void wanted(std::uint32_t peer, const Wanted& wanted) override {
    later.emplace_back([this, peer, wanted] { expressions->receive(peer, wanted); });
  }
  void fitting(std::uint32_t peer, const Fitting& fitting) override {
    later.emplace_back([this, peer, fitting] { expressions->receive(peer, fitting); });
  }
  std::optional<Frame> take_alternate(std::uint32_t peer, std::size_t most_bytes) override {
    return expressions->take_frame(peer, most_bytes);
  }
  void work() {
    for (const auto& job : std::exchange(later, {}))
      job();
    expressions->send_changes();
  }
  // "tenant=agents tenant=agents" that the other router has for this expression.
  std::string known(const std::string& text) const {
    std::string all;
    for (const auto& offer : expressions->answers().find(id_of_name(text)))
      all += (all.empty() ? "" : " ") + std::to_string(offer.tenant) + "=" +
             std::to_string(offer.agents);
    return all;
  }

  Router router;
  FakeAddresses addresses;
  std::unique_ptr<Expressions> expressions;
  std::vector<std::function<void()>> later;
};

class ExpressionsTest : public ::testing::Test {
 protected:
  void connect() {
    on_a = b.router.replica->open(a.router.config.router);
    on_b = a.router.replica->open(b.router.config.router);
    settle();
  }
  void disconnect() {
    b.router.replica->close(on_a);
    a.router.replica->close(on_b);
  }
  bool carry(Speaker& from, std::uint32_t from_peer, Speaker& to, std::uint32_t to_peer) {
    FrameBytes bytes = from.router.replica->next(from_peer, now);
    if (bytes == nullptr) return false;
    longest = std::max(longest, bytes->size());
    Frame frame = *decode(*bytes);
    if (frame.has_hello()) frame.mutable_hello()->set_newest(newest_protocol);
    frames += frame.has_wanted() || frame.has_fitting() ? 1 : 0;
    const auto status = to.router.replica->receive(to_peer, frame.SerializeAsString(), now);
    EXPECT_TRUE(status) << status.error().message();
    return true;
  }
  void settle() {
    frames = 0;
    for (int quiet = 0; quiet < 3; ++quiet) {
      a.work();
      b.work();
      while (carry(a, on_b, b, on_a) || carry(b, on_a, a, on_b))
        quiet = 0;
    }
  }

  void retry_after(std::uint64_t ns) {
    now.monotonic_ns += ns;
    for (Speaker* speaker : {&b, &a}) {
      speaker->expressions->retry_refused(now.monotonic_ns);
      settle();
    }
  }

  // Returns the bytes that a sends while b reads nothing, up to and including a question.
  std::size_t bytes_until_question() {
    std::size_t bytes = 0;
    Frame question;
    question.mutable_find()->set_number(1);
    EXPECT_TRUE(a.router.replica->send(on_b, question));
    while (const FrameBytes frame = a.router.replica->next(on_b, now)) {
      bytes += frame->size();
      unread.push_back(frame);
    }
    return bytes;
  }
  void read_again() {
    for (const FrameBytes& frame : std::exchange(unread, {}))
      ASSERT_TRUE(b.router.replica->receive(on_a, *frame, now));
    settle();
  }

  std::vector<FrameBytes> unread;
  controlplane::Time now{1'000 * kNsPerSecond, 1'700'000'000 * kNsPerSecond};
  Speaker a{1, 100};
  Speaker b{2, 200};
  std::uint32_t on_a = 0;
  std::uint32_t on_b = 0;
  std::uint32_t newest_protocol = kProtocol;
  int frames = 0;
  std::size_t longest = 0;
};

TEST_F(ExpressionsTest, TheNumbersOfFittingAgentsAreKnownWhereTheExpressionIsUsed) {
  a.addresses.use({"a and b"});
  b.addresses.set("a and b", {{1, 3}, {4, 1}});
  b.addresses.set("c and d", {{1, 9}});
  connect();
  EXPECT_EQ(a.known("a and b"), "1=3 4=1");
  EXPECT_EQ(b.known("a and b"), "") << "it does not use the expression";
  EXPECT_TRUE(b.addresses.shared.contains(id_of_name("a and b")));
  EXPECT_TRUE(a.expressions->has_answered(on_b) && b.expressions->has_answered(on_a));

  b.addresses.set("a and b", {{4, 2}});
  settle();
  EXPECT_EQ(a.known("a and b"), "4=2");
  b.addresses.set("a and b", {{4, 2}});
  b.addresses.set("c and d", {{1, 8}});
  settle();
  EXPECT_EQ(frames, 0) << "nothing new for the other router";

  a.addresses.use({"c and d"});
  settle();
  EXPECT_EQ(a.known("a and b"), "");
  EXPECT_EQ(a.known("c and d"), "1=8");
  EXPECT_EQ(b.addresses.shared.size(), 1u);
}

TEST_F(ExpressionsTest, TheOtherRouterLearnsWhichTenantsUseAnExpression) {
  using Users = std::set<std::uint16_t>;
  const Id id = id_of_name("a and b");
  a.addresses.use({"a and b"}, {2});
  b.addresses.set("a and b", {{2, 3}});
  connect();
  EXPECT_EQ(b.addresses.shared[id], Users{2});
  EXPECT_TRUE(b.addresses.was_urgent) << "the answer replaces all that the other router knew";

  a.addresses.use({"a and b"}, {3, 4});
  b.addresses.set("a and b", {{3, 1}});
  settle();
  EXPECT_EQ(b.addresses.shared[id], (Users{3, 4}));
  EXPECT_FALSE(b.addresses.was_urgent);
  EXPECT_EQ(a.known("a and b"), "3=1");

  Wanted of_older_router;
  of_older_router.add_more("a and b");
  b.expressions->receive(b.router.replica->open(id_of(9)), of_older_router);
  EXPECT_EQ(b.addresses.shared[id], (Users{0, 3, 4}));
  a.addresses.use({});
  settle();
  EXPECT_EQ(b.addresses.shared[id], Users{0});
}

TEST_F(ExpressionsTest, ANewStreamBringsBothUpToDate) {
  a.addresses.use({"a and b", "bad", "c and d"});
  b.addresses.set("a and b", {{1, 3}});
  b.addresses.set("c and d", {{1, 4}});
  connect();
  disconnect();
  EXPECT_EQ(a.known("a and b"), "1=3") << "the dataplane there may still forward";
  a.addresses.use({"c and d"});
  b.addresses.set("c and d", {{2, 1}});
  settle();
  connect();
  EXPECT_EQ(a.known("c and d"), "2=1");
  EXPECT_EQ(b.addresses.shared.size(), 1u);
  disconnect();
  b.expressions->forget(on_a);
  a.expressions->forget(on_b);
  EXPECT_TRUE(b.addresses.shared.empty());
  EXPECT_EQ(a.known("c and d"), "");
}

TEST_F(ExpressionsTest, ManyNeedSeveralFrames) {
  std::vector<std::string> many;
  for (std::size_t i = 0; i < 2 * kMostOffers + 7; ++i) {
    many.push_back("a and b" + std::to_string(i));
    b.addresses.set(many.back(), {{1, 1}});
  }
  a.addresses.use(many);
  for (int stream = 0; stream < 2; ++stream) {
    connect();
    EXPECT_GE(frames, 6);
    EXPECT_EQ(b.addresses.shared.size(), many.size());
    EXPECT_EQ(a.expressions->answers().size(), many.size());
    disconnect();
  }
  a.addresses.use({});
  connect();
  EXPECT_TRUE(b.addresses.shared.empty());
  EXPECT_EQ(a.expressions->answers().size(), 0u);
}

TEST_F(ExpressionsTest, ManyTenantsNeedSeveralFrames) {
  Fits fits;
  for (std::uint16_t tenant = 1; tenant < UINT16_MAX; ++tenant)
    fits[tenant] = 100'000 + tenant;
  a.addresses.use({"a and b"});
  b.addresses.set("a and b", fits);
  connect();
  EXPECT_EQ(a.expressions->answers().find(id_of_name("a and b")).size(), fits.size());
  EXPECT_LE(longest, kMostFrameBytes);
}

TEST_F(ExpressionsTest, ARouterThatDoesNotReadIsSentTheStateInsteadOfTheHistory) {
  b.addresses.use({"c and d"});
  connect();
  std::size_t bytes = 0;
  for (std::uint32_t task = 0; task <= 10'000; ++task) {
    a.addresses.use({"a and task/" + std::to_string(task)});
    a.addresses.set("c and d", {{1, 1 + (task % 2)}});
    a.work();
    if (task % 1000 == 0) bytes += bytes_until_question();
  }
  EXPECT_LT(bytes, 10'000U);
  b.addresses.set("a and task/10000", {{1, 3}});
  read_again();
  EXPECT_LT(frames, 10);
  EXPECT_EQ(b.addresses.shared.size(), 1U);
  EXPECT_EQ(a.known("a and task/10000"), "1=3");
  EXPECT_EQ(b.known("c and d"), "1=1");
}

TEST_F(ExpressionsTest, QuestionsAndClaimsOvertakeALongList) {
  connect();
  std::vector<std::string> many;
  for (int i = 0; i < 20'000; ++i)
    many.push_back("a and task/" + std::to_string(i));
  a.addresses.use(many);
  a.work();
  a.router.add(0, 1);
  a.router.cut();
  EXPECT_LT(bytes_until_question(), 70'000U);
  EXPECT_TRUE(
      std::ranges::any_of(unread, [](const auto& frame) { return decode(*frame)->has_changes(); }));
  read_again();
  EXPECT_EQ(b.addresses.shared.size(), many.size());
}

TEST_F(ExpressionsTest, AnExpressionThatReturnsBeforeItsEndWasSentIsAnsweredAgain) {
  a.addresses.use({"a and b"});
  b.addresses.set("a and b", {{1, 3}});
  connect();
  a.addresses.use({});
  a.work();
  a.addresses.use({"a and b"});
  settle();
  EXPECT_EQ(a.known("a and b"), "1=3");
}

TEST_F(ExpressionsTest, ARefusedExpressionIsRetriedWhenThereIsRoomButNotTooOften) {
  b.set_limit(2);
  for (const char* text : {"a and 3", "a and 4"})
    b.addresses.set(text, {{1, 3}});
  a.addresses.use({"a and 1", "a and 2"}, {1});
  connect();
  a.addresses.use({"a and 1", "a and 2", "a and 3"}, {1});
  settle();
  retry_after(Expressions::kRetryNs);
  EXPECT_EQ(frames, 0) << "there is no room yet";
  EXPECT_EQ(a.known("a and 3"), "");

  a.addresses.use({"a and 2", "a and 3"}, {1});
  settle();
  retry_after(0);
  EXPECT_EQ(a.known("a and 3"), "1=3");

  a.addresses.use({"a and 2", "a and 3", "a and 4"}, {1});
  settle();
  a.addresses.use({"a and 3", "a and 4"}, {1});
  settle();
  retry_after(Expressions::kRetryNs - 1);
  EXPECT_EQ(a.known("a and 4"), "");
  retry_after(1);
  EXPECT_EQ(a.known("a and 4"), "1=3");
  EXPECT_EQ(b.addresses.shared.size(), 2U);
  retry_after(Expressions::kRetryNs);
  EXPECT_EQ(frames, 0) << "nothing is refused any more";
}

TEST_F(ExpressionsTest, ExpressionsOfAnEarlierConnectionDoNotKeepNewOnesOut) {
  b.set_limit(1);
  b.addresses.set("c and d", {{1, 3}});
  a.addresses.use({"a and b"});
  connect();
  disconnect();
  a.addresses.use({"c and d"});
  settle();
  connect();
  retry_after(0);
  EXPECT_EQ(a.known("c and d"), "1=3");
}

// One router may have a thousand peers, and an expression the agents of many tenants.
TEST_F(ExpressionsTest, AgentsAreCountedOnceForAllPeers) {
  b.addresses.set("a and b", {{1, 3}});
  Wanted wanted;
  wanted.set_first(true);
  wanted.set_last(true);
  wanted.add_more("a and b");
  for (std::uint8_t peer = 10; peer < 20; ++peer)
    b.expressions->receive(b.router.replica->open(id_of(peer)), wanted);
  b.addresses.counted = 0;
  b.addresses.set("a and b", {{1, 4}});
  b.work();
  EXPECT_EQ(b.addresses.counted, 1);
}

TEST_F(ExpressionsTest, ARouterOfAnOlderVersionIsNotAsked) {
  newest_protocol = kExpressionsProtocol - 1;
  a.addresses.use({"a and b"});
  b.addresses.set("a and b", {{1, 3}});
  connect();
  EXPECT_EQ(frames, 0);
  EXPECT_TRUE(a.expressions->has_answered(on_b));
}

}  // namespace
}  // namespace sluice::replication
