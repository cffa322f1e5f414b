// A replica that an operator has drained leaves queued requests to the other replicas.
#include <gmock/gmock.h>

#include <string>
#include <vector>

#include "sluice/base/protobuf.hpp"
#include "tests/unit/include/sdk/sealed_net.hpp"
#include "tests/unit/include/sdk/service_fixture.hpp"

namespace sluice::agentlib::rotation_test {
namespace {

class RotationTest : public ServiceFixture {
 protected:
  void add_replicas(int count, std::uint64_t takes_ns) {
    for (int i = 0; i < count; ++i)
      engine(member(takes_ns, 1)).set_drained_at_router(false, 0);
  }
  void queue(std::uint64_t count, bool has_keys = false) {
    for (std::uint64_t i = 0; i < count; ++i) {
      ask({.to = capability_, .flags = SLUICE_ANSWER_WANTED, .conversation = has_keys ? i + 1 : 0});
      work_for(10 * kNsPerMs);
    }
  }
  // Drains the first replica, and returns how many requests it has begun by then.
  std::size_t drain(bool keeps_sessions = false) {
    if (!keeps_sessions) world_.withdraw(members_[0].agent, capability_.id);
    is_drained_ = true;
    return members_[0].begun;
  }
  // Also answers the replicas' questions, as their Drivers would.
  void work_for(std::uint64_t for_ns) {
    for (const std::uint64_t until_ns = world_.now_ns + for_ns; world_.now_ns < until_ns;) {
      run(kNsPerMs);
      for (Member& one : members_) {
        if (!engine(one).needs_drain_check()) continue;
        ++questions_;
        engine(one).set_drained_at_router(is_drained_ && &one == &members_[0], Rotation::kFreshNs);
        world_.flush(one.agent);
      }
    }
  }

  bool is_drained_ = false;
  int questions_ = 0;
};

TEST_F(RotationTest, OtherReplicasTakeTheQueuedRequests) {
  add_replicas(3, 2 * kNsPerSecond);
  queue(15);
  work_for(kNsPerSecond);
  const std::size_t begun = drain();
  work_for(13500 * kNsPerMs);
  EXPECT_EQ(members_[0].begun, begun);
  EXPECT_EQ(succeeded_, 15U);
}

TEST_F(RotationTest, ATargetedOfferGetsNoFreeSlotOfADrainedReplica) {
  world_[asker_].router().runs_until_ns = kNever;
  add_replicas(1, 700 * kNsPerMs);
  add_replicas(1, 3 * kNsPerSecond);
  queue(2);
  // The drained replica stays a known member, but keeps no ticket for the last request.
  ask(capability_, SLUICE_ANSWER_WANTED, 1, 100 * kNsPerMs);
  work_for(150 * kNsPerMs);
  const std::size_t begun = drain();
  queue(1);
  work_for(6 * kNsPerSecond);
  EXPECT_EQ(members_[0].begun, begun);
  EXPECT_EQ(succeeded_, 3U);
}

TEST_F(RotationTest, TheLastReplicaStillTakesThem) {
  add_replicas(1, 400 * kNsPerMs);
  queue(4);
  drain();
  work_for(2 * kNsPerSecond);
  EXPECT_EQ(succeeded_, 4U);
  EXPECT_GT(questions_, 0);
}

TEST_F(RotationTest, ItTakesThemWhenTheOtherReplicasHaveGone) {
  add_replicas(1, kNsPerSecond);
  add_replicas(1, 10 * kNsPerSecond);
  queue(3);
  work_for(100 * kNsPerMs);
  drain();
  world_.withdraw(members_[1].agent, capability_.id);
  work_for(2 * kNsPerSecond);
  EXPECT_EQ(members_[0].begun, 2U);
  EXPECT_EQ(succeeded_, 2U);
}

TEST_F(RotationTest, ItKeepsItsStickySessionsWithoutADelay) {
  world_.by_key = true;
  add_replicas(2, 2 * kNsPerSecond);
  queue(8, true);
  drain(true);
  work_for(8050 * kNsPerMs);
  EXPECT_EQ(members_[0].begun, 4U);
  EXPECT_EQ(succeeded_, 8U);
}

TEST_F(RotationTest, ALongQueueNeedsNoQuestions) {
  add_replicas(3, 200 * kNsPerMs);
  queue(150);
  work_for(3 * kNsPerSecond);
  EXPECT_EQ(questions_, 0);
}

// Returns whether each invitation of a replica says that it is drained. The replica has a ticket,
// and gets no further offers. `on_answer` then sees only the replies to lookups.
std::vector<bool> invitations(sealed::Net& net) {
  net.vouching.seal = Seal::kOff;
  net.on_answer = [edit = net.on_answer](std::string& datagram) {
    if (load<Envelope>(datagram.data()).type == std::to_underlying(MessageType::kResolveReply))
      edit(datagram);
  };
  auto& replica = net.start("acme/test/replica/1", {"work"}, std::nullopt);
  auto& caller = net.start("acme/test/caller/1", {}, std::nullopt);
  replica.is_paused = true;
  net.submit(caller, "acme/test/replica/1", "first", 0);
  net.run(300);
  const auto& queued = net.submit(caller, "@work", "queued");
  net.run(100);
  std::vector<bool> marks;
  net.on_path = [&](std::string& datagram) {
    const auto envelope = load<Envelope>(datagram.data());
    const auto frame = load<Frame>(datagram.data() + envelope.header_bytes());
    const AcceptView accept{FrameView(frame)};
    if (frame.kind() == FrameKind::kAccept && accept.is_invitation())
      marks.push_back(accept.is_drained());
    return (envelope.flags & message_flag::kCapability) == 0;
  };
  net.run(300);
  replica.is_paused = false;
  net.run(60);
  EXPECT_TRUE(queued.has_ended && queued.failure.reason == SLUICE_OK) << queued.failure.text;
  return marks;
}

TEST(DrainCheck, TheDriverAsksTheRouterAboutItself) {
  for (const bool is_drained : {false, true}) {
    sealed::Net net;
    net.on_answer = [&](std::string& datagram) {
      auto envelope = load<Envelope>(datagram.data());
      const std::string member =
          ProtobufWriter().bytes(5, "work").bytes(5, is_drained ? "status:draining" : "gpu").take();
      const std::string payload = ProtobufWriter().bytes(3, member).take();
      envelope.payload_length.set(static_cast<std::uint16_t>(payload.size()));
      datagram = std::string(reinterpret_cast<const char*>(&envelope), sizeof envelope) + payload;
    };
    EXPECT_THAT(invitations(net), testing::ElementsAre(is_drained));
  }
}

TEST(DrainCheck, ASilentControlPlaneDelaysAnInvitationOnlyBriefly) {
  sealed::Net net;
  net.on_answer = [](std::string& datagram) { datagram.clear(); };
  EXPECT_THAT(invitations(net), testing::ElementsAre(false));
}

}  // namespace
}  // namespace sluice::agentlib::rotation_test
