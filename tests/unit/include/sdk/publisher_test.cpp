// A publisher whose router gets no answer from the subscriber's router, in virtual time.
#include "sdk/core/pubsub/publisher.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "sluice/base/protobuf.hpp"
#include "tests/unit/include/sdk/world.hpp"

namespace sluice::agentlib::publisher_test {
namespace {

using testing::ElementsAre;

// Agent 0 publishes, and agent 1 subscribes to all values.
class PublisherTest : public testing::Test {
 protected:
  enum class Far : std::uint8_t { kAnswers, kStalls, kIsDown };

  static Identity identity() {
    Identity identity;
    EXPECT_TRUE(set_identity(identity, "routers", "10.0.0.1"));
    return identity;
  }
  void enqueue(const std::string& selector) {
    publisher_.enqueue({selector}, Payload::copy(std::as_bytes(std::span(selector))), {},
                       world_.now_ns);
  }
  void answer(std::uint32_t sequence) {
    const SubscriberMatch match{subscriber_, Big64(UINT64_MAX), Big64(0),
                                Big32(short_hash(subscribers_router_)), 1};
    const SmallFilter fields = far_ == Far::kAnswers ? SmallFilter::full() : SmallFilter();
    ResolveReply reply;
    reply.lease_ms = 1000;
    reply.fields = fields.bytes();
    reply.stalled = far_ == Far::kStalls;
    if (far_ == Far::kAnswers) {
      reply.matches = {reinterpret_cast<const char*>(&match), sizeof match};
    } else {
      reply.selected.silent_routers = {"far"};
    }
    session_.selectors().take(reply, sequence, world_.now_ns);
  }
  void run(Far far, std::uint64_t ms) {
    far_ = far;
    for (const std::uint64_t end_ns = world_.now_ns + (ms * kNsPerMs); world_.now_ns < end_ns;) {
      publisher_.advance(world_.now_ns);
      while (const auto request = session_.selectors().next(1000, lookups_, world_.now_ns))
        answer(request->sequence);
      world_.flush(0);
      world_.step(world_.now_ns + kNsPerMs);
      while (const auto event = world_[1].take_event())
        received_.emplace_back(static_cast<const char*>(event->message->data));
    }
  }
  std::uint64_t published_partly() { return world_[0].tally()[Counter::kPublishedPartly]; }

  World world_{1, Weather{}};
  Session session_{identity(), 1472};
  Publisher publisher_{world_[world_.add()], session_};
  Id subscriber_ = world_.id(world_.add());
  std::string subscribers_router_ = "far";
  Far far_ = Far::kAnswers;
  std::uint32_t lookups_ = 0;
  std::vector<std::string> received_;
};

TEST_F(PublisherTest, NewValuesOutwaitEachStallInOrder) {
  enqueue("t=1");
  run(Far::kStalls, 3000);
  run(Far::kAnswers, 500);
  enqueue("t=2");
  enqueue("t=1");
  run(Far::kStalls, 3000);
  run(Far::kAnswers, 500);
  EXPECT_THAT(received_, ElementsAre("t=1", "t=2", "t=1"));
  EXPECT_LT(lookups_, 80U);
}

TEST_F(PublisherTest, ABacklogOutwaitsSeveralStalls) {
  for (int n = 0; n < 100; ++n)
    enqueue("t=" + std::to_string(n));
  run(Far::kStalls, 3000);
  far_ = Far::kAnswers;
  world_.now_ns += 200 * kNsPerMs;
  publisher_.advance(world_.now_ns);
  if (const auto request = session_.selectors().next(1000, lookups_, world_.now_ns))
    answer(request->sequence);
  run(Far::kStalls, 3000);
  run(Far::kAnswers, 1000);
  EXPECT_EQ(received_.size(), 100U);
}

TEST_F(PublisherTest, KnownValuesDoNotWait) {
  enqueue("t=1");
  run(Far::kAnswers, 2000);
  enqueue("t=1");
  run(Far::kStalls, 100);
  EXPECT_THAT(received_, ElementsAre("t=1", "t=1"));
}

TEST_F(PublisherTest, WaitsForASubscriberThatMayHaveMovedToTheStalledRouter) {
  subscribers_router_ = "near";
  enqueue("t=1");
  run(Far::kAnswers, 2000);
  enqueue("t=1");
  run(Far::kStalls, 3000);
  run(Far::kAnswers, 500);
  EXPECT_THAT(received_, ElementsAre("t=1", "t=1"));
}

TEST_F(PublisherTest, ALongOutageIsReportedWithoutWaiting) {
  enqueue("t=1");
  run(Far::kIsDown, 10);
  EXPECT_EQ(published_partly(), 1U);
}

TEST_F(PublisherTest, TheWaitIsLimitedAndEndsBeforeADeadline) {
  enqueue("t=1");
  run(Far::kStalls, 5200);
  EXPECT_EQ(published_partly(), 1U);
  RecordOptions options;
  options.deadline_ns = world_.now_ns + kNsPerSecond;
  const auto publication = publisher_.publish({"t=2"}, std::move(options), world_.now_ns);
  run(Far::kStalls, 200);
  EXPECT_THAT(publication->silent_routers, ElementsAre("far"));
}

// The lease of a value has expired, and its lookup gets no answer.
class OverdueLookupTest : public PublisherTest {
 protected:
  OverdueLookupTest() {
    enqueue("t=1");
    run(Far::kAnswers, 2000);
    publication_ = publisher_.publish({"t=1"}, RecordOptions(), world_.now_ns);
  }
  void withhold_answers(bool is_router_running, std::uint64_t ms) {
    const std::string reply =
        ProtobufWriter().bytes(20, ProtobufWriter().number(10, 1).take()).take();
    const std::string overdue = ProtobufWriter().number(5, 1).take();
    const ResolveReply pending = read_resolve_reply(reply).value();
    for (const std::uint64_t end_ns = world_.now_ns + (ms * kNsPerMs); world_.now_ns < end_ns;
         world_.step(world_.now_ns + kNsPerMs)) {
      publisher_.advance(world_.now_ns);
      while (const auto request = session_.selectors().next(1000, lookups_, world_.now_ns))
        if (is_router_running && request->fields.ends_with(overdue))
          session_.selectors().take(pending, request->sequence, world_.now_ns);
    }
  }

  std::shared_ptr<Publication> publication_;
};

TEST_F(OverdueLookupTest, ARouterThatWaitsForAnotherIsNotSilent) {
  withhold_answers(true, 1500);
  run(Far::kIsDown, 300);
  EXPECT_THAT(publication_->silent_routers, ElementsAre("far"));
  EXPECT_EQ(publication_->outcomes.at(subscriber_).reason, SLUICE_OK);
}

TEST_F(OverdueLookupTest, ARouterThatStopsWhileItWaitsIsSilentASecondLater) {
  withhold_answers(true, 500);
  withhold_answers(false, 800);
  EXPECT_THAT(publication_->silent_routers, ElementsAre());
  withhold_answers(false, 200);
  EXPECT_THAT(publication_->silent_routers, ElementsAre("10.0.0.1:7600"));
}

// Many records are queued after the router's permission to batch them has expired.
class ExpiredTermsTest : public PublisherTest {
 protected:
  static constexpr std::size_t kRecords = 900;

  void permit_batches(std::uint64_t until_ns) { world_[0].router().shares_until_ns = until_ns; }
  void queue_after_expiry() {
    enqueue("t=1");
    run(Far::kAnswers, 150);
    received_.clear();
    for (std::size_t n = 0; n < kRecords; ++n)
      enqueue("t=1");
  }
};

TEST_F(ExpiredTermsTest, ABacklogWaitsForTheRenewalAndAsksForIt) {
  permit_batches(world_.now_ns + (100 * kNsPerMs));
  queue_after_expiry();
  run(Far::kAnswers, 150);
  EXPECT_EQ(received_.size(), TermsWait::kMaxSingles);
  world_[0].needs_terms();
  run(Far::kAnswers, 1);
  EXPECT_TRUE(world_[0].needs_terms());
  permit_batches(kNever);
  run(Far::kAnswers, 40);
  EXPECT_EQ(received_.size(), kRecords);
}

TEST_F(ExpiredTermsTest, AnotherSubscriberDoesNotWaitForABacklog) {
  permit_batches(world_.now_ns + (100 * kNsPerMs));
  queue_after_expiry();
  run(Far::kAnswers, 80);
  ASSERT_EQ(received_.size(), TermsWait::kMaxSingles);
  subscriber_ = world_.id(world_.add());
  RecordOptions options;
  options.deadline_ns = world_.now_ns + (20 * kNsPerMs);
  const auto publication = publisher_.publish({"t=2"}, std::move(options), world_.now_ns);
  run(Far::kAnswers, 20);
  ASSERT_TRUE(publication->is_done());
  EXPECT_EQ(publication->outcomes.at(subscriber_).reason, SLUICE_OK);
  EXPECT_EQ(received_.size(), TermsWait::kMaxSingles) << "The backlog must still wait.";
}

TEST_F(ExpiredTermsTest, AwaitedRecordsDoNotWaitForEachOther) {
  permit_batches(world_.now_ns + (100 * kNsPerMs));
  enqueue("t=1");
  run(Far::kAnswers, 150);
  received_.clear();
  for (std::size_t n = 0; n < kRecords; ++n) {
    RecordOptions options;
    options.payload = Payload::copy(std::as_bytes(std::span("x")));
    publisher_.publish({"t=1"}, std::move(options), world_.now_ns);
  }
  run(Far::kAnswers, 150);
  EXPECT_EQ(received_.size(), kRecords);
}

TEST_F(ExpiredTermsTest, EachRecordOfABatchCountsAsACall) {
  world_[0].call_counts().set_enabled(true);
  permit_batches(kNever);
  queue_after_expiry();
  world_[0].call_counts().take();
  const std::uint64_t datagrams = world_.datagrams();
  run(Far::kAnswers, 150);
  ASSERT_LT(world_.datagrams() - datagrams, kRecords / 2) << "The records were not batched.";
  const auto rows = world_[0].call_counts().take();
  ASSERT_EQ(rows.size(), 1U);
  EXPECT_EQ(rows[0].calls, kRecords);
  EXPECT_EQ(rows[0].waited.total(), kRecords);
  EXPECT_EQ(rows[0].taken.total(), kRecords);
}

TEST_F(ExpiredTermsTest, TheWaitEndsWithoutAnAnswer) {
  permit_batches(world_.now_ns + (100 * kNsPerMs));
  queue_after_expiry();
  run(Far::kAnswers, 400);
  EXPECT_EQ(received_.size(), kRecords);
}

TEST_F(ExpiredTermsTest, ARefusalEndsTheWait) {
  permit_batches(world_.now_ns + (100 * kNsPerMs));
  queue_after_expiry();
  run(Far::kAnswers, 80);
  permit_batches(0);
  run(Far::kAnswers, 70);
  EXPECT_EQ(received_.size(), kRecords);
}

TEST_F(ExpiredTermsTest, NothingWaitsForARouterWhosePermissionsArriveTooLate) {
  permit_batches(1);
  queue_after_expiry();
  run(Far::kAnswers, 150);
  EXPECT_EQ(received_.size(), kRecords);
}

}  // namespace
}  // namespace sluice::agentlib::publisher_test
