// Agents with many capabilities: the library's session against the registry, in virtual time.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include <random>

#include "controlplane/state/records/agent_record.hpp"
#include "sdk/core/session/session.hpp"
#include "sluice/base/traits.hpp"
#include "tests/unit/controlplane/registry/inband_fixture.hpp"

namespace sluice::controlplane {
namespace {

using testing::HasSubstr;
using Names = std::vector<std::string>;

Names tools(std::size_t count, std::size_t bytes = 36) {
  Names names;
  for (std::size_t i = 0; i < count; ++i)
    names.emplace_back(fmt::format("crm/{:04}", i)).resize(bytes, 'x');
  return names;
}

class LongListTest : public InBandTest {
 protected:
  static constexpr const char* kName = "acme/prod/crm/1";

  static agentlib::Identity identity() {
    agentlib::Identity identity;
    EXPECT_TRUE(set_identity(identity, "name", kName));
    EXPECT_TRUE(set_identity(identity, "tenant", "1"));
    EXPECT_TRUE(set_identity(identity, "routers", "10.0.0.1"));
    identity.token = agent::make_token(bytes_in(kKey), 1, id_of_name(kName));
    EXPECT_TRUE(check_identity(identity));
    return identity;
  }
  static std::span<const std::uint8_t> bytes_in(std::string_view text) {
    return {reinterpret_cast<const std::uint8_t*>(text.data()), text.size()};
  }
  void deliver(std::string_view request) {
    const auto parts = read_signed(request.substr(kEnvelopeBytes)).value_or(SignedParts{});
    if (is_old_ && !agent::Register().ParseFromString(std::string(parts.body))) {
      auto envelope = load<Envelope>(request.data());
      envelope.type = std::to_underlying(MessageType::kRegisterReply);
      session_.input(0, envelope, ProtobufWriter().number(1, agent::BAD_REQUEST).take(), now_ns_);
      return;
    }
    const auto reply =
        inband_.handle(*parse_endpoint("10.0.0.2:7601"), bytes_in(request), now()).reply;
    if (reply.empty() || is_lost_(reply.size())) return;
    session_.input(0, load<Envelope>(reply.data()),
                   std::string(reply.begin() + kEnvelopeBytes, reply.end()), now_ns_);
  }
  // Returns the number of datagrams that the agent sends in this time.
  std::size_t run(std::uint64_t ms = 1) {
    std::size_t sent = 0;
    for (; ms != 0; --ms, now_ns_ += kNsPerMs) {
      while (session_.next_ns() <= now_ns_) {
        const auto request = session_.next({now_ns_, now().realtime_ns});
        if (!request) break;
        ++sent;
        EXPECT_LE(request->bytes.size(), 1472U);
        if (!is_lost_(request->bytes.size())) deliver(request->bytes);
      }
    }
    return sent;
  }
  // Returns the text of the error, if there is one.
  std::string offer(const Names& names, std::uint64_t ms = 1) {
    if (const Status ok = session_.begin_trial(names, now_ns_); !ok) return ok.error().message();
    run(ms);
    const Status ok = session_.end_trial(now_ns_);
    return ok ? "" : ok.error().message();
  }
  std::size_t renew(std::uint64_t ms = 1) {
    session_.renew(now_ns_);
    return run(ms);
  }
  std::uint32_t slot() const { return registry_.agents().find(id_of_name(kName)); }
  Names registered() const {
    const AgentTable& agents = registry_.agents();
    return slot() == kNoIndex ? Names()
                              : agents.capabilities().names_of(agents.at(slot()).capabilities);
  }

  agentlib::Session session_{identity(), 1472};
  std::function<bool(std::size_t bytes)> is_lost_ = [](std::size_t) { return false; };
  bool is_old_ = false;
};

TEST_F(LongListTest, TheListIsSentOnlyToARouterThatLacksIt) {
  ASSERT_EQ(offer(tools(500)), "");
  EXPECT_EQ(registered(), tools(500));
  EXPECT_EQ(renew(), 1U);
  ASSERT_TRUE(registry_.directory.remove(id_of_name(kName)));
  EXPECT_EQ(renew(), 19U);
  EXPECT_EQ(registered(), tools(500));
  session_.leave(now_ns_);
  EXPECT_EQ(run(), 1U);
  EXPECT_EQ(registered(), Names());
}

TEST_F(LongListTest, AListGrowsOneNameAtATime) {
  for (const std::string& name : tools(40, 200))
    ASSERT_EQ(offer({name}), "");
  EXPECT_EQ(registered(), tools(40, 200));
}

TEST_F(LongListTest, LossNeverLeavesAPartOfTheList) {
  std::mt19937 random(1);
  is_lost_ = [&](std::size_t) { return random() % 10 == 0; };
  ASSERT_TRUE(session_.serve_all(tools(500), now_ns_));
  for (int round = 0; round < 50; ++round) {
    renew();
    for (int ms = 0; ms < 5000 && slot() == kNoIndex; ++ms)
      run();
    ASSERT_EQ(registered(), tools(500)) << round;
    run(2000);
    ASSERT_TRUE(registry_.directory.remove(id_of_name(kName)));
  }
}

TEST_F(LongListTest, APathThatDropsAllPartsIsNotFlooded) {
  ASSERT_EQ(offer({"a"}), "");
  is_lost_ = [](std::size_t bytes) { return bytes > 500; };
  ASSERT_TRUE(session_.serve_all(tools(500), now_ns_));
  EXPECT_LT(run(5000), 200U);
  EXPECT_EQ(registered(), Names{"a"});
}

TEST_F(LongListTest, AnOldRouterRefusesTheWholeListAndKeepsTheAgent) {
  is_old_ = true;
  ASSERT_EQ(offer(tools(32)), "");
  EXPECT_THAT(offer({"a", "b"}), HasSubstr("at most 32 capabilities"));
  EXPECT_EQ(registered(), tools(32));
  EXPECT_TRUE(session_.is_registered() && session_.is_confirmed());
}

TEST_F(LongListTest, BothEndsNameTheLimits) {
  EXPECT_THAT(offer(tools(1001)), HasSubstr("at most 1000 capabilities"));
  EXPECT_THAT(offer(tools(601, 100)), HasSubstr("at most 60000 bytes"));
  EXPECT_FALSE(session_.offers_any());
  EXPECT_THAT(enroll(kName, {}, tools(1001)).message(), HasSubstr("at most 1000 capabilities"));
  EXPECT_THAT(enroll(kName, {}, tools(601, 100)).message(), HasSubstr("at most 60000 bytes"));
}

TEST_F(LongListTest, TheLargestAgentCanBeDrained) {
  ASSERT_EQ(offer(tools(1000, 60)), "");
  ASSERT_TRUE(registry_.directory.set_capability(slot(), std::string(kDrainingName), true));
  EXPECT_EQ(renew(), 1U);
  EXPECT_TRUE(session_.is_registered());
  EXPECT_TRUE(is_draining(registry_.agents(), slot()));
}

TEST_F(LongListTest, AgentsOfAllSizesAreStored) {
  for (const std::size_t count : {33U, 254U, 255U, 256U, 1000U}) {
    ASSERT_EQ(offer(tools(count, 60)), "");
    const auto stored = std::get<StoredAgent>(stored_of(registry_, id_of_name(kName), 1, now()));
    std::vector<std::uint8_t> record;
    encode_agent(stored, record);
    EXPECT_LE(record.size(), 65535U) << "the largest record of the store";
    const auto back = decode_agent(stored.id, 1, record);
    ASSERT_TRUE(back) << back.error().message();
    EXPECT_EQ(std::get<StoredAgent>(*back).capabilities, stored.capabilities);
  }
}

TEST_F(LongListTest, AQueryListsAllReplicas) {
  for (const char* name : {"acme/prod/crm/1", "acme/prod/crm/2", "acme/prod/crm/3"})
    ASSERT_EQ(enroll(name, {}, tools(500)).status(), agent::OK);
  agent::Resolve query;
  query.set_capability(tools(500).back());
  const auto reply = resolve(kName, query);
  ASSERT_EQ(reply.members_size(), 3);
  EXPECT_THAT(reply.members(2).capabilities(), testing::ElementsAre(query.capability()));
}

TEST_F(LongListTest, AQueryByIdKeepsTheNamesThatDecideMembership) {
  Names names = tools(500);
  names.insert(names.end(), {"gpu", "mcp/crm", "zoo/a"});
  ASSERT_EQ(enroll(kName, {}, names).status(), agent::OK);
  const Id id = id_of_name(kName);
  agent::Resolve query;
  query.set_id(id.bytes.data(), id.bytes.size());
  const auto has = [&](const std::string& name) {
    const auto reply = resolve(kName, query);
    return std::ranges::count(reply.members(0).capabilities(), name) == 1;
  };
  EXPECT_TRUE(has("gpu"));
  EXPECT_TRUE(has("mcp/crm"));
  EXPECT_FALSE(has("zoo/a"));
  query.set_member_of("crm/* and zoo/* and not " + names[499]);
  EXPECT_TRUE(has("zoo/a"));
  EXPECT_TRUE(has(names[499]));
}

TEST_F(LongListTest, UploadsIgnoreStrayPartsAndReplays) {
  ListUploads uploads(registry_.agents());
  const auto at = [](std::uint64_t ns) { return Requester{id_of_name(kName), 1, {}, ns}; };
  const std::string digest = agent::digest_of_list("a\nb\n");
  uploads.add(at(1), digest, 0, "x\n");
  EXPECT_EQ(uploads.open(at(2), digest, 0), 0U);
  uploads.add(at(3), "other", 0, "x\n");
  uploads.add(at(4), digest, 2, "b\n");
  uploads.add(at(5), digest, 0, "a\n");
  uploads.add(at(5), digest, 0, "a\n");
  uploads.add(at(6), digest, 2, std::string(agent::kMaxListBytes, 'x'));
  EXPECT_FALSE(uploads.open(at(1), "other", 0));
  EXPECT_FALSE(uploads.find(at(7), digest));
  EXPECT_EQ(uploads.open(at(7), digest, 0), 2U);
  uploads.add(at(8), digest, 2, "b\n");
  EXPECT_EQ(uploads.find(at(9), digest), (Names{"a", "b"}));
}

TEST_F(LongListTest, ATenantLeavesRoomForTheUploadsOfOthers) {
  ListUploads uploads(registry_.agents());
  std::size_t opened = 0;
  for (const std::string& name : tools(ListUploads::kMaxUploads))
    if (uploads.open({id_of_name(name), 1, {}, 1}, "digest", 0)) ++opened;
  EXPECT_EQ(opened, ListUploads::kMaxUploads / 2);
  EXPECT_TRUE(uploads.open({id_of_name(kName), 2, {}, 1}, "digest", 0));
  EXPECT_TRUE(uploads.open({id_of_name(kName), 1, {}, 1}, "digest", 5 * kNsPerSecond));
}

}  // namespace
}  // namespace sluice::controlplane
