// The internal passes of durable jobs, and the names that only they may use.
#include "controlplane/registry/credentials/job_passes.hpp"

#include <gmock/gmock.h>

#include "sluice/agent/pass.hpp"
#include "tests/unit/controlplane/registry/inband_fixture.hpp"

namespace sluice::controlplane::job_passes_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

constexpr std::string_view kNextKey = "fedcba9876543210fedcba9876543210";

agent::Pass parsed(const Result<std::string>& text) {
  return agent::parse_pass(text.value()).value();
}

class JobPassTest : public InBandTest {
 protected:
  JobPassTest() {
    tenants_[1].seal = Seal::kOffered;
    enable_jobs(true);
  }

  void enable_jobs(bool enabled) {
    tenants_[1].jobs = enabled;
    registry_.directory.admission().set_tenants(tenants_);
    inband_.credentials().review();
    while (registry_.sweep.run(now())) {
    }
  }
  std::uint32_t now_s() const {
    return static_cast<std::uint32_t>(now().realtime_ns / kNsPerSecond);
  }
  agent::Pass ordinary() const {
    return parsed(agent::make_pass(
        {reinterpret_cast<const std::uint8_t*>(kKey.data()), kKey.size()}, claims_));
  }
  Result<std::string> job() const { return passes_.for_job(1, ordinary().bytes, now_s()); }
  agent::Pass daemon() const { return parsed(passes_.for_daemon(1, now_s())); }
  std::string verdict() const {
    const auto pass = job();
    if (pass) return "issued";
    return pass.error().code() == ErrorCode::kPermissionDenied ? pass.error().message() : "waits";
  }
  void revoke(const std::string& what) {
    ASSERT_TRUE(registry_.revocations.revoke({Revoked::parse(what).value()},
                                             {1, "root", now().realtime_ns}));
  }

  InBand::Outcome send(const agent::Pass& with, const std::string& instance, MessageType type,
                       const std::string& body) {
    now_ns_ += kNsPerMs;
    auto bytes = message(with.claims.service + "/" + instance, {},
                         {.type = type, .tenant = with.claims.tenant, .sign = false});
    auto envelope = load<Envelope>(bytes.data());
    const agent::Mac mac = agent::make_mac(with.secret, envelope, body);
    agent::Signed proof;
    proof.set_body(body);
    proof.set_mac(mac.data(), mac.size());
    proof.set_claims(with.bytes);
    proof.set_instance(instance);
    const std::string payload = proof.SerializeAsString();
    envelope.payload_length.set(static_cast<std::uint16_t>(payload.size()));
    sluice::store(bytes.data(), envelope);
    bytes.insert(bytes.end(), payload.begin(), payload.end());
    return inband_.handle(parse_endpoint("10.0.0.2:7601").value(), bytes, now());
  }
  agent::ReplyStatus join(const agent::Pass& with, const std::string& instance,
                          const std::vector<std::string>& offers = {}) {
    agent::Register body;
    body.set_name(with.claims.service + "/" + instance);
    body.set_seals(true);
    body.mutable_capabilities()->Add(offers.begin(), offers.end());
    const auto outcome = send(with, instance, MessageType::kRegister, body.SerializeAsString());
    return parse<agent::RegisterReply>(outcome, MessageType::kRegisterReply).status();
  }
  agent::ResolveReply ask_trust(const agent::Pass& with) {
    agent::Resolve body;
    body.set_trust(with.claims.tenant);
    const auto outcome = send(with, "a", MessageType::kResolve, body.SerializeAsString());
    return parse<agent::ResolveReply>(outcome, MessageType::kResolveReply);
  }
  std::vector<std::string> listed(const std::string& pattern) {
    agent::Resolve body;
    body.mutable_names()->set_pattern(pattern);
    const agent::ResolveReply reply = resolve("a/b/c/asker", body);
    std::vector<std::string> names;
    for (const auto& one : reply.names().names())
      names.push_back(one.name());
    return names;
  }

  JobPasses passes_{tenants_, registry_.revocations};
  agent::PassClaims claims_{.tenant = 1,
                            .service = "acme/prod/web",
                            .id = 7,
                            .issued_s = now_s(),
                            .expires_s = now_s() + 100,
                            .offer = {"**"}};
};

TEST_F(JobPassTest, KeepsTheIdentityAndDropsTheScopes) {
  claims_.sealed = true;
  claims_.call = {"pay"};
  claims_.tools = {"files/read"};
  const agent::PassClaims got = parsed(job()).claims;
  agent::PassClaims wanted = ordinary().claims;
  wanted.offer = got.offer;
  wanted.call = wanted.tools = {};
  wanted.want.emplace();
  EXPECT_EQ(got, wanted);
  for (const std::string& name : {got.offer.at(0), std::string("pay"), std::string("sluice/jobs")})
    EXPECT_EQ(join(parsed(job()), "job-1", {name}), agent::BAD_TOKEN) << name;
  EXPECT_EQ(join(parsed(job()), "job-1"), agent::OK);
}

TEST_F(JobPassTest, ActsForTheSameUsersAsTheSubmitter) {
  EXPECT_TRUE(parsed(job()).claims.act_for.empty());
  claims_.act_for = {"acme/prod/people", "acme/prod/web"};
  EXPECT_EQ(parsed(job()).claims.act_for, claims_.act_for);
  EXPECT_EQ(join(parsed(job()), "job-1"), agent::OK);
  EXPECT_TRUE(daemon().claims.act_for.empty());
  EXPECT_TRUE(parsed(passes_.for_operator(1, now_s())).claims.act_for.empty());
}

TEST_F(JobPassTest, IsIssuedForEveryPassThatFits) {
  claims_.offer.clear();
  claims_.act_for = {"a/b/" + std::string(190, 'c'), "a/b/c"};
  for (; JobPasses::fits(claims_); claims_.act_for.back() += 'c')
    ASSERT_EQ(verdict(), "issued") << claims_.act_for.back().size();
  // The submitter's own pass still has room, because it lacks the marks of a job pass.
  claims_.act_for.back() += "cccc";
  EXPECT_EQ(ordinary().claims.act_for, claims_.act_for);
  EXPECT_FALSE(job());
}

TEST_F(JobPassTest, EndsWithTheSubmittersKey) {
  const std::string before = job().value();
  tenants_[1].previous_token_key = std::exchange(tenants_[1].token_key, kNextKey);
  EXPECT_EQ(job().value(), before);
  tenants_[1].previous_token_key.clear();
  EXPECT_THAT(verdict(), HasSubstr("key that has been removed"));
}

TEST_F(JobPassTest, IsDeniedOnlyIfThePassIsInvalid) {
  revoke(agent::pass_id_text(claims_.id));
  EXPECT_THAT(verdict(), HasSubstr("revoked"));
  ++claims_.id;
  EXPECT_EQ(verdict(), "issued");
  revoke(claims_.service);
  EXPECT_THAT(verdict(), HasSubstr("revoked"));
  now_ns_ += 100 * kNsPerSecond;
  EXPECT_THAT(verdict(), HasSubstr("expired"));
  claims_.service = "sluice/jobs/operator";
  EXPECT_THAT(verdict(), HasSubstr("reserved"));
  claims_.users = true;
  EXPECT_THAT(verdict(), HasSubstr("signed-in users"));
  claims_.tenant = 2;
  EXPECT_THAT(verdict(), HasSubstr("another tenant"));
  EXPECT_EQ(passes_.for_job(1, "\xff", now_s()).error().code(), ErrorCode::kPermissionDenied);
  enable_jobs(false);
  EXPECT_EQ(verdict(), "waits");
  tenants_.erase(1);
  EXPECT_EQ(verdict(), "waits");
}

TEST_F(JobPassTest, NeedsTheTenantsConsent) {
  for (const std::uint32_t tenant : {0U, 2U, 9U, 65'537U})
    EXPECT_FALSE(passes_.for_daemon(tenant, now_s()) || passes_.for_operator(tenant, now_s()));
  const agent::Pass pass = parsed(job());
  ASSERT_EQ(join(pass, "job-1"), agent::OK);
  enable_jobs(false);
  EXPECT_EQ(registry_.agents().size(), 0U);
  EXPECT_EQ(join(pass, "job-1"), agent::UNAVAILABLE);
}

TEST_F(JobPassTest, CountsApartFromTheSubmittersInstances) {
  claims_.instances = 1;
  EXPECT_EQ(join(parsed(job()), "job-1"), agent::OK);
  EXPECT_EQ(join(ordinary(), "job-2"), agent::OK);
  EXPECT_EQ(join(parsed(job()), "job-3"), agent::OK);
  for (const char* instance : {"job-1", "job-4", "other"})
    EXPECT_EQ(join(ordinary(), instance), agent::LIMIT) << instance;
}

TEST_F(JobPassTest, TheDaemonsPassIsStableUntilItMustChange) {
  agent::Pass pass = daemon();
  const std::uint32_t half_s =
      pass.claims.issued_s + ((pass.claims.expires_s - pass.claims.issued_s) / 2);
  EXPECT_EQ(parsed(passes_.for_daemon(1, half_s - 1)), pass);
  EXPECT_NE(parsed(passes_.for_daemon(1, half_s)), pass);
  for (const std::string& what : {agent::pass_id_text(pass.claims.id), pass.claims.service}) {
    now_ns_ += 5 * kNsPerSecond;
    revoke(what);
    EXPECT_NE(daemon(), pass);
    pass = daemon();
  }
  tenants_[1].token_key = kNextKey;
  EXPECT_NE(daemon(), pass);
}

TEST_F(JobPassTest, TheOperatorsPassExpiresWithoutAWarning) {
  const agent::Pass pass = parsed(passes_.for_operator(1, now_s()));
  EXPECT_EQ(join(pass, "a", {"sluice/jobs"}), agent::BAD_TOKEN);
  EXPECT_EQ(join(pass, "a"), agent::OK);
  EXPECT_TRUE(registry_.leases.credentials().history().entries().empty());
  now_ns_ += 60 * kNsPerSecond;
  EXPECT_EQ(join(pass, "a"), agent::BAD_TOKEN);
  EXPECT_EQ(inband_.credentials().refused()[Denial::kPassEnded], 0U);
}

TEST_F(JobPassTest, ReservesNamesFromTheOptInOn) {
  const agent::Pass wide = ordinary();
  claims_.service = "sluice/jobs/operator";
  const auto use_names = [&] {
    return std::vector{join(wide, "a", {"sluice/jobs"}),
                       join(wide, "b", {"sluice/jobs/x/y"}),
                       join(ordinary(), "a"),
                       ask_trust(ordinary()).status(),
                       enroll("a/b/c/token", {}, {"sluice/jobs"}).status(),
                       enroll("sluice/jobs/daemon/1", {}).status()};
  };
  enable_jobs(false);
  EXPECT_THAT(use_names(), testing::Each(agent::OK));
  ASSERT_EQ(join(wide, "c", {"sluice/jobsite"}), agent::OK);
  enable_jobs(true);
  EXPECT_EQ(registry_.agents().size(), 1U);
  EXPECT_THAT(use_names(), testing::Each(agent::BAD_TOKEN));
}

TEST_F(JobPassTest, OnlyItsOwnTenantFindsTheDaemon) {
  tenants_[1].names = {"acme/**"};
  tenants_[2].allow = {1};
  enable_jobs(true);
  ASSERT_EQ(join(daemon(), "r-1", {"sluice/jobs", "sluice/jobs/db"}), agent::OK);
  ASSERT_EQ(enroll("a/b/c/d", {.tenant = 2}, {"sluice/jobs/x", "pay"}).status(), agent::OK);
  EXPECT_THAT(listed("**"), ElementsAre("pay"));
  EXPECT_THAT(listed("sluice/jobs/*"), ElementsAre("sluice/jobs/db"));
  EXPECT_THAT(serving_tenants(tenants_, 1, "sluice/jobs"), ElementsAre(1));
  EXPECT_THAT(serving_tenants(tenants_, 2, "sluice/jobs"), ElementsAre(2));
}

TEST_F(JobPassTest, AgentsLearnOfTheOptIn) {
  const SealTerms terms = seal_terms_of(tenants_);
  for (const bool enabled : {true, false}) {
    enable_jobs(enabled);
    agent::Trust trust;
    ASSERT_TRUE(trust.ParseFromString(ask_trust(ordinary()).trust()));
    EXPECT_EQ(trust.jobs(), enabled);
  }
  EXPECT_NE(seal_terms_of(tenants_), terms);
}

}  // namespace
}  // namespace sluice::controlplane::job_passes_test
