// Passes and the keys of a tenant, from the request to the end of the lease.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "sluice/agent/pass.hpp"
#include "tests/unit/controlplane/registry/inband_fixture.hpp"

namespace sluice::controlplane::passes_test {
namespace {

using testing::HasSubstr;

constexpr std::string_view kNewKey = "fedcba9876543210fedcba9876543210";

std::span<const std::uint8_t> bytes_of(std::string_view text) {
  return {reinterpret_cast<const std::uint8_t*>(text.data()), text.size()};
}

class Passes : public InBandTest {
 protected:
  Passes() {
    inband_.set_request_limit(1'000'000);
    claims_ = {.tenant = 1,
               .service = "acme/prod/web",
               .id = 0x0123456789abcdef,
               .issued_s = now_s(),
               .expires_s = now_s() + 1000,
               .offer = {"web/**", "mail/*/send", "status"}};
  }

  std::uint32_t now_s() const {
    return static_cast<std::uint32_t>(now().realtime_ns / kNsPerSecond);
  }
  agent::Pass pass(std::string_view key = kKey) const {
    return agent::parse_pass(agent::make_pass(bytes_of(key), claims_).value()).value();
  }
  // With more claims than the product writes, and without the claim `key`.
  agent::Pass pass_with(const std::string& more) const {
    return agent::parse_pass(agent::sign_claims(bytes_of(kKey), write_claims(claims_) + more))
        .value();
  }

  struct Use {
    std::string instance = "a";
    std::vector<std::string> offers = {};
    std::string source = {};                         // name; empty: that of the instance
    std::optional<std::string> name = std::nullopt;  // in the body
    std::uint16_t tenant = 1;
    MessageType type = MessageType::kRegister;
  };
  // Returns the status and the text of the reply.
  std::string use(const agent::Pass& with, const Use& how) {
    const std::string source = how.source.empty() ? "acme/prod/web/" + how.instance : how.source;
    agent::Register registration;
    registration.set_name(how.name.value_or(source));
    registration.set_lease_s(3600);
    registration.mutable_capabilities()->Add(how.offers.begin(), how.offers.end());
    agent::Resolve question;
    question.set_agent(source);
    agent::Signed proof;
    if (how.type == MessageType::kRegister) proof.set_body(registration.SerializeAsString());
    if (how.type == MessageType::kResolve) proof.set_body(question.SerializeAsString());
    now_ns_ += kNsPerMs;
    auto bytes = message(source, {}, {.type = how.type, .tenant = how.tenant, .sign = false});
    auto envelope = load<Envelope>(bytes.data());
    const agent::Mac mac = agent::make_mac(with.secret, envelope, proof.body());
    proof.set_mac(mac.data(), mac.size());
    proof.set_claims(with.bytes);
    proof.set_instance(how.instance);
    const std::string payload = proof.SerializeAsString();
    envelope.payload_length.set(static_cast<std::uint16_t>(payload.size()));
    sluice::store(bytes.data(), envelope);
    bytes.insert(bytes.end(), payload.begin(), payload.end());
    const auto outcome = inband_.handle(*parse_endpoint("10.0.0.2:7601"), bytes, now());
    if (how.type == MessageType::kResolve) {
      const auto reply = parse<agent::ResolveReply>(outcome, MessageType::kResolveReply);
      return agent::ReplyStatus_Name(reply.status());
    }
    last_ = parse<agent::RegisterReply>(outcome, MessageType::kRegisterReply);
    return agent::ReplyStatus_Name(last_.status());
  }
  std::string use(const agent::Pass& with) { return use(with, Use{}); }
  void expect_refusal(const agent::Pass& with, const Use& how, Denial reason, const char* text) {
    const std::uint64_t before = inband_.credentials().refused()[reason];
    EXPECT_EQ(use(with, how), reason == Denial::kPassInstances ? "LIMIT" : "BAD_TOKEN") << text;
    EXPECT_THAT(last_.message(), HasSubstr(text));
    EXPECT_EQ(inband_.credentials().refused()[reason], before + 1) << text;
  }

  // Returns the number of slices.
  int sweep() {
    inband_.credentials().tick(now().realtime_ns);
    int slices = 1;
    while (registry_.sweep.run(now()))
      ++slices;
    return slices;
  }
  void set_keys(std::string_view key, std::string_view previous) {
    tenants_[1].token_key = key;
    tenants_[1].previous_token_key = previous;
    inband_.credentials().review();
    sweep();
  }
  bool has(const char* name) const { return registry_.agents().find(id_of_name(name)) != kNoIndex; }
  std::uint64_t agents_of(std::string_view key) const {
    return registry_.leases.credentials().leases_of_key(1, agent::key_id(bytes_of(key)));
  }
  void add_lease(std::uint32_t number, const Credential& credential) {
    Id id;
    sluice::store(id.bytes.data(), number + 1);
    Endpoint endpoint = *parse_endpoint("10.0.0.3:1");
    endpoint.port = static_cast<std::uint16_t>(number + 1);
    ASSERT_TRUE(registry_.leases.register_agent(
        {.id = id, .tenant = 1, .endpoint = endpoint, .timestamp_ns = 1, .credential = credential},
        now()));
  }

  agent::PassClaims claims_;
  agent::RegisterReply last_;
};

TEST_F(Passes, HaveTheFormatOfTheSpecification) {
  const agent::Pass made = pass();
  agent::Claims read;
  ASSERT_TRUE(read.ParseFromString(made.bytes));
  EXPECT_EQ(read.SerializeAsString(), made.bytes);
  EXPECT_EQ(read.service(), "acme/prod/web");
  EXPECT_EQ(read.id(), "\x01\x23\x45\x67\x89\xab\xcd\xef");
  EXPECT_EQ(read.expires_s() - read.issued_s(), 1000U);
  EXPECT_EQ(read.offer_size(), 3);
  EXPECT_EQ(read.instances(), 1000U);
  EXPECT_EQ(made.secret, agent::detail::hmac_sha256(bytes_of(kKey), "sluice-pass-1" + made.bytes));
  claims_.key = agent::key_id(bytes_of(kKey));
  EXPECT_EQ(made.claims, claims_);

  claims_.offer.assign(10, std::string(40, 'x'));
  EXPECT_THAT(agent::make_pass(bytes_of(kKey), claims_).error().message(), HasSubstr("too long"));
}

TEST_F(Passes, ServeManyInstancesForAllRequests) {
  for (const char* instance : {"a", "b", "c"})
    EXPECT_EQ(use(pass(), {.instance = instance, .offers = {"web/shop/cart"}}), "OK");
  EXPECT_EQ(use(pass(), {.type = MessageType::kResolve}), "OK");
  EXPECT_EQ(use(pass(), {.type = MessageType::kUnregister}), "OK");
  EXPECT_EQ(registry_.agents().size(), 2U);
  EXPECT_EQ(use(pass_with({})), "OK");
}

TEST_F(Passes, AllowOnlyWhatTheyOffer) {
  EXPECT_EQ(
      use(pass(), {.offers = {"web/a", "mail/eu/send", "status", "status:draining", "weight:1"}}),
      "OK");
  for (const char* wrong : {"payments/charge", "web", "webs/a", "mail/send", "mail/eu/send/x"})
    expect_refusal(pass(), {.offers = {"web/a", wrong}}, Denial::kPassOffer, "it may offer web/**");
  claims_.offer.clear();
  expect_refusal(pass(), {.offers = {"web/a"}}, Denial::kPassOffer, "it may offer nothing");

  claims_.offer = {"**", "shard:1/4"};
  claims_.weight = 5;
  EXPECT_EQ(use(pass(), {.offers = {"anything/at/all", "weight:5", "shard:1/4"}}), "OK");
  for (const char* wrong : {"weight:6", "weight:006", "weight:4294967297", "weight:"})
    expect_refusal(pass(), {.offers = {wrong}}, Denial::kPassWeight, "its highest weight is 5");
  expect_refusal(pass(), {.offers = {"shard:0/4"}}, Denial::kPassShard, "--offer shard");
  claims_.offer = {"shard"};
  EXPECT_EQ(use(pass(), {.offers = {"shard:0/4"}}), "OK");
}

TEST_F(Passes, AllowOnlyTheSelectorsThatTheyNameUnlessTheyAreOlder) {
  EXPECT_TRUE(agent::may_want(pass().claims, "any=1"));
  claims_.want.emplace();
  EXPECT_FALSE(agent::may_want(pass().claims, "any=1"));
  claims_.want = {"order.customer=4711", "city", "zone.*"};
  const agent::Pass made = pass();
  EXPECT_EQ(made.claims.offer, claims_.offer);
  for (const char* good : {"order.customer=4711", "city=Zürich", "city=a=b", "zone.a.b=1"})
    EXPECT_TRUE(agent::may_want(made.claims, good)) << good;
  for (const char* bad : {"order.customer=47110", "order=1", "city.x=1", "zone=1", "x=zone.a"})
    EXPECT_FALSE(agent::may_want(made.claims, bad)) << bad;

  // Release 0.3.0 reads them as offers, which must be valid and allow nothing.
  agent::Claims read;
  ASSERT_TRUE(read.ParseFromString(made.bytes));
  claims_.offer.assign(read.offer().begin(), read.offer().end());
  EXPECT_TRUE(agent::check_claims(claims_));
  EXPECT_NE(agent::lacks_for(claims_, claims_.offer.back()), agent::Lacks::kNothing);
}

TEST_F(Passes, AreOnlyForTheNamesOfTheirService) {
  const char* text = "is only for the names acme/prod/web/*";
  expect_refusal(pass(), {.source = "acme/prod/bank/a"}, Denial::kPassName, text);
  expect_refusal(pass(), {.instance = "a/b"}, Denial::kPassName, text);
  expect_refusal(pass(), {.instance = ""}, Denial::kPassName, text);
  expect_refusal(pass(), {.instance = std::string(250, 'x')}, Denial::kPassName, text);
  expect_refusal(pass(), {.name = ""}, Denial::kPassName, text);
  EXPECT_EQ(use(pass(), {.source = "acme/prod/bank/a", .type = MessageType::kResolve}),
            "BAD_TOKEN");
  EXPECT_EQ(registry_.agents().size(), 0U);
}

TEST_F(Passes, LimitTheirInstances) {
  claims_.instances = 2;
  EXPECT_EQ(use(pass(), {.instance = "a"}), "OK");
  EXPECT_EQ(use(pass(), {.instance = "b"}), "OK");
  expect_refusal(pass(), {.instance = "c"}, Denial::kPassInstances, "allows 2 instances");
  EXPECT_EQ(use(pass(), {.instance = "b"}), "OK");
  // An agent that is known by other means does not get around the limit.
  EXPECT_EQ(enroll("acme/prod/web/c", {}).status(), agent::OK);
  expect_refusal(pass(), {.instance = "c"}, Denial::kPassInstances, "allows 2 instances");
  EXPECT_EQ(use(pass(), {.instance = "a", .type = MessageType::kUnregister}), "OK");
  EXPECT_EQ(use(pass(), {.instance = "c"}), "OK");
}

TEST_F(Passes, AreRefusedWithTheirReason) {
  EXPECT_EQ(use(pass()), "OK");  // from now on the router remembers it
  expect_refusal(pass(), {.tenant = 2}, Denial::kPassTenant, "to tenant 1, not to tenant 2");
  expect_refusal(pass(kNewKey), {}, Denial::kKeyRemoved, "which tenant 1 does not have");
  expect_refusal(pass_with(ProtobufWriter().bytes(6, "translate/*").take()), {},
                 Denial::kPassUnsupported, "only a gateway can enforce");
  expect_refusal(pass_with(ProtobufWriter().number(99, 1).take()), {}, Denial::kPassUnsupported,
                 "release does not know");
  agent::Pass cut = pass();
  cut.bytes.resize(10);
  expect_refusal(cut, {}, Denial::kPassDamaged, "the pass is damaged");
  agent::Pass guessed = pass();
  guessed.secret = {};
  expect_refusal(guessed, {}, Denial::kPassForged, "it was changed");
  EXPECT_TRUE(last_.knows_passes());

  claims_.issued_s = now_s() + 60;
  expect_refusal(pass(), {}, Denial::kPassEarly, "issue date in the future");
  now_ns_ += 31 * kNsPerSecond;
  EXPECT_EQ(use(pass()), "OK");
  now_ns_ += 1000 * kNsPerSecond;
  expect_refusal(pass(), {}, Denial::kPassEnded, "expired at 2023-11-14 23:53:20 UTC");
}

TEST_F(Passes, DoNotSurviveAChangeOfAnyBitOrACut) {
  const std::string text = agent::make_pass(bytes_of(kKey), claims_).value();
  ASSERT_EQ(use(pass()), "OK");
  const auto expect_useless = [&](const std::string& damaged) {
    const auto read = agent::parse_pass(damaged);
    if (read) {
      EXPECT_EQ(use(*read), "BAD_TOKEN") << damaged;
    }
    EXPECT_THAT(read ? last_.message() : read.error().message(),
                testing::Not(HasSubstr(text.substr(text.size() - 30, 10))));
  };
  for (std::size_t bit = 0; bit < 8 * text.size(); ++bit) {
    std::string changed = text;
    changed[bit / 8] = static_cast<char>(changed[bit / 8] ^ 1 << bit % 8);
    expect_useless(changed);
  }
  for (std::size_t size = 0; size < text.size(); ++size)
    EXPECT_FALSE(agent::parse_pass(text.substr(0, size))) << size;
  // A program that does not read its pass sends what the library would not.
  const agent::Pass whole = pass();
  for (std::size_t bit = 0; bit < 8 * whole.bytes.size(); ++bit) {
    agent::Pass changed = whole;
    changed.bytes[bit / 8] = static_cast<char>(changed.bytes[bit / 8] ^ 1 << bit % 8);
    EXPECT_EQ(use(changed), "BAD_TOKEN") << bit;
  }
}

TEST_F(Passes, EndTheirLeases) {
  EXPECT_EQ(use(pass(), {.instance = "a"}), "OK");
  EXPECT_EQ(use(pass(), {.instance = "b"}), "OK");
  claims_.id = 2;
  claims_.expires_s += 1000;
  EXPECT_EQ(use(pass(), {.instance = "b"}), "OK");
  now_ns_ += 999 * kNsPerSecond;
  sweep();
  EXPECT_TRUE(has("acme/prod/web/a"));
  now_ns_ += kNsPerSecond;
  sweep();
  EXPECT_FALSE(has("acme/prod/web/a"));
  EXPECT_TRUE(has("acme/prod/web/b"));
  EXPECT_EQ(registry_.sweep.ended()[Denial::kPassEnded], 1U);
  EXPECT_EQ(registry_.leases.credentials().passes().size(), 1U);
}

TEST_F(Passes, AKeyIsChangedInSteps) {
  const agent::Pass old_pass = pass();
  EXPECT_EQ(use(old_pass), "OK");
  EXPECT_EQ(enroll("a/b/c/thief", {}).status(), agent::OK);
  EXPECT_EQ(enroll("a/b/c/honest", {}).status(), agent::OK);
  EXPECT_EQ(enroll("a/b/c/other", {.tenant = 2, .from = "10.0.0.9:1"}).status(), agent::OK);
  set_keys(kKey, kNewKey);
  EXPECT_FALSE(enroll("a/b/c/honest", {}).previous_key());
  set_keys(kNewKey, kKey);
  EXPECT_TRUE(enroll("a/b/c/honest", {}).previous_key());
  EXPECT_EQ(use(old_pass), "OK");
  EXPECT_TRUE(last_.previous_key());
  EXPECT_EQ(agents_of(kKey), 3U);
  EXPECT_FALSE(enroll("a/b/c/honest", {.key = kNewKey}).previous_key());
  EXPECT_EQ(agents_of(kKey), 2U);
  EXPECT_EQ(agents_of(kNewKey), 1U);

  set_keys(kNewKey, {});
  EXPECT_EQ(agents_of(kKey), 0U);
  EXPECT_TRUE(has("a/b/c/honest") && has("a/b/c/other"));
  EXPECT_EQ(registry_.agents().size(), 2U);
  EXPECT_EQ(registry_.sweep.ended()[Denial::kKeyRemoved], 2U);
  EXPECT_EQ(enroll("a/b/c/thief", {}).status(), agent::BAD_TOKEN);
  expect_refusal(old_pass, {}, Denial::kKeyRemoved, "which tenant 1 does not have");
}

TEST_F(Passes, CanBeTheOnlyCredentialOfATenant) {
  inband_.credentials().set_require_token(false);
  EXPECT_EQ(enroll("a/b/c/token", {}).status(), agent::OK);
  EXPECT_EQ(enroll("a/b/c/none", {.sign = false}).status(), agent::OK);
  EXPECT_EQ(use(pass()), "OK");
  tenants_[1].tokens = false;
  set_keys(kKey, {});
  EXPECT_EQ(registry_.agents().size(), 1U);
  EXPECT_THAT(enroll("a/b/c/token", {}).message(), HasSubstr("accepts only passes"));
  EXPECT_EQ(enroll("a/b/c/none", {.sign = false}).status(), agent::BAD_TOKEN);
  EXPECT_EQ(inband_.credentials().refused()[Denial::kTokensOff], 2U);
  EXPECT_EQ(use(pass()), "OK");
}

TEST_F(Passes, ALeaseWithoutProofEndsWhenTokensAreRequired) {
  inband_.credentials().set_require_token(false);
  EXPECT_EQ(enroll("a/b/c/none", {.sign = false}).status(), agent::OK);
  set_keys(kKey, {});
  EXPECT_TRUE(has("a/b/c/none"));
  inband_.credentials().set_require_token(true);
  set_keys(kKey, {});
  EXPECT_FALSE(has("a/b/c/none"));
}

TEST_F(Passes, ALeaseOfAnEarlierReleaseEndsWithAnyKey) {
  add_lease(0, {.tenant = 1});
  set_keys(kKey, {});
  set_keys(kNewKey, kKey);
  EXPECT_EQ(registry_.agents().size(), 1U);
  set_keys(kNewKey, {});
  EXPECT_EQ(registry_.agents().size(), 0U);
}

TEST_F(Passes, ASweepWorksInSlicesAndCoversWhatChangesMeanwhile) {
  constexpr std::uint32_t kAgents = 3 * LeaseSweep::kEndedAtOnce;
  for (std::uint32_t i = 0; i < kAgents; ++i)
    add_lease(i, {.kind = CredentialKind::kToken, .tenant = 1, .key = 1 + i % 2});
  std::vector<std::size_t> left;  // at each `done`
  const auto search = [&](std::uint32_t last_key) {
    return LeaseSweep::Search{
        .concerns = [=](const Credential& credential) { return credential.key <= last_key; },
        .ends = [](const Agent& agent, const Credential&) { return agent.endpoint.port != 1; },
        .done = [&] { left.push_back(registry_.agents().size()); }};
  };
  registry_.sweep.start(Denial::kRevoked, search(1));
  EXPECT_TRUE(registry_.sweep.run(now()));
  EXPECT_EQ(registry_.agents().size(), kAgents - LeaseSweep::kEndedAtOnce);
  registry_.sweep.start(Denial::kRevoked, search(2));
  EXPECT_GE(sweep(), 2);
  ASSERT_EQ(left.size(), 2U);
  EXPECT_EQ(left[1], 1U);
  EXPECT_EQ(registry_.sweep.ended()[Denial::kRevoked], kAgents - 1);
}

}  // namespace
}  // namespace sluice::controlplane::passes_test
