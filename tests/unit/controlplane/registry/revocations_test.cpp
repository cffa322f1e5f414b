// The records of revocations, and what they do to requests and leases.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/registry/revoked_leases.hpp"
#include "tests/unit/controlplane/registry/inband_fixture.hpp"

namespace sluice::controlplane::revocations_test {
namespace {

constexpr std::uint64_t kNowS = kRealtime / kNsPerSecond;

std::vector<Revoked> parsed(const std::vector<std::string>& texts) {
  std::vector<Revoked> all;
  for (const std::string& text : texts) {
    const auto revoked = Revoked::parse(text);
    EXPECT_TRUE(revoked) << text;
    if (revoked) all.push_back(*revoked);
  }
  return all;
}

Revocations::Order order_at(std::uint64_t second, std::uint16_t tenant = 1) {
  return {.tenant = tenant, .user = "alice", .now_ns = second * kNsPerSecond};
}

Presented token(std::string_view name, std::uint16_t tenant = 1) {
  return {.tenant = tenant, .id = id_of_name(name), .name = name, .pass = {}};
}

Presented pass(std::string_view name, std::uint64_t id, std::uint64_t issued_s) {
  return {.tenant = 1, .id = id_of_name(name), .name = name, .pass = id, .issued_s = issued_s};
}

TEST(RevokedText, HasOneSpelling) {
  const std::pair<const char*, const char*> rows[] = {
      {"00A1b2C3d4E5f607", "pass 00a1b2c3d4e5f607"},
      {"0123456789ABCDEF0123456789abcdef", "agent 01234567-89ab-cdef-0123-456789abcdef"},
      {"acme/prod/web/1", "agent acme/prod/web/1"},
      {"acme/prod/web", "pattern acme/prod/web/*"},
      {"acme/prod/web/**", "pattern acme/prod/web/*"},
      {"acme/**", "pattern acme/*/*/*"},
      {"*/test/**", "pattern */test/*/*"}};
  for (const auto& [text, wanted] : rows) {
    const auto revoked = Revoked::parse(text);
    ASSERT_TRUE(revoked) << text;
    EXPECT_EQ(fmt::format("{} {}", to_string(revoked->kind), revoked->text), wanted);
  }
  for (const char* text : {"", "web", "**", "*/*/*/*", "acme/*", "a/b/c/d/e", "a/**/c/d", "a//c/d",
                           "a/b/c/w*", "a/b/c/\n", "-0a1b2c3d4e5f607", "0xa1b2c3d4e5f607", "/"}) {
    EXPECT_FALSE(Revoked::parse(text)) << text;
  }
}

TEST(RevokedText, AnErrorDoesNotRepeatASecret) {
  for (const std::string& secret : {std::string(64, 'a'), std::string("sluice-pass1.abc.def")}) {
    const auto revoked = Revoked::parse(secret);
    ASSERT_FALSE(revoked);
    EXPECT_FALSE(revoked.error().message().contains(secret));
  }
}

TEST(RevokedText, WhatIsAcceptedIsAValidKey) {
  constexpr std::string_view kPieces[] = {"a", "*", "**", "/", "/", "/", "0123abcd", "\xff", ":"};
  std::uint64_t accepted = 0;
  for (std::uint64_t seed = 0; seed < 20'000; ++seed) {
    std::uint64_t dice = siphash24(SipKey{seed, 1}, "");
    std::string text;
    for (std::uint64_t n = seed % 9; n > 0; --n, dice /= std::size(kPieces))
      text += kPieces[dice % std::size(kPieces)];
    const auto revoked = Revoked::parse(text);
    if (!revoked) continue;
    ++accepted;
    EXPECT_TRUE(check_revocation(revoked->text, {})) << text;
  }
  EXPECT_GT(accepted, 20U);
}

class RevocationRecordsTest : public ::testing::Test {
 protected:
  void revoke(const std::string& what, std::uint64_t second = kNowS) {
    EXPECT_TRUE(records_.revoke(parsed({what}), order_at(second)));
  }
  bool is_void(const Presented& presented) const {
    return static_cast<bool>(records_.check(presented));
  }
  Revocations records_;
};

TEST_F(RevocationRecordsTest, EachShapeOfPatternMatchesItsNamesOnly) {
  for (unsigned shape = 0; shape < 15; ++shape) {
    const auto with = [](unsigned bits, char other) {
      std::string text = "a/b/c/d";
      for (std::size_t i = 0; i < 4; ++i)
        if ((bits >> i & 1U) != 0) text[2 * i] = other;
      return text;
    };
    revoke(with(shape, '*'));
    for (unsigned differs = 0; differs < 16; ++differs) {
      const std::string name = with(differs, 'x');
      EXPECT_EQ(is_void(token(name)), (differs & ~shape) == 0) << shape << " " << name;
      EXPECT_FALSE(is_void(token(name, 2)));
    }
    ASSERT_TRUE(records_.undo(parsed({with(shape, '*')}), order_at(kNowS)));
  }
  EXPECT_EQ(records_.in_force(), 0U);
}

TEST_F(RevocationRecordsTest, ANewPassWorksAtOnceAndIsVoidedByTheNextRecord) {
  const std::uint64_t before = records_.issue_time_s(1, kNowS);
  revoke("a/b/c");
  const std::uint64_t after = records_.issue_time_s(1, kNowS);
  EXPECT_TRUE(is_void(pass("a/b/c/1", 7, before)));
  EXPECT_FALSE(is_void(pass("a/b/c/1", 8, after)));
  revoke("a/b/c");  // still in the same second
  EXPECT_TRUE(is_void(pass("a/b/c/1", 8, after)));
  revoke("a/b/c", kNowS - 3600);  // the clock was set back
  EXPECT_TRUE(is_void(pass("a/b/c/1", 8, after)));
}

TEST_F(RevocationRecordsTest, APassOfARouterWhoseClockIsAheadIsVoidedToo) {
  auto order = order_at(kNowS);
  order.ahead_s = 10;
  ASSERT_TRUE(records_.revoke(parsed({"a/b/c"}), order));
  EXPECT_TRUE(is_void(pass("a/b/c/1", 7, kNowS + 10)));
  EXPECT_EQ(records_.issue_time_s(1, kNowS), kNowS + 11);
}

TEST_F(RevocationRecordsTest, NameAndIdOfAnAgentAreUndoneOneByOne) {
  revoke("a/b/c/1");
  revoke(to_string(id_of_name("a/b/c/1")));
  EXPECT_EQ(records_.undo(parsed({"a/b/c/1", "a/b/c/2"}), order_at(kNowS)).error().code(),
            ErrorCode::kNotFound);
  EXPECT_EQ(records_.in_force(), 2U);
  ASSERT_TRUE(records_.undo(parsed({"a/b/c/1"}), order_at(kNowS)));
  EXPECT_TRUE(is_void(token("a/b/c/1")));
  ASSERT_TRUE(records_.undo(parsed({to_string(id_of_name("a/b/c/1"))}), order_at(kNowS)));
  EXPECT_FALSE(is_void(token("a/b/c/1")));
}

TEST_F(RevocationRecordsTest, TheRecordOfAPassEndsWithIt) {
  constexpr std::uint64_t kStepNs = Revocations::kKeptAfterEndS * kNsPerSecond;
  revoke("0000000000000007");
  revoke("a/b/c/1");
  EXPECT_FALSE(records_.note_end(1, 8, kNowS + 100));
  EXPECT_TRUE(records_.note_end(1, 7, kNowS + 100));
  records_.expire(0, kNowS);
  records_.expire(kStepNs, kNowS * 2);  // a clock that is wrong for a moment
  records_.expire(2 * kStepNs, kNowS + 99);
  records_.expire(3 * kStepNs, kNowS + 100);
  EXPECT_TRUE(is_void(pass("x/y/z/1", 7, kNowS + 5)));
  records_.expire(4 * kStepNs, kNowS + 700);
  EXPECT_EQ(records_.records().size(), 1U);
  EXPECT_TRUE(is_void(token("a/b/c/1")));
  records_.forget(1);
  EXPECT_EQ(records_.sums(), Revocations().sums());
}

TEST_F(RevocationRecordsTest, AHundredThousandAreTheLimitOfATenant) {
  std::vector<Revoked> all = parsed({"a/b/c/1", "a/b/x", "x/**", "*/*/*/x"});
  for (std::uint64_t id = 0; all.size() < Revocations::kMostInForce; ++id)
    all.push_back({.text = fmt::format("{:016x}", id), .pass = id, .agent = {}});
  ASSERT_TRUE(records_.revoke(all, order_at(kNowS)));
  const auto refused = records_.revoke(parsed({"a/b/c/1", "a/b/c/2"}), order_at(kNowS));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), ErrorCode::kExhausted);
  EXPECT_TRUE(refused.error().message().contains("at most 100000")) << refused.error().message();
  EXPECT_EQ(records_.over_limit(), 1U);
  EXPECT_TRUE(records_.revoke(parsed({"a/b/c/2"}), order_at(kNowS, 2)));
  // What another router has accepted is not refused.
  EXPECT_TRUE(records_.merge({1, "a/b/c/3"}, {.time_ns = 1, .in_force = true, .user = {}}, kNowS));

  constexpr std::uint64_t kChecks = 50'000;
  Presented presented = pass("a/b/c/2", 0, kNowS);
  std::uint64_t voided = 0;
  const std::uint64_t began_ns = clock_ns(CLOCK_THREAD_CPUTIME_ID);
  for (std::uint64_t i = 0; i < kChecks; ++i) {
    presented.pass = i * 7919 + Revocations::kMostInForce;
    voided += is_void(presented) ? 1 : 0;
  }
  fmt::print("a check among 100,000 records with three shapes of patterns: {} ns\n",
             (clock_ns(CLOCK_THREAD_CPUTIME_ID) - began_ns) / kChecks);
  EXPECT_EQ(voided, 0U);
  EXPECT_TRUE(is_void(pass("a/b/c/2", 99'000, kNowS)));
}

// Revokes passes with consecutive ids, and returns whether that was allowed.
bool revoke_ids(Revocations& records, std::uint64_t first, std::uint64_t count) {
  std::vector<Revoked> all;
  for (std::uint64_t id = first; id < first + count; ++id)
    all.push_back({.text = fmt::format("{:016x}", id), .pass = id, .agent = {}});
  return records.revoke(all, order_at(kNowS)).has_value();
}

TEST_F(RevocationRecordsTest, ALeakAndAPatternFindRoomAtTheLimit) {
  std::uint64_t next = Revocations::kMostInForce;
  ASSERT_TRUE(revoke_ids(records_, 0, next));
  revoke("acme/prod/web");
  while (next < 2 * Revocations::kMostInForce && revoke_ids(records_, next, 1))
    ++next;
  EXPECT_EQ(records_.in_force(1), Revocations::kMostInForce + Revocations::kReserve);
  revoke("ci/**");
  ASSERT_TRUE(records_.undo(parsed({"0000000000000001", "0000000000000002"}), order_at(kNowS)));
  EXPECT_TRUE(revoke_ids(records_, next, 1));
}

TEST_F(RevocationRecordsTest, TheOldestUndoneRecordsGiveWay) {
  const auto merge_undone = [this](std::uint64_t id) {
    return records_.merge({1, fmt::format("{:016x}", id)}, {.time_ns = id, .user = {}}, kNowS);
  };
  for (std::uint64_t id = 1; id <= Revocations::kMostRecords; ++id)
    ASSERT_TRUE(merge_undone(id));
  revoke("acme/prod/web");
  EXPECT_TRUE(records_.merge({1, "a/b/c/1"}, {.time_ns = 1, .in_force = true, .user = {}}, kNowS));
  EXPECT_EQ(records_.in_force(1), 2U);
  EXPECT_EQ(records_.records().size(), Revocations::kMostRecords);
  EXPECT_EQ(records_.records().begin()->first.what, "0000000000000003");
  const std::uint64_t version = records_.version();
  EXPECT_TRUE(merge_undone(1));
  EXPECT_EQ(records_.version(), version) << "it must not be passed on";
}

class RevokedLeasesTest : public InBandTest {
 protected:
  void run() {
    while (std::exchange(is_woken_, false) || registry_.sweep.is_running(Denial::kRevoked)) {
      revoked_.work(now());
      registry_.sweep.run(now());
    }
  }
  void revoke(const std::string& what) {
    ASSERT_TRUE(registry_.revocations.revoke(parsed({what}), order_at(now_s())));
  }
  void lease(const std::string& name, const Credential& credential, bool standby = false) {
    now_ns_ += kNsPerMs;
    Registration request{.id = id_of_name(name), .name = name, .tenant = credential.tenant};
    request.endpoint = {parse_ip("10.0.0.2").value_or(IpAddress{}), ++port_};
    request.timestamp_ns = now().realtime_ns;
    request.standby = standby;
    request.credential = credential;
    ASSERT_TRUE(registry_.leases.register_agent(request, now()));
  }
  Credential pass_of(std::uint64_t id, std::uint64_t issued_s) const {
    return {.kind = CredentialKind::kPass,
            .tenant = 1,
            .pass_id = id,
            .issued_s = static_cast<std::uint32_t>(issued_s),
            .expires_s = static_cast<std::uint32_t>(now_s() + 500),
            .service = "a/b/c"};
  }
  bool has(std::string_view name) const {
    return registry_.agents().find(id_of_name(name)) != kNoIndex;
  }
  std::uint64_t now_s() const { return now().realtime_ns / kNsPerSecond; }

  bool& is_woken_ = wired_.has_revocation_work;
  std::uint16_t port_ = 1000;
  RevokedLeases& revoked_ = wired_.revoked;
};

TEST_F(RevokedLeasesTest, APassInUseIsVoidedAlsoIfTheClockIsBehind) {
  lease("a/b/c/1", pass_of(7, now_s()));
  const CredentialTable& known = registry_.leases.credentials();
  const auto behind = order_at(now_s() - 3600);
  EXPECT_EQ(after_known_passes(order_at(now_s() - 3600, 2), known).now_ns, behind.now_ns);
  ASSERT_TRUE(registry_.revocations.revoke(parsed({"a/b/c"}), after_known_passes(behind, known)));
  run();
  EXPECT_FALSE(has("a/b/c/1"));
  EXPECT_FALSE(registry_.revocations.check(pass("a/b/c/1", 8, now_s() + 1))) << "a new pass works";
}

TEST_F(RevokedLeasesTest, ATokenIsRefusedUntilTheRevocationIsUndone) {
  ASSERT_EQ(enroll("a/b/c/1", {}).status(), agent::OK);
  revoke(to_string(id_of_name("a/b/c/1")));
  run();
  EXPECT_FALSE(has("a/b/c/1"));
  const auto reply = enroll("a/b/c/1", {});
  EXPECT_EQ(reply.status(), agent::BAD_TOKEN);
  EXPECT_TRUE(reply.message().contains("have been revoked")) << reply.message();
  agent::Resolve question;
  question.set_capability("translate");
  EXPECT_EQ(resolve("a/b/c/1", question).status(), agent::BAD_TOKEN);
  EXPECT_EQ(inband_.credentials().refused()[Denial::kRevoked], 2U);
  EXPECT_EQ(registry_.sweep.ended()[Denial::kRevoked], 1U);
  ASSERT_TRUE(registry_.revocations.undo(parsed({to_string(id_of_name("a/b/c/1"))}), order_at(0)));
  EXPECT_EQ(enroll("a/b/c/1", {}).status(), agent::OK);
}

TEST_F(RevokedLeasesTest, LeavingOutTheNameDoesNotEscapeAPattern) {
  const auto without_name = [this](const std::string& name) {
    now_ns_ += kNsPerMs;
    const auto from = parse_endpoint("10.0.0.2:7601").value_or(Endpoint{});
    return parse<agent::RegisterReply>(inband_.handle(from, message(name, "", {}), now()),
                                       MessageType::kRegisterReply)
        .status();
  };
  ASSERT_EQ(without_name("a/b/c/1"), agent::OK);
  ASSERT_EQ(enroll("a/b/honest/1", {}).status(), agent::OK);
  revoke("a/b/c");
  run();
  EXPECT_FALSE(has("a/b/c/1"));
  EXPECT_EQ(without_name("a/b/c/1"), agent::BAD_TOKEN);
  EXPECT_EQ(without_name("a/b/honest/1"), agent::OK);
  // An id that is not made from a name can match no pattern.
  EXPECT_FALSE(registry_.revocations.check({.tenant = 1, .id = {{1}}, .name = {}, .pass = {}}));
}

TEST_F(RevokedLeasesTest, APassEndsAllItsLeasesAndTellsItsEnd) {
  lease("a/b/c/1", pass_of(7, kNowS));
  lease("a/b/c/2", pass_of(7, kNowS), true);
  lease("a/b/c/3", pass_of(8, kNowS));
  revoke("0000000000000007");
  bool had_lease = true;
  revoked_.when_done([&] { had_lease = has("a/b/c/1") || has("a/b/c/2"); });
  EXPECT_FALSE(revoked_.is_done());
  run();
  EXPECT_TRUE(revoked_.is_done());
  EXPECT_FALSE(had_lease);
  EXPECT_TRUE(has("a/b/c/3"));
  EXPECT_EQ(registry_.revocations.records().begin()->second.ends_s, now_s() + 500);
  EXPECT_EQ(revoked_.veto(pass_of(7, kNowS), id_of_name("a/b/c/9"), "a/b/c/9").value_or(""),
            "pass 0000000000000007 of a/b/c has been revoked");
}

TEST_F(RevokedLeasesTest, TheHistoryTellsTheEndOfAPassWithoutAgents) {
  const auto end_of = [this](std::uint64_t id) {
    return registry_.revocations.records().at({1, fmt::format("{:016x}", id)}).ends_s;
  };
  const std::uint64_t began_s = now_s();
  // Each pass supersedes the one before.
  for (std::uint64_t id = 1; id <= 3; ++id) {
    lease("a/b/c/1", pass_of(id, kNowS));
    ASSERT_TRUE(registry_.remove(id_of_name("a/b/c/1"), now()));
    now_ns_ += kNsPerSecond;
  }
  revoke("0000000000000003");
  const Revocation from_peer{.time_ns = now().realtime_ns, .in_force = true, .user = {}};
  ASSERT_TRUE(registry_.revocations.merge({1, "0000000000000001"}, from_peer, now_s()));
  revoke("0000000000000004");
  run();
  EXPECT_EQ(end_of(1), began_s + 500);
  EXPECT_EQ(end_of(3), began_s + 502);
  EXPECT_EQ(end_of(4), 0U) << "the router has never seen it";

  now_ns_ += 1000 * kNsPerSecond;
  inband_.credentials().tick(now().realtime_ns);
  revoke("0000000000000002");
  run();
  EXPECT_EQ(end_of(2), now_s() + Revocations::kKeptAfterEndS) << "other routers must take it";
}

TEST_F(RevokedLeasesTest, APatternSparesLaterPassesOtherTenantsAndStaticAgents) {
  lease("a/b/c/old", pass_of(7, kNowS));
  lease("a/b/c/new", pass_of(8, now_s() + 5));
  lease("a/b/c/token", {.kind = CredentialKind::kToken, .tenant = 1, .service = {}}, true);
  lease("a/b/c/other", {.kind = CredentialKind::kToken, .tenant = 2, .service = {}});
  ASSERT_TRUE(registry_.add({.id = id_of_name("a/b/c/static"),
                             .name = "a/b/c/static",
                             .tenant = 1,
                             .endpoint = parse_endpoint("10.0.0.3:1").value_or(Endpoint{})},
                            now()));
  revoke("a/**");
  revoke("a/b/c/static");
  revoke("a/b/c/other");
  run();
  EXPECT_FALSE(has("a/b/c/old") || has("a/b/c/token"));
  EXPECT_TRUE(has("a/b/c/new") && has("a/b/c/other") && has("a/b/c/static"));
}

// As after a crash between writing the record and deleting the lease, or when a tenant returns.
TEST_F(RevokedLeasesTest, AReviewEndsLeasesThatCameAfterTheirRecords) {
  for (const char* what : {"a/b/c/1", "a/b/d", "0000000000000007"})
    revoke(what);
  run();
  lease("a/b/c/1", {.kind = CredentialKind::kUnknown, .tenant = 1, .service = {}});
  lease("a/b/d/1", {.kind = CredentialKind::kToken, .tenant = 1, .service = {}});
  lease("a/b/c/2", pass_of(7, kNowS));
  lease("a/b/c/3", pass_of(8, kNowS));
  revoked_.review();
  run();
  EXPECT_EQ(registry_.agents().size(), 1U);
  EXPECT_TRUE(has("a/b/c/3"));
}

}  // namespace
}  // namespace sluice::controlplane::revocations_test
