// Routed tool calls: the function provides the replica and the slot, and its MCP server gets the
// request.
#include "sdk/core/engine/common/tool_call.hpp"
#include "sluice/base/names.hpp"
#include "tests/unit/include/sdk/service_fixture.hpp"

namespace sluice::agentlib::tool_calls_test {
namespace {

std::uint64_t address_of(std::string_view name) {
  return load<Big64>(id_of_name(name).bytes.data()).get();
}

class ToolCalls : public ServiceFixture, public Access::Registry {
 protected:
  ToolCalls() { capability_.id = id_of_name("shop/price"); }

  std::shared_ptr<const std::string> capability_of(std::uint64_t id_begin) const override {
    for (const std::string& name : offered_)
      if (address_of(name) >> 8 == id_begin >> 8) return std::make_shared<const std::string>(name);
    return nullptr;
  }
  bool may_answer(const PeerIdentity* /*member*/, std::string_view capability) const override {
    return capability != forbidden_;
  }

  Member& replica() {
    Member& added = member(100 * kNsPerMs);
    engine(added).access().consult(*this);
    engine(added).limit(address_of("shop/price"), 1);
    return added;
  }
  static CallOptions tool() {
    CallOptions options = options_for("@shop/price").value();
    options.flags = SLUICE_ANSWER_WANTED;
    options.type = tool_call::kRoutedType;
    return options;
  }
  void expect_misdirected(const Member& one) {
    run(kNsPerSecond);
    EXPECT_EQ(one.begun, 0U);
    ASSERT_EQ(failures_.size(), 1U);
    EXPECT_TRUE(tool_call::is_misdirected(true, failures_[0].reason, failures_[0].delivered));
    EXPECT_EQ(failures_[0].reason, SLUICE_DENIED) << "the function is not missing";
  }

  std::vector<std::string> offered_ = {"shop/price", "mcp/shop"};
  std::string forbidden_;
};

TEST_F(ToolCalls, TheServerGetsTheRequestInASlotOfTheFunction) {
  const Member& one = replica();
  ask(tool());
  run(10 * kNsPerMs);
  ask(capability_);
  ask(tool());
  run(50 * kNsPerMs);
  ASSERT_EQ(one.begun, 1U);
  EXPECT_EQ(one.running.begin()->second->sent_to, address_of("mcp/shop"));
  EXPECT_EQ(one.running.begin()->second->type, 0) << "a handler may pass the type on";
  run(260 * kNsPerMs);
  EXPECT_EQ(succeeded_, 3U);
}

TEST_F(ToolCalls, AReplicaWithoutTheServerGetsNothing) {
  offered_.pop_back();
  const Member& one = replica();
  ask(tool());
  expect_misdirected(one);
}

TEST_F(ToolCalls, AReplicaThatMayNotOfferTheServerGetsNothing) {
  forbidden_ = "mcp/shop";
  world_[asker_].access().consult(*this);
  const Member& one = replica();
  ask(tool());
  expect_misdirected(one);
}

TEST_F(ToolCalls, TheCallersOfTheServerApply) {
  const Member& one = replica();
  const std::vector<std::string> callers = {"a/b/c"};
  engine(one).access().allow(address_of("mcp/shop"), CallerList::parse(callers, 1).value());
  ask(tool());
  expect_misdirected(one);
}

TEST_F(ToolCalls, AReplicaOfAnEarlierReleaseGetsNothing) {
  const Member& one = replica();
  world_[asker_].submit(tool(), world_.now_ns);
  for (Datagram out; world_[asker_].output(out, world_.now_ns);) {
    out.head.frame.message_type.set(0);  // Such a replica ignores the type of an offer.
    engine(one).input(std::as_bytes(std::span(&out.head, 1)), world_.now_ns);
  }
  world_.flush(one.agent);
  expect_misdirected(one);
}

TEST_F(ToolCalls, AnAttemptWithAFallbackIsNotCounted) {
  world_[asker_].call_counts().set_enabled(true);
  for (const bool has_fallback : {true, false}) {
    offered_ = {"shop/price"};
    replica();
    CallOptions options = tool();
    options.tool = std::make_shared<const std::string>("price");
    options.has_fallback = has_fallback;
    ask(std::move(options));
    run(kNsPerSecond);
    EXPECT_EQ(world_[asker_].call_counts().take().size(), has_fallback ? 0U : 2U);
  }
}

TEST(ToolCallCounts, AThousandToolsLeaveRoomForOtherCalls) {
  CallCounts counts;
  for (int i = 0; i < 1000; ++i) {
    const std::string name = std::to_string(i);
    counts.row({.name = name, .is_routed = true}, 0);
    ASSERT_EQ(counts.row({.name = "mcp/a", .tool = name, .is_routed = true}, 0).tool, name);
  }
  EXPECT_EQ(counts.row({.name = "echo"}, 0).name, "echo");
  EXPECT_EQ(counts.row({.name = "more", .is_routed = true}, 0).target, CallTarget::kOther);
}

}  // namespace
}  // namespace sluice::agentlib::tool_calls_test
