// What an agent asks its routers, and what it makes of the answers, without network and clock.
#include "sdk/core/session/session.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "sluice/base/protobuf.hpp"

namespace sluice::agentlib {
namespace {

class SessionTest : public ::testing::Test {
 protected:
  static Identity identity() {
    Identity identity;
    (void)set_identity(identity, "name", "acme/test/agent/1");
    (void)set_identity(identity, "tenant", "1");
    (void)set_identity(identity, "routers", "10.0.0.1,10.0.0.2");
    EXPECT_TRUE(check_identity(identity));
    return identity;
  }
  // Goes on by `ns`, and returns the requests that are due.
  std::vector<std::pair<std::size_t, Envelope>> after(std::uint64_t ns) {
    now_ns_ += ns;
    std::vector<std::pair<std::size_t, Envelope>> sent;
    while (const auto request = session_.next({now_ns_, now_ns_}))
      sent.emplace_back(request->router, load<Envelope>(request->bytes.data()));
    return sent;
  }
  std::size_t questions_after(std::uint64_t ns) {
    std::size_t questions = 0;
    for (const auto& [router, envelope] : after(ns)) {
      if (envelope.type != std::to_underlying(MessageType::kResolve)) continue;
      question_ = envelope;
      ++questions;
    }
    return questions;
  }
  void answer(std::size_t router, Envelope request, MessageType type, const std::string& payload) {
    request.type = std::to_underlying(type);
    session_.input(router, request, payload, now_ns_);
  }
  void register_at_both() {
    for (int i = 0; i < 2; ++i) {
      for (const auto& [router, envelope] : after(0)) {
        answer(router, envelope, MessageType::kRegisterReply,
               ProtobufWriter().number(4, 1000).number(8, router).take());
      }
    }
  }
  std::string address() const {
    return ProtobufWriter().bytes(4, std::string(16, 'a')).number(5, kLeaseS).take();
  }

  static constexpr std::uint64_t kLeaseS = 30;
  Session session_{identity(), 1472};
  std::uint64_t now_ns_ = kNsPerSecond;
  Envelope question_{};
};

TEST_F(SessionTest, AnAnswerMayBeSlowerThanTheQuestionIsRepeated) {
  register_at_both();
  EXPECT_FALSE(session_.address_of("a & b", now_ns_));
  EXPECT_EQ(questions_after(0), 1u);
  const Envelope first = question_;
  for (int i = 0; i < 4; ++i)
    EXPECT_EQ(questions_after(200 * kNsPerMs), 1u);
  EXPECT_GT(question_.timestamp_ns.get(), first.timestamp_ns.get());
  answer(0, first, MessageType::kResolveReply, address());
  const auto id = session_.address_of("a & b", now_ns_);
  ASSERT_TRUE(id && *id);
  EXPECT_EQ((*id)->bytes[0], 'a');
}

TEST_F(SessionTest, AnExpressionIsAskedForAgainIfTheRouterIsNotReady) {
  register_at_both();
  (void)session_.address_of("a & b", now_ns_);
  EXPECT_EQ(questions_after(0), 1u);
  const auto not_ready = std::to_underlying(agent::Refusal::kNotReady);
  answer(0, question_, MessageType::kResolveReply, ProtobufWriter().number(1, not_ready).take());
  EXPECT_FALSE(session_.address_of("a & b", now_ns_)) << "calls wait, and do not fail";
  EXPECT_EQ(questions_after(100 * kNsPerMs), 1u);
  answer(0, question_, MessageType::kResolveReply, address());
  const auto id = session_.address_of("a & b", now_ns_);
  EXPECT_TRUE(id && *id);
}

TEST_F(SessionTest, AnExpressionIsRenewedWhileItIsUsed) {
  register_at_both();
  (void)session_.address_of("a & b", now_ns_);
  const auto renewals = [&] {
    std::size_t count = 0;
    for (std::uint64_t s = 0; s < 4 * kLeaseS; ++s) {
      if (questions_after(kNsPerSecond) == 0) continue;
      answer(0, question_, MessageType::kResolveReply, address());
      ++count;
    }
    return count;
  };
  EXPECT_EQ(renewals(), 3u);  // then it is forgotten
  EXPECT_FALSE(session_.address_of("a & b", now_ns_));
}

TEST_F(SessionTest, AnAddressThatARouterHasForgottenIsAskedForAgain) {
  register_at_both();
  (void)session_.address_of("a & b", now_ns_);
  EXPECT_EQ(questions_after(0), 1u);
  answer(0, question_, MessageType::kResolveReply, address());
  EXPECT_EQ(questions_after(2 * kNsPerSecond), 0u);
  session_.lost_address(load<Id>(std::string(16, 'a').data()), now_ns_);
  EXPECT_EQ(questions_after(0), 1u);
  answer(0, question_, MessageType::kResolveReply, address());
  session_.renew_addresses(now_ns_);  // at another router
  EXPECT_EQ(questions_after(0), 1u);
}

TEST_F(SessionTest, CapabilitiesThatFitStayInTheRegistration) {
  for (int i = 0; i < 6; ++i)
    ASSERT_TRUE(session_.serve(std::to_string(i) + std::string(200, 'x'), now_ns_));
  std::size_t largest = 0;
  while (const auto request = session_.next({now_ns_, now_ns_}))
    largest = std::max(largest, request->bytes.size());
  EXPECT_GT(largest, 1200u);
  EXPECT_LE(largest, 1472u);
}

TEST_F(SessionTest, AChangeIsToldThoughTheAnswerToAnEarlierOneComesMeanwhile) {
  register_at_both();
  (void)session_.serve("a", now_ns_);
  const auto first = after(0);
  ASSERT_FALSE(first.empty());
  const auto wanted = session_.serve("b", now_ns_);
  answer(0, first[0].second, MessageType::kRegisterReply, ProtobufWriter().number(4, 1000).take());
  const auto second = after(0);
  ASSERT_FALSE(second.empty());
  answer(0, second[0].second, MessageType::kRegisterReply, ProtobufWriter().number(4, 1000).take());
  EXPECT_EQ(session_.confirmed(), *wanted);
}

TEST_F(SessionTest, ALateRefusalDoesNotCountForWhatHasChangedSince) {
  register_at_both();
  const std::string refusal = ProtobufWriter().number(1, 1).take();
  (void)session_.serve("a", now_ns_);
  const auto first = after(0);
  ASSERT_FALSE(first.empty());
  (void)session_.serve("b", now_ns_);
  answer(0, first[0].second, MessageType::kRegisterReply, refusal);
  EXPECT_FALSE(session_.error());
  const auto second = after(0);
  ASSERT_FALSE(second.empty());
  answer(0, first[0].second, MessageType::kRegisterReply, refusal);
  EXPECT_FALSE(session_.error());
  answer(0, second[0].second, MessageType::kRegisterReply, refusal);
  EXPECT_TRUE(session_.error());
}

TEST_F(SessionTest, LeavesEveryRouterThatWasAsked) {
  register_at_both();
  std::vector<std::size_t> routers;
  for (const auto& request : session_.unregister({now_ns_, now_ns_})) {
    EXPECT_EQ(load<Envelope>(request.bytes.data()).type,
              std::to_underlying(MessageType::kUnregister));
    routers.push_back(request.router);
  }
  EXPECT_THAT(routers, testing::ElementsAre(0, 1));
}

}  // namespace
}  // namespace sluice::agentlib
