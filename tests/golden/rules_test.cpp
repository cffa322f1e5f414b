// Content rules in the pipeline: which messages they look at, and what each action does.
#include <gtest/gtest.h>

#include "dataplane/pipeline/active_rules.hpp"
#include "dataplane/rules/name_matches.hpp"
#include "sluice/wire/content.hpp"
#include "sluice/wire/terms.hpp"
#include "tests/golden/row.hpp"
#include "tests/unit/dataplane/rules/compiled_rules.hpp"

namespace sluice::golden {
namespace {

using dataplane::ActiveRules;
using link::RuleAction;
using link::RuleLine;

constexpr Host kMember{2, Family::kIpv4, 9};
const Id kCapability{{0xca, 0xfe}};
const Id kOtherCapability{{0xca, 0xfd}};  // of the receiver

Packet saying(std::string_view text) {
  Packet packet = World::message(kSender, World::agent_id(kReceiver));
  packet.payload.assign(text.begin(), text.end());
  return packet;
}

class Rules : public testing::Test {
 protected:
  Rules() {
    world_.add_agent(kSender);
    world_.add_agent(kReceiver);
    world_.add_agent(kMember);
    world_.add_group(kCapability, GroupPolicy::kRoundRobin, {kMember});
    world_.add_group(kOtherCapability, GroupPolicy::kRoundRobin, {kReceiver});
  }
  ~Rules() override {
    EXPECT_TRUE(world_.balanced()) << world_.counters();
    world_.tables().rules.store(nullptr);
  }

  void use(std::vector<RuleLine> rules) {
    for (RuleLine& rule : rules)
      rule.tenant = kTenant;
    auto set = dataplane::load_rules(
        dataplane::compile({.cycles = 1000, .rules = std::move(rules)}), 1, &names_);
    ASSERT_TRUE(set) << set.error().message();
    active_ = std::make_unique<ActiveRules>(std::move(*set));
    world_.tables().rules.store(active_.get());
  }
  // What comes out for one message.
  std::vector<Output> send(const Packet& packet, std::uint16_t port = 0) {
    world_.receive(port, {build(packet)});
    return world_.outputs();
  }
  static std::vector<Output> delivered(const Packet& packet) {
    return {{1, build(World::forwarded(packet, kReceiver))}};
  }
  std::uint64_t matches(std::size_t rule) const {
    return active_->set().worker(0).matches[rule].messages;
  }
  std::uint64_t scans() const { return active_->set().worker(0).scans[0].messages; }

  World world_;
  dataplane::NameMatches names_;
  std::unique_ptr<ActiveRules> active_;
};

TEST_F(Rules, DropOnlyWhatMatches) {
  use({{.pattern = "secret"}});
  EXPECT_EQ(send(saying("no harm")), delivered(saying("no harm")));
  EXPECT_TRUE(send(saying("a secret")).empty());
  EXPECT_NE(world_.counters().find("0.rule=1"), std::string::npos) << world_.counters();
  EXPECT_EQ(matches(0), 1u);
  EXPECT_EQ(scans(), 2u);
}

TEST_F(Rules, TheTermsSayWhetherTheTenantHasSome) {
  Packet ping = World::message(kSender, World::router_id());
  ping.envelope.type = std::to_underlying(MessageType::kEcho);
  ping.envelope.message_type.set(agent_frame::kMessageType);
  ping.envelope.sequence.set(0);
  const auto pong = [&](std::uint32_t given) {
    Packet turned = World::turned(ping);
    turned.envelope.type = std::to_underlying(MessageType::kEchoReply);
    turned.envelope.hop_limit = 64;
    turned.envelope.sequence.set(given);
    std::swap(turned.envelope.source, turned.envelope.destination);
    return std::vector<Output>{{0, build(turned)}};
  };
  EXPECT_EQ(send(ping), pong(1500 | terms::kNoRules | terms::kNoRate));
  use({{.pattern = "secret"}});
  EXPECT_EQ(send(ping), pong(1500 | terms::kNoRate));
}

TEST_F(Rules, SenderIsToldIfItAsked) {
  use({{.pattern = "secret"}});
  Packet packet = saying("a secret");
  packet.envelope.flags = message_flag::kNotify;
  const auto out = send(packet);
  ASSERT_EQ(out.size(), 1u);
  EXPECT_EQ(out[0].where, 0);
  const auto notice = load<Envelope>(out[0].bytes.data() + envelope_offset(packet));
  EXPECT_EQ(notice.type, static_cast<std::uint8_t>(MessageType::kNotice));
  EXPECT_EQ(notice.reason, static_cast<std::uint8_t>(NoticeReason::kRefused));
}

TEST_F(Rules, BurstIsScannedTogether) {
  use({{.pattern = "secret"}});
  std::vector<Bytes> frames;
  for (int i = 0; i < 40; ++i)
    frames.push_back(build(saying(i % 4 == 0 ? "a secret" : "no harm")));
  world_.receive(0, frames);
  EXPECT_EQ(world_.outputs().size(), 30u);
  EXPECT_EQ(matches(0), 10u);
}

TEST_F(Rules, ClassChangesTheEnvelopeAlone) {
  use({{.pattern = "urgent", .action = RuleAction::kClass, .traffic_class = 7}});
  Packet expected = saying("urgent");
  expected.envelope.set_class_and_lifetime(7, expected.envelope.lifetime_code());
  EXPECT_EQ(send(saying("urgent")), delivered(expected));
}

TEST_F(Rules, LimitLetsTheBurstThrough) {
  use({{.pattern = "chatty", .action = RuleAction::kLimit, .rate = 1, .burst = 3}});
  for (int i = 0; i < 3; ++i)
    EXPECT_EQ(send(saying("chatty")).size(), 1u);
  EXPECT_TRUE(send(saying("chatty")).empty());
  EXPECT_EQ(send(saying("silent")).size(), 1u);
  EXPECT_NE(world_.counters().find("0.rule_limit=1"), std::string::npos);
}

TEST_F(Rules, SingleMessagesCountOnceForTheRateLimit) {
  world_.limit({.rate_per_second = 1, .burst = 20});
  use({{.pattern = "order", .action = RuleAction::kCount}});
  for (int i = 0; i < 20; ++i)
    EXPECT_EQ(send(saying("an order")).size(), 1u) << i;
  EXPECT_TRUE(send(saying("an order")).empty());
}

TEST_F(Rules, WhatIsRefusedAnywayIsNotScanned) {
  world_.limit({.rate_per_second = 1, .burst = 2});
  use({{.pattern = "secret"}});
  Packet forged = saying("in the name of the tenant");
  ++forged.from_port;
  world_.receive(0, std::vector<Bytes>(64, build(forged)));
  EXPECT_EQ(scans(), 0u);
  for (int i = 0; i < 10; ++i)
    EXPECT_EQ(send(saying("no harm")).size(), i < 2 ? 1u : 0u);
  EXPECT_EQ(scans(), 2u);
  EXPECT_NE(world_.counters().find("0.rate_limited=8"), std::string::npos) << world_.counters();
}

Packet to_capability(Packet packet, const Id& capability = kCapability) {
  packet.envelope.destination = capability;
  packet.envelope.flags |= message_flag::kCapability;
  return packet;
}

TEST_F(Rules, SteerSendsToAMemberOfTheCapability) {
  use({{.pattern = "translate", .action = RuleAction::kSteer, .address = kCapability}});
  const Packet expected = to_capability(saying("translate this"));
  EXPECT_EQ(send(saying("translate this")),
            (std::vector<Output>{{2, build(World::forwarded(expected, kMember))}}));
  EXPECT_EQ(world_.worker_counters().drawn_again, 0u) << "the first choice could be used";
}

TEST_F(Rules, MirrorCopiesOneInSoMany) {
  use({{.pattern = "audit", .action = RuleAction::kMirror, .address = kCapability, .every = 2}});
  const Packet copy = to_capability(saying("audit me"));
  std::vector<Output> both = delivered(saying("audit me"));
  EXPECT_EQ(send(saying("audit me")), both);
  both.push_back({2, build(World::forwarded(copy, kMember))});
  EXPECT_EQ(send(saying("audit me")), both);
  EXPECT_EQ(send(saying("audit me")).size(), 1u);
}

TEST_F(Rules, CopiesThatCannotBeDeliveredAreNoDeadLetters) {
  world_.limit({.keeps_dead_letters = true});
  const Id nobodys{{0xca, 0xfc}};
  world_.add_group(nobodys, GroupPolicy::kRoundRobin, {});
  use({{.pattern = "audit", .action = RuleAction::kMirror, .address = nobodys}});
  EXPECT_EQ(send(saying("audit me")), delivered(saying("audit me")));
  EXPECT_NE(world_.counters().find("0.empty_group=1"), std::string::npos) << world_.counters();
  const Packet lost = to_capability(saying("no copy"), nobodys);
  EXPECT_EQ(send(lost), (std::vector<Output>{{kHold, build(lost)}}));
}

TEST_F(Rules, LookOnlyAtReadableDataOfAgents) {
  use({{.pattern = "secret"}});
  for (const std::uint8_t flag : {message_flag::kCompressed, message_flag::kEncrypted}) {
    Packet packet = saying("a secret");
    packet.envelope.flags = flag;
    EXPECT_EQ(send(packet).size(), 1u);
  }
  Packet other = saying("a secret");
  other.envelope.tenant.set(kTenant + 1);
  send(other);
  EXPECT_EQ(matches(0), 0u);
  EXPECT_EQ(scans(), 0u);
}

// A frame of the agents' library: version and kind, then offset, size and number of the key.
Packet frame(std::uint8_t kind, std::uint32_t offset, std::uint32_t whole, std::uint16_t key) {
  Packet packet = saying(std::string(agent_frame::kHeaderBytes, '\0') + "a secret");
  packet.envelope.message_type.set(agent_frame::kMessageType);
  packet.payload[0] = static_cast<std::uint8_t>(agent_frame::kVersion << 4 | kind);
  store(packet.payload.data() + agent_frame::kOffset, Big32(offset));
  store(packet.payload.data() + agent_frame::kWhole, Big32(whole));
  store(packet.payload.data() + agent_frame::kKey, Big16(key));
  return packet;
}

TEST_F(Rules, CountAndRefuseWhatTheyCannotRead) {
  use({{.pattern = "secret", .action = RuleAction::kCount}, {.unreadable = true}});
  for (const std::uint8_t flag : {message_flag::kCompressed, message_flag::kEncrypted}) {
    Packet packet = saying("no harm");
    packet.envelope.flags = flag;
    EXPECT_TRUE(send(packet).empty());
  }
  EXPECT_TRUE(send(frame(agent_frame::kPiece, 0, 8, 1)).empty()) << "with a payload key";
  EXPECT_EQ(send(saying("no harm")).size(), 1u);
  EXPECT_EQ(send(frame(agent_frame::kPiece, 1000, 2000, 0)).size(), 1u) << "a later piece";
  constexpr std::uint8_t kAck = 2;
  EXPECT_EQ(send(frame(kAck, 0, 0, 1)).size(), 1u);
  EXPECT_EQ(matches(1), 3u);
  EXPECT_EQ(active_->set().worker(0).unread[0].messages, 3u);
}

TEST_F(Rules, BeginBehindTheHeaderOfTheAgentsLibrary) {
  use({{.pattern = "^a secret"}});
  EXPECT_TRUE(send(frame(agent_frame::kPiece, 0, 8, 0)).empty());
  EXPECT_TRUE(send(frame(agent_frame::kOffer, 0, 99, 0)).empty());
  EXPECT_EQ(send(frame(agent_frame::kPiece, 8, 99, 0)).size(), 1u);  // not the first piece
  EXPECT_EQ(send(frame(agent_frame::kPiece, 0, 8, 1)).size(), 1u);   // encrypted
  EXPECT_EQ(send(frame(2, 0, 0, 0)).size(), 1u);                     // an acknowledgement
}

TEST_F(Rules, WhatTheLibrarySendsToOneAgentStaysThere) {
  use({{.pattern = "secret", .action = RuleAction::kSteer, .address = kCapability}});
  EXPECT_EQ(send(frame(agent_frame::kPiece, 0, 99, 0))[0].where, 1);
  EXPECT_EQ(send(frame(agent_frame::kPiece, 0, 8, 0))[0].where, 1);
  EXPECT_EQ(send(frame(agent_frame::kOffer, 0, 99, 0))[0].where, 1);
  EXPECT_EQ(send(to_capability(frame(agent_frame::kOffer, 0, 99, 0), kOtherCapability))[0].where,
            2);
}

TEST_F(Rules, ADestinationInTheRouteCacheIsSteeredToo) {
  use({{.pattern = "secret", .action = RuleAction::kSteer, .address = kCapability}});
  const Packet offer = to_capability(frame(agent_frame::kOffer, 0, 99, 0), kOtherCapability);
  for (int i = 0; i < 3; ++i)
    EXPECT_EQ(send(offer)[0].where, 2) << i;
}

// Offers to a capability may go elsewhere, but not the acknowledgements and pieces that follow.
TEST_F(Rules, EncryptedMessagesAreMatchedByTheirSenderOnly) {
  use({{.pattern = "", .action = RuleAction::kSteer, .address = kCapability}});
  const auto encrypted = [](std::uint8_t kind) {
    Packet packet = frame(kind, 0, 8, 1);
    packet.envelope.flags |= message_flag::kEncrypted;
    return packet;
  };
  EXPECT_EQ(send(to_capability(encrypted(agent_frame::kOffer), kOtherCapability))[0].where, 2);
  EXPECT_EQ(send(encrypted(agent_frame::kPiece))[0].where, 1);
  EXPECT_EQ(send(encrypted(2))[0].where, 1);  // an acknowledgement
}

TEST_F(Rules, SpoofedMessagesHaveNoEffect) {
  use({{.pattern = "audit", .action = RuleAction::kMirror, .address = kCapability}});
  Packet packet = saying("audit me");
  packet.from_port += 1;
  EXPECT_TRUE(send(packet).empty());
  EXPECT_EQ(matches(0), 0u);
}

TEST_F(Rules, ANamePatternCoversAnAgentWithoutNewRules) {
  const Id pattern{{1}};
  const Id sender = World::agent_id(kSender);
  use({{.from = std::vector{pattern}}});
  names_.add({sender, Id{{2}}, 1});
  EXPECT_EQ(send(saying("hello")).size(), 1u);
  names_.add({sender, pattern, 1});
  EXPECT_TRUE(send(saying("hello")).empty());
  names_.add({sender, pattern, 2});
  names_.sweep(2);
  EXPECT_TRUE(send(saying("hello")).empty());
  names_.remove(sender, pattern);
  EXPECT_EQ(send(saying("hello")).size(), 1u);
  EXPECT_FALSE(names_.contains(sender));
}

TEST_F(Rules, AHeldMessageIsDroppedIfItsDestinationTurnsOutToMatch) {
  const Id pattern{{1}};
  use({{.pattern = "allowed", .action = RuleAction::kCount}, {.to = std::vector{pattern}}});
  names_.add({World::agent_id(kReceiver), pattern, 1});
  world_.release(0, {build(saying("hello")), build(saying("allowed"))});
  EXPECT_EQ(world_.outputs(), delivered(saying("allowed")));
  EXPECT_EQ(matches(0), 0u) << "it was counted on arrival";
  EXPECT_EQ(matches(1), 1u);
}

TEST_F(Rules, TenantWaitsForItsRules) {
  const dataplane::RuleSet::Part rejected{.tenant = kTenant};
  active_ = std::make_unique<ActiveRules>(std::move(*dataplane::RuleSet::join({&rejected, 1}, 1)));
  world_.tables().rules.store(active_.get());
  EXPECT_TRUE(send(saying("no harm")).empty());
  EXPECT_NE(world_.counters().find("0.rules_loading=1"), std::string::npos);
}

TEST_F(Rules, ATenantThatWaitsDoesNotAffectAnother) {
  const std::array<std::uint32_t, 1> positions{0};
  const std::array parts{
      dataplane::RuleSet::Part{kTenant,
                               std::move(*dataplane::load_rules(dataplane::compile(
                                   {.rules = {{.tenant = kTenant, .pattern = "secret"}}}))),
                               positions},
      dataplane::RuleSet::Part{.tenant = kTenant + 1}};
  active_ = std::make_unique<ActiveRules>(std::move(*dataplane::RuleSet::join(parts, 1)));
  world_.tables().rules.store(active_.get());
  EXPECT_EQ(send(saying("no harm")), delivered(saying("no harm")));
  EXPECT_TRUE(send(saying("a secret")).empty());
  EXPECT_EQ(matches(0), 1u);
}

TEST_F(Rules, TraceNamesTheRule) {
  use({{.pattern = "none"}, {.pattern = "secret"}});
  world_.trace({}, World::agent_id(kReceiver), 1);
  send(saying("a secret"));
  const auto records = world_.records();
  ASSERT_EQ(records.size(), 1u);
  const auto& steps = records[0].record.step;
  EXPECT_EQ(steps[1].stage, link::TraceStage::kRules);
  EXPECT_EQ(steps[1].detail, 1u);
  EXPECT_EQ(records[0].record.final_reason, static_cast<std::uint8_t>(DropReason::kRule));
}

}  // namespace
}  // namespace sluice::golden
