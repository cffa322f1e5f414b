// Replies to a lookup of subscribers that waits for other routers.
#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <utility>

#include "tests/unit/controlplane/registry/inband_fixture.hpp"

namespace sluice::controlplane::pending_lookups_test {
namespace {

struct SlowRouter final : SelectorFinder {
  void find_selectors(const SoughtSelectors& /*sought*/,
                      std::function<void(FoundSelectors)> done) override {
    answer = std::move(done);
  }
  std::function<void(FoundSelectors)> answer;
};

class PendingLookupsTest : public InBandTest {
 protected:
  void ask(bool is_overdue, std::size_t selector_bytes = sizeof(Id)) {
    now_ns_ = realtime_ns() - kRealtime;
    agent::Resolve body;
    body.mutable_record()->set_selectors(std::string(selector_bytes, 'x'));
    body.mutable_record()->set_lease(true);
    body.mutable_record()->set_overdue(is_overdue);
    const Endpoint from = *parse_endpoint("10.0.0.2:7601");
    link::SlotHeader header{};
    header.remote = from.address;
    header.remote_udp_port = from.port;
    inband_.receive(header,
                    message("a/b/c/1", body.SerializeAsString(), {.type = MessageType::kResolve}));
  }
  agent::ResolveReply reply(std::size_t index) {
    InBand::Outcome outcome;
    outcome.reply = wired_.sent.at(index);
    return parse<agent::ResolveReply>(outcome, MessageType::kResolveReply);
  }

  SlowRouter other_;
};

TEST_F(PendingLookupsTest, OnlyAnOverdueQueryGetsAReplyBeforeItsAnswer) {
  wired_.messages.set_finder(&other_);
  ask(false);
  EXPECT_TRUE(wired_.sent.empty());
  ask(true);
  ASSERT_EQ(wired_.sent.size(), 1U);
  EXPECT_TRUE(reply(0).selected().pending());
  other_.answer({});
  EXPECT_FALSE(reply(1).selected().pending());
  EXPECT_EQ(reply(1).status(), agent::OK);
}

TEST_F(PendingLookupsTest, ALocalAnswerOrARefusalIsTheOnlyReply) {
  ask(true);
  wired_.messages.set_finder(&other_);
  ask(true, 1);
  ASSERT_EQ(wired_.sent.size(), 2U);
  EXPECT_EQ(reply(0).status(), agent::OK);
  EXPECT_FALSE(reply(0).selected().pending());
  EXPECT_EQ(reply(1).status(), agent::BAD_REQUEST);
}

}  // namespace
}  // namespace sluice::controlplane::pending_lookups_test
