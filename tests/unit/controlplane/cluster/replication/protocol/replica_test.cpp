#include "controlplane/cluster/replication/protocol/replica.hpp"

#include "tests/unit/controlplane/cluster/replication/protocol/replica_fixture.hpp"

namespace sluice::replication {
namespace {

TEST_F(ReplicaTest, AJoinGetsAllAndThenChanges) {
  a->add(0, 10'000);
  connect();
  settle();
  expect_same();
  EXPECT_EQ(b->table.size(), 10'000u);
  a->add(10'000, 10'010);
  a->remove(0, 5);
  settle();
  expect_same();
  EXPECT_EQ(kinds, std::vector{Frame::kChanges});
}

TEST_F(ReplicaTest, AShortAbsenceCostsOnlyTheChanges) {
  a->add(0, 1'000);
  connect();
  settle();
  disconnect();
  a->add(1'000, 1'010);
  settle();
  connect();
  settle();
  expect_same();
  EXPECT_EQ(count(Frame::kChanges), 1u);
  EXPECT_EQ(count(Frame::kCompare), 0u);
}

TEST_F(ReplicaTest, ALongAbsenceCostsTheBucketsThatDiffer) {
  a = std::make_unique<Router>(1, 100, 2'000);
  a->add(0, 20'000);
  connect();
  settle();
  disconnect();
  a->remove(0, 10);
  for (std::uint64_t i = 0; i < 100; ++i) {
    a->add(20'000 + i, 20'001 + i);
    settle();
  }
  connect();
  const auto before = a->replica->counters().bytes_out;
  settle();
  expect_same();
  EXPECT_EQ(count(Frame::kCompare), 1u);
  EXPECT_LT(a->replica->counters().bytes_out - before, 20'000u * 22 / 2);
}

TEST_F(ReplicaTest, ARestartWithTheSameAgentsSendsNoClaim) {
  a->add(0, 5'000);
  connect();
  settle();
  disconnect();
  a = std::make_unique<Router>(1, 101);
  a->add(0, 5'000);
  a->cut();
  connect();
  settle();
  expect_same();
  EXPECT_EQ(count(Frame::kPart), 0u);
  EXPECT_EQ(mirror_of_a().epoch(), 101u);
}

TEST_F(ReplicaTest, ARestartWithoutItsStoreKeepsOldClaimsForAWhile) {
  a->add(0, 100);
  connect();
  settle();
  disconnect();
  a = std::make_unique<Router>(1, 101);
  a->config.keep_claims_until_ns = now.monotonic_ns + 20 * kNsPerSecond;
  a->replica = std::make_unique<Replica>(a->config, a->log, a->table, *a);
  a->add(0, 10);
  connect();
  settle();
  EXPECT_EQ(b->table.size(), 100u);
  for (int i = 0; i < 5; ++i) {
    beat();
    settle();
  }
  EXPECT_EQ(b->table.size(), 10u);
  expect_same();
}

TEST_F(ReplicaTest, DriftIsFoundAndRepaired) {
  a->add(0, 20'000);
  connect();
  settle();
  // A batch arrives with one claim too few, one changed and one too many.
  a->add(20'000, 20'002);
  now.monotonic_ns += kNsPerSecond;
  a->replica->on_timer(now);
  Frame frame;
  ASSERT_TRUE(frame.ParseFromString(*a->replica->next(on_b, now)));
  Claims& set = *frame.mutable_changes()->mutable_set();
  set.Clear();
  append(set, {.id = id_of(20'000), .since_s = 3, .tenant = 9});
  append(set, {.id = id_of(99'999), .since_s = 3});
  ASSERT_EQ(refusal(frame), "");
  settle();
  EXPECT_TRUE(kinds.empty());
  beat();
  settle();
  EXPECT_EQ(count(Frame::kSums), 1u);
  expect_same();
  EXPECT_EQ(b->table.find(id_of(99'999)), kNoIndex);
  EXPECT_EQ(mirror_of_a().repaired(), 3u);
}

TEST_F(ReplicaTest, AFullTableIsNoDriftAndFillsUpLater) {
  b = std::make_unique<Router>(2, 200, 1u << 20, 60);
  a->add(0, 100);
  connect();
  settle();
  EXPECT_EQ(mirror_of_a().missing(), 40u);
  beat();
  settle();
  EXPECT_EQ(count(Frame::kSums), 0u);
  a->remove(0, 50);
  settle();
  beat();
  settle();
  expect_same();
  EXPECT_EQ(mirror_of_a().repaired(), 0u);
}

// Nothing could lead before them any more, but an agent that nobody else has is reached.
TEST_F(ReplicaTest, ClaimsFromTheFutureLeadOnlyAlone) {
  a->add(0, 1, 1'700'000'000 + 90'000);
  a->add(1, 2, 1'700'000'000 + 80'000);
  connect();
  settle();
  expect_same();
  const auto leader = [&](std::uint64_t agent) {
    return b->table.origin_of(b->table.find(id_of(agent)));
  };
  EXPECT_EQ(leader(0), on_a);
  const std::uint32_t third = b->table.add_origin(id_of(1'000));
  for (const std::uint64_t agent : {0, 1})
    b->table.set(third, {.id = id_of(agent), .since_s = 1'700'000'000, .tenant = 1});
  EXPECT_EQ(leader(0), third);
  EXPECT_EQ(leader(1), on_a);
}

TEST_F(ReplicaTest, AClockThatIsWrongIsNoticed) {
  connect();
  Frame hello;
  ASSERT_TRUE(hello.ParseFromString(*a->replica->next(on_b, now)));
  for (int i = 0; i < 2; ++i) {
    hello.mutable_hello()->set_now_ns(now.realtime_ns + 3 * kNsPerSecond);
    ASSERT_EQ(refusal(hello), "");
  }
  EXPECT_EQ(b->replica->peer(on_a).clock.ns(), 3 * kNsPerSecond);
}

// Messages carry the number of a tenant only.
TEST_F(ReplicaTest, AgentsOfAnotherTenantWithTheSameNumberAreNotUsed) {
  const auto tenant = [](const char* name, std::uint64_t key) {
    Tenant one;
    one.set_number(1);
    one.set_name(name);
    one.set_key_check(key);
    return one;
  };
  a->add(0, 100);
  a->replica->introduce({}, {tenant("acme", 7)});
  b->replica->introduce({}, {tenant("umbra", 8)});
  connect();
  settle();
  expect_same();
  EXPECT_EQ(b->table.find(id_of(0)), kNoIndex);
  EXPECT_EQ(mirror_of_a().unused(), 100u);
  a->remove(0, 10);
  settle();
  EXPECT_EQ(mirror_of_a().unused(), 90u);
  b->replica->introduce({}, {tenant("umbra", 7)});  // the tenant was renamed here
  EXPECT_NE(b->table.find(id_of(10)), kNoIndex);
  EXPECT_EQ(mirror_of_a().unused(), 0u);
  expect_same();
}

// A later release may send frames that this one does not know, and does not wait for an answer.
TEST_F(ReplicaTest, FramesOfALaterReleaseAreSkipped) {
  connect();
  settle();
  Frame find;
  find.mutable_find()->set_number(1);
  EXPECT_EQ(refusal(find), "");
  Frame unknown;
  unknown.GetReflection()->MutableUnknownFields(&unknown)->AddLengthDelimited(99)->assign("news");
  EXPECT_EQ(refusal(unknown), "");
}

TEST_F(ReplicaTest, HelloIsSentAgainWhenWaysChange) {
  connect();
  settle();
  Way way;
  way.set_address("\x0a\x01\x01\x01");
  way.set_port(7600);
  way.set_ports(16);
  a->replica->introduce({way}, {});
  settle();
  EXPECT_EQ(kinds, std::vector{Frame::kHello});
  ASSERT_EQ(b->replica->peer(on_a).ways.size(), 1u);
  EXPECT_EQ(b->replica->peer(on_a).ways[0].ports(), 16u);
}

// All routers share the dataplane's table of peer addresses.
TEST_F(ReplicaTest, OneRouterGetsALimitedNumberOfWays) {
  Way way;
  way.set_address("\x0a\x01\x01\x01");
  way.set_port(7600);
  way.set_ports(1);
  a->replica->introduce(std::vector(1000, way), {});
  connect();
  settle();
  EXPECT_EQ(b->replica->peer(on_a).ways.size(), 64u);
}

TEST_F(ReplicaTest, ManyTenantsFitIntoAFrame) {
  std::vector<Tenant> tenants(60'000);
  for (std::uint32_t i = 0; i < tenants.size(); ++i) {
    tenants[i].set_number(i + 1);
    tenants[i].set_name("customer-" + std::to_string(i));
    tenants[i].set_key_check(i + 7);
  }
  a->replica->introduce({}, tenants);
  tenants.back().set_key_check(1);
  b->replica->introduce({}, tenants);
  connect();
  settle();
  expect_same();
  ASSERT_EQ(b->replica->peer(on_a).tenant_differences().size(), 1u);
  EXPECT_EQ(b->replica->peer(on_a).tenant_differences()[0].number, 60'000u);
}

TEST_F(ReplicaTest, APeerThatReadsNoAnswersCostsLimitedMemory) {
  connect();
  settle();
  Frame answer;
  answer.mutable_found()->add_traces(std::string(kMostFrameBytes / 2, 'x'));
  int taken = 0;
  while (taken < 200 && a->replica->send(on_b, answer))
    ++taken;
  EXPECT_LT(taken, 200);
  const auto status = a->replica->receive(on_b, answer.SerializeAsString(), now);
  ASSERT_FALSE(status);
  EXPECT_NE(status.error().message().find("does not read"), std::string::npos);
  connect();
  settle();
  expect_same();
}

TEST_F(ReplicaTest, ForgettingGoesInSlices) {
  a->add(0, 100);
  connect();
  settle();
  EXPECT_FALSE(b->replica->forget(on_a, 1'000)) << "it is connected";
  disconnect();
  EXPECT_FALSE(b->replica->forget(on_a, 60));
  EXPECT_TRUE(b->replica->forget(on_a, 60));
  EXPECT_EQ(b->table.size(), 0u);
  connect();
  settle();
  expect_same();
}

// The sums must not cover what was forgotten, or the router would not send it again.
TEST_F(ReplicaTest, ARouterReturnsWhileItIsForgotten) {
  a->add(0, 100);
  connect();
  settle();
  disconnect();
  EXPECT_FALSE(b->replica->forget(on_a, 60));
  connect();
  settle();
  expect_same();
  EXPECT_EQ(mirror_of_a().repaired(), 0u);
}

TEST_F(ReplicaTest, StreamsThatAreTooShortForAllClaimsStillMakeProgress) {
  for (std::uint64_t agent = 0; agent < 5 * kMostClaims; ++agent)
    a->offer(agent, {"task/" + std::to_string(agent)});
  a->cut();
  bool is_whole = false;
  for (int stream = 0; stream < 12 && !is_whole; ++stream) {
    connect();
    kinds.clear();
    while (count(Frame::kPart) < 3 && (carry(*a, on_b, *b, on_a) || carry(*b, on_a, *a, on_b))) {
    }
    is_whole = mirror_of_a().is_whole();
    disconnect();
  }
  expect_same();
}

TEST_F(ReplicaTest, BatchesKeepTheirDistance) {
  connect();
  settle();
  a->add(0, 1);
  a->replica->on_timer(now);
  EXPECT_EQ(a->log.version(), 1u) << "after a pause at once";
  a->add(1, 2);
  a->replica->on_timer(now);
  EXPECT_EQ(a->log.version(), 1u);
  EXPECT_EQ(a->replica->next_timer_ns(), now.monotonic_ns + kNsPerMs);
}

TEST_F(ReplicaTest, BadFramesEndTheStreamWithAReason) {
  a->add(0, 100);
  const auto expect_refused = [&](const char* reason, auto&& make) {
    SCOPED_TRACE(reason);
    connect();
    settle();
    Frame frame;
    make(frame);
    EXPECT_NE(refusal(frame).find(reason), std::string::npos) << refusal(frame);
    EXPECT_FALSE(b->replica->peer(on_a).open);
    EXPECT_NE(b->replica->peer(on_a).error.find(reason), std::string::npos);
  };
  const auto version = [&] { return mirror_of_a().version(); };
  const auto set_one = [](Claims& claims) { append(claims, {.id = id_of(5)}); };
  expect_refused("cannot be parsed", [](Frame&) {});
  expect_refused("Changes message of version",
                 [&](Frame& f) { f.mutable_changes()->set_version(version()); });
  expect_refused("Changes message of version",
                 [&](Frame& f) { f.mutable_changes()->set_version(version() + 2); });
  expect_refused("gone has 15 bytes",
                 [](Frame& f) { f.mutable_changes()->set_gone(std::string(15, 'x')); });
  expect_refused("nil id", [](Frame& f) { f.mutable_changes()->set_gone(std::string(16, '\0')); });
  expect_refused("1 ids, 0 tenants", [&](Frame& f) {
    set_one(*f.mutable_changes()->mutable_set());
    f.mutable_changes()->mutable_set()->clear_tenant();
  });
  expect_refused("tenant 65536", [&](Frame& f) {
    set_one(*f.mutable_changes()->mutable_set());
    f.mutable_changes()->mutable_set()->set_tenant(0, 65536);
  });
  expect_refused("unknown kind 3", [&](Frame& f) {
    set_one(*f.mutable_changes()->mutable_set());
    f.mutable_changes()->mutable_set()->set_kind(0, 3);
  });
  expect_refused("not requested", [&](Frame& f) { f.mutable_part()->set_version(version()); });
  expect_refused("not requested", [&](Frame& f) { f.mutable_whole()->set_version(version()); });
  expect_refused("3 sums", [](Frame& f) {
    for (const int i : {1, 2, 3})
      f.mutable_sums()->add_sum(static_cast<std::uint64_t>(i));
  });
  expect_refused("3 buckets", [&](Frame& f) {
    f.mutable_compare()->set_version(version());
    f.mutable_compare()->set_buckets(3);
  });
  expect_refused("Beat message of version",
                 [&](Frame& f) { f.mutable_beat()->set_version(version() + 1); });
  EXPECT_EQ(b->replica->counters().bad_frames, 13u);
  connect();
  settle();
  expect_same();
}

TEST_F(ReplicaTest, AHelloMustBeMeantForThisStream) {
  const auto hello = [&](auto&& change) {
    connect();
    Frame frame;
    frame.ParseFromString(*a->replica->next(on_b, now));
    change(*frame.mutable_hello());
    return refusal(frame);
  };
  EXPECT_EQ(hello([](Hello&) {}), "");
  EXPECT_NE(hello([](Hello& h) { h.set_from(std::string(16, 'x')); }), "");
  EXPECT_NE(hello([](Hello& h) { h.set_to(std::string(16, 'x')); }), "");
  EXPECT_NE(hello([](Hello& h) { h.set_epoch(0); }), "");
  EXPECT_NE(hello([](Hello& h) { h.set_sum_key("short"); }), "");
  EXPECT_NE(hello([](Hello& h) { h.set_oldest(9), h.set_newest(9); }), "");
  EXPECT_NE(hello([](Hello& h) { h.set_have_epoch(200), h.set_have_version(5); }), "");
  EXPECT_NE(hello([](Hello& h) { h.add_ways()->set_port(1); }), "");
  EXPECT_NE(hello([](Hello& h) { h.add_tenants()->set_number(1u << 20); }), "");
  connect();
  Frame early;
  early.mutable_changes()->set_version(1);
  EXPECT_EQ(refusal(early), "the first frame is not a Hello message");
  EXPECT_EQ(*sender_of(*a->replica->next(on_b, now)), a->config.router);
  EXPECT_FALSE(sender_of(early.SerializeAsString()));
}

}  // namespace
}  // namespace sluice::replication
