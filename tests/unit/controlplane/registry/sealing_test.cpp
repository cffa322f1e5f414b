// The router's part in sealed calls: vouchers, who may register, and who is asked to do so again.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstddef>

#include "controlplane/registry/renewals.hpp"
#include "sluice/agent/voucher.hpp"
#include "tests/unit/controlplane/registry/inband_fixture.hpp"

namespace sluice::controlplane::sealing_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

constexpr std::string_view kOtherKey = "fedcba9876543210fedcba9876543210";
constexpr std::uint64_t kHourNs = 3600 * kNsPerSecond;

std::span<const std::uint8_t> bytes_of(std::string_view text) {
  return {reinterpret_cast<const std::uint8_t*>(text.data()), text.size()};
}
std::string text_of(std::span<const std::uint8_t> bytes) {
  return {bytes.begin(), bytes.end()};
}

class Sealing : public InBandTest {
 protected:
  Sealing() {
    wired_.on_answer = [this](const link::Beat&, const Envelope&) { was_told_ = true; };
    tenants_[2].token_key = kOtherKey;
    claims_ = {.tenant = 1,
               .service = "acme/prod/web",
               .id = 7,
               .issued_s = now_s(),
               .expires_s = now_s() + 86'400};
  }

  std::uint32_t now_s() const {
    return static_cast<std::uint32_t>(now().realtime_ns / kNsPerSecond);
  }
  agent::Pass pass(std::string_view key = kKey) const {
    return agent::parse_pass(agent::make_pass(bytes_of(key), claims_).value()).value();
  }
  static Id id_of(char instance) { return id_of_name(std::string("acme/prod/web/") + instance); }
  static Endpoint endpoint_of(char instance) {
    return {parse_endpoint("10.0.0.2:1").value().address, static_cast<std::uint16_t>(instance)};
  }

  InBand::Outcome send(const agent::Pass& with, char instance, MessageType type,
                       const std::string& body) {
    now_ns_ += kNsPerMs;
    auto bytes = message(std::string("acme/prod/web/") + instance, {},
                         {.type = type, .tenant = with.claims.tenant, .sign = false});
    auto envelope = load<Envelope>(bytes.data());
    envelope.message_type.set(kKnowsHeartbeats);
    agent::Signed proof;
    proof.set_body(body);
    proof.set_mac(mac_ = text_of(agent::make_mac(with.secret, envelope, body)));
    proof.set_claims(with.bytes);
    proof.set_instance(std::string(1, instance));
    const std::string payload = proof.SerializeAsString();
    envelope.payload_length.set(static_cast<std::uint16_t>(payload.size()));
    sluice::store(bytes.data(), envelope);
    bytes.insert(bytes.end(), payload.begin(), payload.end());
    return inband_.handle(endpoint_of(instance), bytes, now(), {}, std::nullopt,
                          link::kFairlyMetered | link::kGuardedPort);
  }
  agent::RegisterReply join(const agent::Pass& with, char instance = 'a', bool seals = true) {
    agent::Register body;
    body.set_name(std::string("acme/prod/web/") + instance);
    body.set_seals(seals);
    return parse<agent::RegisterReply>(
        send(with, instance, MessageType::kRegister, body.SerializeAsString()),
        MessageType::kRegisterReply);
  }
  agent::ResolveReply ask(const agent::Pass& with, std::uint32_t tenant, char instance = 'a') {
    agent::Resolve body;
    body.set_trust(tenant);
    const auto outcome = send(with, instance, MessageType::kResolve, body.SerializeAsString());
    EXPECT_LE(outcome.reply.size(), kEnvelopeBytes + 1200);
    return parse<agent::ResolveReply>(outcome, MessageType::kResolveReply);
  }
  agent::Trust trust(const agent::Pass& with, std::uint32_t tenant, char instance = 'a') {
    const auto reply = ask(with, tenant, instance);
    EXPECT_EQ(reply.status(), agent::OK) << reply.message();
    EXPECT_EQ(reply.trust_mac(), text_of(agent::trust_mac(with.secret, mac_, reply.trust())));
    agent::Trust read;
    EXPECT_TRUE(read.ParseFromString(reply.trust()));
    EXPECT_EQ(read.tenant(), tenant);
    return read;
  }
  // Whether another agent would take the voucher from the holder of this pass.
  static bool vouches(const agent::Trust& trust, const agent::Pass& holder) {
    const auto voucher = agent::read_voucher(trust.voucher());
    const auto key = agent::detail::public_key_of(
        agent::detail::private_key(EVP_PKEY_X25519, agent::static_secret(holder.secret)));
    return voucher && key && voucher->claims == holder.bytes &&
           std::ranges::any_of(trust.signers(), [&](const agent::Signer& signer) {
             return signer.key() == voucher->key &&
                    agent::is_signed(*voucher, load<agent::PublicKey>(signer.public_key().data()),
                                     *key);
           });
  }

  void reload() {
    renewals_.configure({.seal_terms = seal_terms_of(tenants_)});
    inband_.credentials().review();
    while (registry_.sweep.run(now())) {
    }
  }
  // Returns those of the instances that are told to register.
  std::string beat(std::string_view instances) {
    std::string told;
    now_ns_ += kNsPerSecond;
    for (const char instance : instances) {
      link::Beat one{};
      one.agent = id_of(instance);
      one.remote = endpoint_of(instance).address;
      one.udp_port = endpoint_of(instance).port;
      one.tenant = 1;
      renewals_.take({&one, 1}, now());
      if (std::exchange(was_told_, false)) told += instance;
    }
    return told;
  }
  std::array<std::uint64_t, 3> yes_no_unknown() const {
    const Leases& leases = registry_.leases;
    return {leases.count(1, Seals::kYes), leases.count(1, Seals::kNo),
            leases.count(1, Seals::kUnknown)};
  }

  agent::PassClaims claims_;
  std::string mac_;  // of the last request
  bool was_told_ = false;
  Renewals& renewals_ = wired_.renewals;
};

TEST_F(Sealing, AVoucherIsSignedOnceAnHourForAllInstances) {
  tenants_[1].seal = Seal::kOffered;
  tenants_[1].seal_readable = true;
  const agent::Pass web = pass();
  EXPECT_EQ(join(web).seal(), agent::SEAL_OFFERED);
  const agent::Trust first = trust(web, 1);
  EXPECT_TRUE(vouches(first, web));
  EXPECT_EQ(first.seal(), agent::SEAL_OFFERED);
  EXPECT_TRUE(first.readable());
  EXPECT_EQ(trust(web, 1, 'b').voucher(), first.voucher());
  EXPECT_EQ(inband_.vouchers().counters().signatures, 1U);
  const auto until_s = [](const agent::Trust& one) {
    return agent::read_voucher(one.voucher()).value_or(agent::Voucher{}).until_s;
  };
  EXPECT_EQ(until_s(first), (now_s() / 3600 + 3) * 3600);
  now_ns_ += kHourNs;
  EXPECT_EQ(until_s(trust(web, 1)), until_s(first) + 3600);
  claims_.expires_s = now_s() + 10;
  EXPECT_EQ(until_s(trust(pass(), 1)), claims_.expires_s);
  EXPECT_FALSE(vouches(trust(pass(), 1), web));
}

TEST_F(Sealing, AVoucherIsOfTheKeyThatMadeThePass) {
  const agent::Pass old = pass();
  EXPECT_EQ(trust(old, 1).signers_size(), 1);
  tenants_[1].previous_token_key = std::exchange(tenants_[1].token_key, std::string(kOtherKey));
  for (const agent::Pass& one : {old, pass(kOtherKey)}) {
    const agent::Trust answer = trust(one, 1);
    EXPECT_EQ(answer.signers_size(), 2);
    EXPECT_EQ(agent::read_voucher(answer.voucher()).value_or(agent::Voucher{}).key, one.claims.key);
    EXPECT_TRUE(vouches(answer, one));
  }
  tenants_[1].previous_token_key.clear();
  EXPECT_EQ(ask(old, 1).status(), agent::BAD_TOKEN);
  EXPECT_EQ(trust(pass(kOtherKey), 1).signers_size(), 1);
}

TEST_F(Sealing, TenantsLearnOfEachOtherIfOneMayAddressTheOther) {
  const agent::Pass caller = pass();
  const agent::Trust called = trust(caller, 2);
  EXPECT_EQ(called.voucher(), "");
  ASSERT_EQ(called.signers_size(), 1);
  EXPECT_EQ(called.signers(0).public_key(),
            text_of(agent::signer_key(bytes_of(kOtherKey)).value_or(agent::PublicKey{})));
  EXPECT_THAT(called.offers(), ElementsAre("**"));
  tenants_[1].allow_only[2] = {"translate/**", "pay"};
  EXPECT_THAT(trust(caller, 2).offers(), ElementsAre("translate/**", "pay"));
  tenants_[1].allow_only[2].assign(20, std::string(100, 'x'));
  EXPECT_THAT(trust(caller, 2).offers(), ElementsAre("**"));
  for (const std::uint32_t stranger : {0U, 3U, 4U, 65'537U})
    EXPECT_EQ(ask(caller, stranger).status(), agent::NOT_FOUND) << stranger;

  claims_.tenant = 2;
  const agent::Trust calling = trust(pass(kOtherKey), 1, 'b');
  EXPECT_EQ(calling.signers_size(), 1);
  EXPECT_EQ(calling.offers_size(), 0);
}

TEST_F(Sealing, NeitherATokenNorARevokedPassGetsAVoucher) {
  agent::Resolve body;
  body.set_trust(1);
  EXPECT_EQ(resolve("a/b/c/d", body).status(), agent::BAD_TOKEN);
  EXPECT_TRUE(vouches(trust(pass(), 1), pass()));
  const std::vector service{Revoked::parse("acme/prod/web/*").value_or(Revoked{})};
  ASSERT_TRUE(registry_.revocations.revoke(
      service, {.tenant = 1, .user = "root", .now_ns = now().realtime_ns}));
  const auto reply = ask(pass(), 1);
  EXPECT_EQ(reply.status(), agent::BAD_TOKEN);
  EXPECT_EQ(reply.trust(), "");
}

TEST_F(Sealing, RequiredEndsAndRefusesThoseWhoCannot) {
  join(pass(), 'a');
  join(pass(), 'b', false);
  enroll("a/b/c/token", {});
  enroll("a/b/c/other", {.tenant = 2, .key = kOtherKey});
  EXPECT_THAT(yes_no_unknown(), ElementsAre(1, 2, 0));
  tenants_[1].seal = Seal::kRequired;
  reload();
  EXPECT_THAT(yes_no_unknown(), ElementsAre(1, 0, 0));
  EXPECT_EQ(registry_.agents().size(), 2U);
  EXPECT_EQ(join(pass(), 'a').seal(), agent::SEAL_REQUIRED);
  EXPECT_THAT(join(pass(), 'b', false).message(), HasSubstr("give it the library of release"));
  EXPECT_THAT(enroll("a/b/c/token", {}).message(), HasSubstr("sluice pass create"));
  EXPECT_EQ(inband_.credentials().refused()[Denial::kSealNeeded], 2U);

  tenants_[1].seal = Seal::kOff;
  claims_.sealed = true;
  EXPECT_THAT(join(pass(), 'b', false).message(), HasSubstr("of acme/prod/web requires sealed"));
  EXPECT_EQ(join(pass(), 'b').status(), agent::OK);
}

TEST_F(Sealing, OnlyTheClaimCallLeavesTheGateway) {
  const auto works = [this] { return join(pass()).status() == agent::OK; };
  claims_.call = {"pay"};
  tenants_[1].seal = Seal::kRequired;
  tenants_[2].seal = Seal::kOffered;
  EXPECT_FALSE(works());
  tenants_[2].seal = Seal::kRequired;
  EXPECT_TRUE(works());
  claims_.tools = {"github/get_*"};
  EXPECT_FALSE(works());
  claims_.tools.clear();
  claims_.users = true;
  EXPECT_FALSE(works());
  claims_.tools = {"github/get_*"};
  inband_.credentials().set_gateways({endpoint_of('a').address});
  EXPECT_TRUE(works());
}

TEST_F(Sealing, AChangeAsksThoseWhoSealToRegisterOnce) {
  join(pass(), 'a');
  join(pass(), 'b', false);
  const auto told_after = [this](const auto& change) {
    change();
    reload();
    std::string told = beat("ab");
    for (const char instance : told)
      join(pass(), instance);
    EXPECT_EQ(beat("ab"), "");
    return told;
  };
  TenantInfo& own = tenants_[1];
  EXPECT_EQ(told_after([&] { own.allow.clear(); }), "") << "it does not seal";
  EXPECT_EQ(told_after([&] { own.seal = Seal::kOffered; }), "a");
  EXPECT_EQ(told_after([&] { own.seal_readable = true; }), "a");
  EXPECT_EQ(told_after([&] { own.previous_token_key = "another"; }), "a");
  EXPECT_EQ(told_after([&] { own.rate_per_second = 5; }), "");
  EXPECT_EQ(told_after([&] { tenants_[2].previous_token_key = "unrelated"; }), "");
  EXPECT_EQ(told_after([&] { tenants_[2].allow = {1}; }), "a");
  EXPECT_EQ(told_after([&] { tenants_[2].previous_token_key.clear(); }), "a");
  EXPECT_EQ(told_after([&] { own.allow = {2}; }), "a");
  EXPECT_EQ(told_after([&] { own.allow_only[2] = {"pay"}; }), "a");
  EXPECT_EQ(told_after([&] { own.seal = Seal::kOff; }), "a");
}

TEST_F(Sealing, ARestoredLeaseIsUnknownUntilItsAgentIsAsked) {
  tenants_[1].seal = Seal::kRequired;
  for (const char instance : {'a', 't'}) {
    const auto claimed = registry_.directory.claim({.id = id_of(instance),
                                                    .tenant = 1,
                                                    .kind = AgentKind::kRegistered,
                                                    .endpoint = endpoint_of(instance)},
                                                   ClaimSource::kStore, now_s());
    ASSERT_TRUE(claimed);
    const Credential credential{
        .kind = instance == 'a' ? CredentialKind::kPass : CredentialKind::kToken,
        .tenant = 1,
        .key = agent::key_id(bytes_of(kKey))};
    registry_.leases.restore(claimed->slot,
                             {.granted_s = 30,
                              .renewed_realtime_ns = now().realtime_ns + kHourNs / 2,
                              .credential = credential},
                             now());
  }
  EXPECT_THAT(yes_no_unknown(), ElementsAre(0, 1, 1));
  reload();
  EXPECT_THAT(yes_no_unknown(), ElementsAre(0, 0, 1));
  EXPECT_EQ(beat("a"), "a");
  join(pass());
  EXPECT_THAT(yes_no_unknown(), ElementsAre(1, 0, 0));
  EXPECT_EQ(beat("a"), "");
}

}  // namespace
}  // namespace sluice::controlplane::sealing_test
