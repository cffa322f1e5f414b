// Somebody on the path changes, repeats and forges datagrams: none reaches a handler, each is
// counted, and honest calls go on.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/unit/include/sdk/sealed_net.hpp"

namespace sluice::agentlib::sealed::input_test {
namespace {

class SealedInput : public testing::Test, protected Net {
 protected:
  SealedInput() {
    on_path = [this](std::string& datagram) { return seen_.push_back(datagram), true; };
    EXPECT_EQ(call(web_, "@pay", "first").failure.reason, SLUICE_OK);
    run(100);
  }
  void TearDown() override {
    run(100);
    EXPECT_EQ(pay_.handled.size(), 1U);
    EXPECT_EQ(call(web_, "@pay", "last").failure.reason, SLUICE_OK);
    EXPECT_EQ(call(start("acme/prod/web/new"), "@pay", "last").failure.reason, SLUICE_OK);
  }

  std::string first_seen(OptionKind kind) const {
    return *std::ranges::find_if(seen_, [&](const std::string& one) { return has(one, kind); });
  }
  static std::uint64_t dropped(Agent& agent) {
    std::uint64_t sum = 0;
    for (const sluice_counter& one : agent.driver.engine().counters())
      if (std::string_view(one.name).starts_with("dropped_")) sum += one.value;
    return sum;
  }

  Agent& pay_ = start("acme/prod/pay/1", {"pay"});
  Agent& web_ = start("acme/prod/web/1");
  std::vector<std::string> seen_;
};

TEST_F(SealedInput, EachChangedBit) {
  std::string piece;
  on_path = [&](std::string& datagram) { return piece = datagram, false; };
  submit(web_, "acme/prod/pay/1", "second", SLUICE_ANSWER_WANTED, 1);
  web_.driver.send(now_ns);
  run(1);
  const std::string whole = piece;
  ASSERT_TRUE(has(whole, OptionKind::kSeal));
  for (std::size_t bit = 0; bit < 8 * whole.size(); ++bit) {
    const std::size_t at = bit / 8;
    if (at == offsetof(Envelope, class_and_lifetime) || at == offsetof(Envelope, hop_limit))
      continue;
    std::string changed = whole;
    changed[at] = static_cast<char>(changed[at] ^ 1 << bit % 8);
    const std::uint64_t before = dropped(pay_);
    pay_.driver.take(0, bytes_in(changed), now_ns);
    if (at != offsetof(Envelope, type)) {
      ASSERT_GT(dropped(pay_), before) << bit;
    }
  }
  run(2000);
  on_path = [](std::string&) { return true; };
}

TEST_F(SealedInput, TheWholeRecordingAgain) {
  for (const std::uint64_t after_ms : {0, 10'000, 400'000}) {
    run(after_ms);
    const std::uint64_t before = dropped(pay_);
    for (const std::string& datagram : std::vector(seen_))
      inject(datagram);
    EXPECT_GT(dropped(pay_), before);
  }
  EXPECT_GT(pay_.counter("dropped_replay"), 0U);
}

TEST_F(SealedInput, ACopiedHelloOpensNothing) {
  std::string hello = first_seen(OptionKind::kHello);
  inject(hello);
  EXPECT_EQ(web_.counter("dropped_replay"), 1U);
  hello[kEnvelopeBytes + sizeof(ChannelOption) + sizeof(Frame)] ^= 1;  // another ephemeral key
  inject(hello);
  run(11'000);
  EXPECT_EQ(web_.counter("dropped_handshake"), 1U);
  EXPECT_EQ(web_.counter("channels"), 1U);
}

TEST_F(SealedInput, ASecondHostWithTheAgentsAddress) {
  EngineOptions options = web_.driver.engine().options();
  options.incarnation += 1;
  Engine forger(options);
  const Datagram::Head overheard =
      pay_.driver.engine().transport().head_for(web_.id, FrameKind::kAccept, now_ns);
  forger.input(std::as_bytes(std::span(&overheard, 1)), now_ns);
  for (const std::uint32_t flags : {+SLUICE_REPEATABLE, 0})
    forger.submit({.to = target_of(flags != 0 ? "@pay" : "acme/prod/pay/1"), .flags = flags},
                  now_ns);
  const auto forge = [&](const Datagram& out) {
    inject({reinterpret_cast<const char*>(&out.head), out.head_bytes});
  };
  for (Datagram out; forger.output(out, now_ns);)
    forge(out);
  forge(forger.post(target_of("@pay"), {}, 0, now_ns));
  EXPECT_EQ(pay_.counter("dropped_clear"), 3U);
}

TEST_F(SealedInput, VouchersThatHaveEndedOrAreOfAnother) {
  const auto soon_s = static_cast<std::uint32_t>((kEpochNs + now_ns) / kNsPerSecond + 60);
  std::string hello;
  on_path = [&](std::string& datagram) {
    return hello = has(datagram, OptionKind::kHello) ? datagram : hello, false;
  };
  // Returns the hello of a new agent to the member.
  const auto hello_of = [&](const char* name, const agent::PassClaims& claims) {
    Agent& agent = start(name, {}, claims);
    agent.driver.engine().probe(pay_.id, now_ns);
    run(1);
    return std::exchange(hello, {});
  };
  const auto is_answered = [&](const std::string& datagram) {
    const std::uint64_t before = pay_.counter("dropped_handshake");
    inject(datagram);
    run(10);  // the member may ask its router
    const bool is_counted = pay_.counter("dropped_handshake") != before;
    const std::size_t links = pay_.driver.channels().links();
    EXPECT_EQ(is_counted, links == 1);
    return !is_counted;
  };
  const std::string ending = hello_of("acme/prod/a/1", {.expires_s = soon_s});
  std::string other_tenant = hello_of("acme/prod/b/1", {.tenant = 2});
  std::string other_name = hello_of("acme/prod/c/1", {});
  const std::string good = other_name;
  vouching.key = 9;
  const std::string other_key = hello_of("acme/prod/d/1", {});
  vouching.key = 1;
  store(other_tenant.data() + offsetof(Envelope, tenant), Big16(1));
  store(other_name.data() + offsetof(Envelope, source), id_of_name("acme/prod/web/2"));
  std::string other_claims = good;
  other_claims[other_claims.find("acme/prod/c")] = 'b';
  store(other_claims.data() + offsetof(Envelope, source), id_of_name("bcme/prod/c/1"));
  run(61'000);
  for (const std::string& bad : {ending, other_tenant, other_name, other_key, other_claims})
    EXPECT_FALSE(is_answered(bad));
  EXPECT_TRUE(is_answered(good));
  on_path = [](std::string&) { return true; };
}

TEST_F(SealedInput, AFloodOfHellosAndOffersFromEverywhere) {
  std::string hello = first_seen(OptionKind::kHello);
  std::string offer = seen_.front();
  const std::size_t instance = hello.rfind(
                                   "\x12\x01"
                                   "1") +
                               1;
  hello.replace(instance, 2,
                "\x05"
                "00000");
  store(hello.data() + offsetof(Envelope, payload_length),
        Big16(static_cast<std::uint16_t>(hello.size() - kEnvelopeBytes - sizeof(ChannelOption))));
  on_path = [](std::string&) { return true; };
  for (int i = 10'000; i < 14'000; ++i) {
    const Id source = id_of_name("acme/prod/pay/" + std::to_string(i));
    hello.replace(instance + 1, 5, std::to_string(i));
    store(hello.data() + offsetof(Envelope, source), source);
    store(offer.data() + offsetof(Envelope, source), source);
    inject(hello);
    inject(offer);
  }
  EXPECT_EQ(web_.counter("dropped_handshake"), 3900U);
  EXPECT_LE(pay_.driver.channels().links(), SealLinks::kMaxUnopened + 1);
  EXPECT_EQ(pay_.driver.engine().status().peers, 1U);
  // The flood has used up what strangers get, but not what this call needs.
  start("acme/prod/other/1", {"other"});
  EXPECT_EQ(call(web_, "@other", "", SLUICE_ANSWER_WANTED, 5).failure.reason, SLUICE_OK);
  run(11'000);
  EXPECT_EQ(pay_.driver.channels().links(), 1U);
}

TEST_F(SealedInput, ForgedAnswersOfTheRouterTurnNothingOff) {
  vouching.seal = Seal::kOff;
  on_answer = [](std::string& datagram) {
    if (datagram[offsetof(Envelope, type)] == std::to_underlying(MessageType::kResolveReply))
      datagram.back() ^= 1;  // its MAC
  };
  Agent& strict = start("acme/prod/web/2", {}, agent::PassClaims{.sealed = true});
  run(60'000);
  for (Agent* agent : {&pay_, &web_, &strict})
    EXPECT_EQ(agent->driver.engine().sealing().mode, Seal::kRequired);
  vouching.seal = Seal::kRequired;
  on_answer = [](std::string&) {};
}

}  // namespace
}  // namespace sluice::agentlib::sealed::input_test
