// When a receiver proves that it accepts joined packets, and with which packet, in virtual time.
#include "sdk/core/driver/join_proof.hpp"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <optional>

namespace sluice::agentlib {
namespace {

constexpr std::uint32_t kEthernetTerms = 1500 | terms::kNoRate;

std::optional<JoinProof::Packet> proof_for(std::uint32_t given, std::uint32_t datagram_bytes) {
  JoinProof proof;
  proof.handle_burst(0);
  return proof.handle_terms(given, datagram_bytes, 0);
}

TEST(JoinProof, NeedsABurst) {
  EXPECT_FALSE(JoinProof().handle_terms(kEthernetTerms, 1472, 0));
}

TEST(JoinProof, RepeatsALostQueryAfterASecond) {
  JoinProof proof;
  EXPECT_TRUE(proof.handle_burst(0));
  EXPECT_FALSE(proof.handle_burst(kNsPerSecond - 1));
  EXPECT_TRUE(proof.handle_burst(kNsPerSecond));
}

TEST(JoinProof, IsNotSentUnderARateLimitOrToARouterWithoutTerms) {
  EXPECT_FALSE(proof_for(1500 | terms::kNoRules, 1472));
  EXPECT_FALSE(proof_for(0, 1472));
}

TEST(JoinProof, ExceedsTheThresholdInOnePacketAndFitsBothMtus) {
  for (std::uint32_t mtu = 205; mtu <= 9000; ++mtu) {
    for (const auto& packet :
         {proof_for(mtu | terms::kNoRate, 1472), proof_for(9000 | terms::kNoRate, mtu - 48)}) {
      ASSERT_TRUE(packet) << mtu;
      ASSERT_LE(packet->datagram_bytes + 48, mtu);
      ASSERT_LE(packet->datagrams, 64U) << mtu;
      ASSERT_GT(packet->datagrams * packet->datagram_bytes, 10'000U) << mtu;
    }
  }
  EXPECT_FALSE(proof_for(204 | terms::kNoRate, 1472));
  EXPECT_FALSE(proof_for(kEthernetTerms, 156));
}

// An agent and a router that answers at once. Time advances in steps of a millisecond.
class JoinProofOnAPath : public ::testing::Test {
 protected:
  // The agent receives one burst in each step, unless `burst_bytes` is 0.
  void run(std::uint64_t duration_ns, std::size_t burst_bytes) {
    for (const std::uint64_t end_ns = now_ns_ + duration_ns; now_ns_ < end_ns;) {
      now_ns_ += kNsPerMs;
      if (burst_bytes != 0) receive_burst(burst_bytes);
      while (proof_.next_ns() <= now_ns_)
        send(proof_.advance(now_ns_));
    }
  }
  void receive_burst(std::size_t bytes) {
    if (is_joining_) {
      if (bytes > longest_bytes_) return void(++lost_bursts_);
      return proof_.handle_joined(1, bytes, now_ns_);
    }
    ++unjoined_bursts_;
    if (!proof_.handle_burst(now_ns_) || is_down_) return;
    const auto packet = proof_.handle_terms(kEthernetTerms, 1472, now_ns_).value();
    ++proofs_;
    is_joining_ = can_join_;
    if (is_joining_ && std::size_t{packet.datagrams} * packet.datagram_bytes > longest_bytes_)
      return;
    for (std::uint32_t i = 0; i < packet.datagrams; ++i)
      proof_.handle_reply(now_ns_, packet.datagram_bytes - 64, now_ns_);
  }
  void send(JoinProof::Step step) {
    if (is_down_) return;
    const bool withdraws = step == JoinProof::Step::kWithdraw;
    if (withdraws) is_joining_ = false;
    proof_.handle_reply(now_ns_, withdraws ? JoinProof::kWithdrawalPaddingBytes : 0, now_ns_);
  }

  static constexpr std::size_t kLongBytes = 30'000;
  static constexpr std::uint64_t kHourNs = 3600 * kNsPerSecond;

  JoinProof proof_;
  std::uint64_t now_ns_ = 0;
  std::size_t longest_bytes_ = SIZE_MAX;
  bool can_join_ = true;
  bool is_down_ = false;
  bool is_joining_ = false;
  int proofs_ = 0;
  int lost_bursts_ = 0;
  int unjoined_bursts_ = 0;
};

TEST_F(JoinProofOnAPath, OneProofLastsWhileLongPacketsArrive) {
  run(120 * kNsPerSecond, kLongBytes);
  EXPECT_EQ(proofs_, 1);
  EXPECT_EQ(unjoined_bursts_, 1);
}

TEST_F(JoinProofOnAPath, AnIdleAgentWithdrawsAndThenProvesWithoutAPause) {
  run(kNsPerSecond, kLongBytes);
  run(kNsPerSecond, 0);
  EXPECT_FALSE(is_joining_);
  EXPECT_EQ(proof_.next_ns(), kNever);
  run(kNsPerMs, kLongBytes);
  EXPECT_TRUE(is_joining_);
}

TEST_F(JoinProofOnAPath, ManyShortPacketsStayJoined) {
  run(10 * kNsPerSecond, 4000);
  EXPECT_LE(unjoined_bursts_, 10);
}

TEST_F(JoinProofOnAPath, LostRepliesEndTheProofWithinAMillisecondAndItBacksOff) {
  longest_bytes_ = 1500;
  run(2 * kNsPerMs, kLongBytes);
  EXPECT_FALSE(is_joining_);
  run(kHourNs, kLongBytes);
  EXPECT_EQ(proofs_, 13);
  EXPECT_EQ(lost_bursts_, proofs_);
}

TEST_F(JoinProofOnAPath, BacksOffWhereTheRouterDoesNotJoin) {
  can_join_ = false;
  run(kHourNs, kLongBytes);
  EXPECT_EQ(proofs_, 13);
}

TEST_F(JoinProofOnAPath, EndsASecondAfterThePathBeginsToDropEvenIfShortPacketsPass) {
  run(kNsPerSecond, kLongBytes);
  longest_bytes_ = 1500;
  run(kNsPerSecond + (2 * kNsPerMs), 1000);
  EXPECT_FALSE(is_joining_);
}

TEST_F(JoinProofOnAPath, ALostWithdrawalIsRepeated) {
  run(kNsPerSecond, kLongBytes);
  is_down_ = true;
  run(10 * kNsPerSecond, 0);
  is_down_ = false;
  run(10 * kNsPerSecond, 0);
  EXPECT_FALSE(is_joining_);
}

TEST_F(JoinProofOnAPath, ANewRouterGetsAProofWithoutThePauseOfTheOldOne) {
  can_join_ = false;
  run(100 * kNsPerSecond, kLongBytes);
  can_join_ = true;
  proof_.restart();
  run(2 * kNsPerMs, kLongBytes);
  EXPECT_TRUE(is_joining_);
}

TEST(JoinProof, LateRepliesAreNotLost) {
  JoinProof proof;
  proof.handle_burst(0);
  const auto packet = proof.handle_terms(kEthernetTerms, 1472, 0).value();
  while (proof.next_ns() < 200 * kNsPerMs)
    ASSERT_EQ(proof.advance(proof.next_ns()), JoinProof::Step::kQuery);
  for (std::uint32_t i = 0; i < packet.datagrams; ++i)
    proof.handle_reply(0, packet.datagram_bytes - 64, 200 * kNsPerMs);
  proof.handle_reply(kNsPerMs, 0, 200 * kNsPerMs);
  EXPECT_EQ(proof.advance(kNsPerSecond), JoinProof::Step::kNothing);
}

TEST(JoinProof, IsWithdrawnIfNothingIsAnswered) {
  JoinProof proof;
  proof.handle_burst(0);
  proof.handle_terms(kEthernetTerms, 1472, 0);
  while (proof.advance(proof.next_ns()) != JoinProof::Step::kWithdraw)
    ASSERT_LT(proof.next_ns(), kNsPerSecond);
}

}  // namespace
}  // namespace sluice::agentlib
