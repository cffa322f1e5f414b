// Agents of every release read the replies to registrations, so their bytes must change only on
// purpose. The expected values were recorded before registration was divided into steps.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "sluice/agent/pass.hpp"
#include "sluice/base/text.hpp"
#include "tests/unit/controlplane/registry/inband_fixture.hpp"

namespace sluice::controlplane::recorded_replies_test {
namespace {

struct DistantRouters final : OtherRouters, AgentFinder {
  bool is_leaving() const override { return leaving; }
  bool allows_failback() const override { return true; }
  void expect_move(const Id& /*id*/) override { is_expecting = true; }
  bool is_alone() const override { return is_expecting; }
  std::uint64_t round_trip_ns() const override { return 80 * kNsPerMs; }
  bool have(const Id& /*id*/) const override { return false; }
  bool is_taken(const Id& /*id*/, std::uint16_t /*tenant*/) const override { return false; }
  void ask_for(const Requester& /*who*/, std::function<void(Answer)> /*done*/) override {}
  void find(const Sought& /*sought*/, std::function<void(FoundAgents)> /*done*/) override {}
  void find_names(const SoughtNames& /*sought*/,
                  std::function<void(FoundNames)> /*done*/) override {}
  std::string router_name(const Id& /*router*/) const override { return {}; }

  bool leaving = false;
  bool is_expecting = false;
};

class RecordedReplies : public InBandTest {
 protected:
  RecordedReplies() {
    tenants_[1].selectors = 10;
    body_.set_name("a/b/c/1");
    body_.set_router(to_.bytes.data(), to_.bytes.size());
  }
  std::vector<std::uint8_t> request() {
    now_ns_ += kNsPerMs;
    auto bytes = message(body_.name(), body_.SerializeAsString(), {});
    sluice::store(&bytes[offsetof(Envelope, message_type)], Big16(kKnowsHeartbeats));
    return bytes;
  }
  static std::string payload_of(const std::vector<std::uint8_t>& reply) {
    return reply.size() < kEnvelopeBytes ? "" : hex_of(std::span(reply).subspan(kEnvelopeBytes));
  }
  std::string reply(std::uint32_t marks = 0) {
    const auto bytes = request();
    return payload_of(inband_.handle(from_, bytes, now(), to_, std::nullopt, marks).reply);
  }

  const Endpoint from_ = parse_endpoint("10.0.0.2:7601").value_or(Endpoint());
  const IpAddress to_ = parse_ip("10.0.0.1").value_or(IpAddress());
  agent::Register body_;
  DistantRouters others_;
};

TEST_F(RecordedReplies, OfASingleRouter) {
  EXPECT_EQ(reply(),
            "181e200a2a10117240c22d4f8134b61acaf15ce396363204746573744a1200000000000000000000ffff"
            "0a0000021db16a1000000000000000000000ffff0a000001a20100d00101d80101");
  body_.set_standby(true);
  EXPECT_EQ(reply(link::kGuardedPort),
            "181e200a2a10117240c22d4f8134b61acaf15ce396363204746573744a1200000000000000000000ffff"
            "0a0000021db16a1000000000000000000000ffff0a00000172109812546511720000dba64792f8bebaab"
            "78901ca20100d00101d80101");
  body_.set_reports(true);
  wired_.renewals.configure({.wants_error_texts = true});
  tenants_[1].seal = Seal::kOffered;
  EXPECT_EQ(reply(link::kGuardedPort),
            "181e200a2a10117240c22d4f8134b61acaf15ce396363204746573744a1200000000000000000000ffff"
            "0a0000021db150016a1000000000000000000000ffff0a00000172109812546511720000dba64792f8be"
            "baab78901c820110d412546500000000232b06d2b62f9d37980105a20100a80101d00101d80101");
  wired_.reports.set_possible(false);
  EXPECT_EQ(reply(),
            "181e200a2a10117240c22d4f8134b61acaf15ce396363204746573744a1200000000000000000000ffff"
            "0a0000021db150016a1000000000000000000000ffff0a000001a20100d00101d80101");
}

TEST_F(RecordedReplies, OfARouterInACluster) {
  inband_.join_cluster(others_, others_);
  body_.set_reports(true);
  body_.set_standby(true);
  EXPECT_EQ(reply(link::kGuardedPort),
            "181e200a2a10117240c22d4f8134b61acaf15ce3963632047465737440014a1200000000000000000000"
            "ffff0a0000021db16a1000000000000000000000ffff0a000001721098125465117201001fe480410722"
            "847e78901ca20100b00150b80101d00101d80101");
  body_.set_standby(false);
  EXPECT_EQ(reply(link::kGuardedPort),
            "181e200a2a10117240c22d4f8134b61acaf15ce396363204746573744a1200000000000000000000ffff"
            "0a0000021db16a1000000000000000000000ffff0a00000172109812546511720000dba64792f8bebaab"
            "78901c820110d412546500000000232b06d2b62f9d37980105a20100b00150b80101d00101d80101");
  wired_.selectors.edit({.add = {{id_of_name("a/b/c/1"), id_of_name("a=1"), "a=1"}}},
                        [](const SelectorEdited& edited) { EXPECT_EQ(edited.added, 1U); });
  others_.leaving = true;
  body_.set_moving(true);
  EXPECT_EQ(reply(),
            "181e200a2a10117240c22d4f8134b61acaf15ce3963632047465737438014a1200000000000000000000"
            "ffff0a0000021db16a1000000000000000000000ffff0a000001820110c4045465000000006778d9b784"
            "71f745980105a20100b00150b80101c00101c80101d00101d80101");
  body_.set_name("a/b/c/2");
  EXPECT_EQ(reply(),
            "080912407468697320726f75746572206973206c656176696e672074686520636c75737465723b207265"
            "676973746572207769746820616e6f7468657220726f757465723801");
}

// receive() reads the real clock, but these replies contain no time.
TEST_F(RecordedReplies, ToAChangeOfSelectors) {
  now_ns_ = realtime_ns() - kRealtime;
  link::SlotHeader header{};
  header.remote = from_.address;
  header.remote_udp_port = from_.port;
  header.local = to_;
  body_.mutable_selectors()->add_add("a=1");
  inband_.receive(header, request());
  body_.clear_selectors();
  inband_.receive(header, request());
  ASSERT_EQ(wired_.sent.size(), 2U);
  EXPECT_EQ(payload_of(wired_.sent[0]),
            "181e200a2a10117240c22d4f8134b61acaf15ce396363204746573744a1200000000000000000000ffff"
            "0a0000021db16a1000000000000000000000ffff0a000001d00101d80101a20107180125c22fea5d");
  EXPECT_EQ(payload_of(wired_.sent[1]),
            "181e200a2a10117240c22d4f8134b61acaf15ce396363204746573744a1200000000000000000000ffff"
            "0a0000021db16a1000000000000000000000ffff0a000001a20107180125c22fea5dd00101d80101");
}

}  // namespace
}  // namespace sluice::controlplane::recorded_replies_test
