// Which calls an agent reports as awaited by its handlers, as the control plane reads them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "controlplane/registry/report_reader.hpp"
#include "sdk/core/driver/report_writer.hpp"
#include "sdk/core/engine/common/tool_call.hpp"
#include "sluice/base/names.hpp"
#include "tests/unit/include/sdk/world.hpp"

namespace sluice::agentlib::call_parents_test {
namespace {

std::uint64_t address_of(std::string_view name) {
  return load<Big64>(id_of_name(name).bytes.data()).get() >> 8;
}

// The user calls the shop, whose handlers call "stock".
class CallParents : public ::testing::Test, public Access::Registry {
 protected:
  // Has the calls, lost calls and overdue calls of each parent. "" is the program.
  using Reported = std::map<std::string, std::array<std::uint64_t, 3>>;

  CallParents() {
    world_[shop_].call_counts().set_enabled(true);
    world_[shop_].access().consult(*this);
    for (const char* name : {"shop/buy", "shop/show", "mcp/shop"})
      offer(name);
    world_.offer(stock_, id_of_name("stock"));
  }
  std::shared_ptr<const std::string> capability_of(std::uint64_t id_begin) const override {
    const auto found = offered_.find(id_begin >> 8);
    return found == offered_.end() ? nullptr : std::make_shared<const std::string>(found->second);
  }
  bool may_answer(const PeerIdentity* /*member*/, std::string_view /*capability*/) const override {
    return true;
  }

  void offer(const std::string& name) {
    offered_[address_of(name)] = name;
    world_.offer(shop_, id_of_name(name));
  }
  static CallOptions to(const std::string& capability) {
    CallOptions options = options_for("@" + capability).value();
    options.flags = SLUICE_ANSWER_WANTED;
    return options;
  }
  // Returns the receiver's id of the request.
  std::uint64_t deliver(std::size_t from, std::size_t receiver, CallOptions options) {
    last_call_ = world_[from].submit(std::move(options), world_.now_ns);
    world_.flush(from);
    while (const auto event = world_.next(receiver, kNsPerSecond))
      if (event->kind == SLUICE_EVENT_MESSAGE) return event->id;
    ADD_FAILURE() << "no message has arrived";
    return 0;
  }
  std::uint64_t begin(CallOptions options) { return deliver(user_, shop_, std::move(options)); }
  std::uint64_t nest(std::uint64_t parent, std::uint32_t flags = SLUICE_ANSWER_WANTED) {
    CallOptions options = to("stock");
    options.parent = parent;
    options.flags = flags;
    return deliver(shop_, stock_, std::move(options));
  }
  void answer(std::uint64_t request, std::uint32_t flags = SLUICE_REFUSE) {
    world_.reply(stock_, request, "text", flags);
    pass(kNsPerMs);
  }
  void pass(std::uint64_t ns) {
    while (world_.next(shop_, ns)) {
    }
  }
  Reported reported() {
    Reported sums;
    CallReportReader reader;
    for (const std::string& report : write_reports(world_[shop_].call_counts().take(), 480)) {
      EXPECT_LE(report.size(), 480U);
      const auto rows = reader.read(report).value();
      for (const CallRow& row : rows) {
        calls_ += row.calls;
        cancelled_ += row.failed_as(CallFailure::kCancelled);
        timeouts_ += row.failed_as(CallFailure::kTimeout);
        for (const ParentCalls& one : row.parents) {
          sums[one.address == 0 ? "" : offered_.at(one.address)] = {
              one.calls, one.errors() + one.cancelled, one.overdue};
        }
      }
    }
    return sums;
  }

  World world_{1};
  std::size_t user_ = world_.add();
  std::size_t shop_ = world_.add();
  std::size_t stock_ = world_.add();
  std::map<std::uint64_t, std::string> offered_;
  std::uint64_t last_call_ = 0;
  std::uint64_t calls_ = 0;
  std::uint64_t cancelled_ = 0;
  std::uint64_t timeouts_ = 0;
};

TEST_F(CallParents, ACallCountsOnlyForTheHandlerThatWaits) {
  begin(to("shop/show"));
  const std::uint64_t parent = begin(to("shop/buy"));
  answer(nest(parent));
  answer(nest(parent), 0);
  EXPECT_EQ(reported(), (Reported{{"shop/buy", {2, 1, 0}}}));
}

TEST_F(CallParents, DetachedAndOneWayCallsHaveNoParent) {
  const std::uint64_t parent = begin(to("shop/buy"));
  answer(nest(0));
  nest(parent, 0);
  pass(kNsPerSecond);
  EXPECT_EQ(reported(), Reported());
  EXPECT_EQ(calls_, 2U);
}

TEST_F(CallParents, ACallThatOutlivesTheReplyHasNoParent) {
  const std::uint64_t parent = begin(to("shop/buy"));
  const std::uint64_t nested = nest(parent);
  world_.reply(shop_, parent, "done");
  pass(11 * kNsPerSecond);
  world_[shop_].count_open(world_.now_ns);
  answer(nested);
  CallOptions late = to("stock");
  late.parent = parent;
  world_[shop_].submit(std::move(late), world_.now_ns);
  EXPECT_EQ(reported(), Reported());
  EXPECT_EQ(calls_, 2U);
}

TEST_F(CallParents, ACallCountsWhileItIsOverdueAndWhenTheUserGivesUp) {
  const std::uint64_t parent = begin(to("shop/buy"));
  const std::uint64_t outer_call = last_call_;
  nest(parent);
  pass(11 * kNsPerSecond);
  world_[shop_].count_open(world_.now_ns);
  EXPECT_EQ(reported(), (Reported{{"shop/buy", {0, 0, 1}}}));
  world_[user_].cancel(outer_call, world_.now_ns);
  world_.flush(user_);
  pass(kNsPerSecond);
  EXPECT_EQ(reported(), (Reported{{"shop/buy", {1, 1, 0}}}));
}

TEST_F(CallParents, TheCallsOfACancelledRequestAreNoTimeouts) {
  CallOptions outer = to("shop/buy");
  outer.deadline_ns = world_.now_ns + (30 * kNsPerSecond);
  const std::uint64_t parent = begin(std::move(outer));
  const std::uint64_t outer_call = last_call_;
  nest(parent);
  world_[user_].cancel(outer_call, world_.now_ns);
  world_.flush(user_);
  pass(kNsPerSecond);
  CallOptions late = to("stock");  // The handler has not noticed the cancellation.
  late.parent = parent;
  world_[shop_].submit(std::move(late), world_.now_ns);
  EXPECT_EQ(reported(), (Reported{{"shop/buy", {1, 1, 0}}}));
  EXPECT_EQ(cancelled_, 2U);
  EXPECT_EQ(timeouts_, 0U);
}

TEST_F(CallParents, ACancellationJustBeforeTheDeadlineIsATimeout) {
  CallOptions outer = to("shop/buy");
  outer.deadline_ns = world_.now_ns + (40 * kNsPerMs);
  const std::uint64_t parent = begin(std::move(outer));
  const std::uint64_t outer_call = last_call_;
  nest(parent);
  world_[user_].cancel(outer_call, world_.now_ns);
  world_.flush(user_);
  pass(kNsPerSecond);
  EXPECT_EQ(reported(), (Reported{{"shop/buy", {1, 1, 0}}}));
  EXPECT_EQ(cancelled_, 0U);
  EXPECT_EQ(timeouts_, 1U);
}

TEST_F(CallParents, ARoutedToolCallCountsForItsFunctionAndItsServer) {
  CallOptions tool = to("shop/buy");
  tool.type = tool_call::kRoutedType;
  answer(nest(begin(std::move(tool))));
  EXPECT_EQ(reported(), (Reported{{"shop/buy", {1, 1, 0}}, {"mcp/shop", {1, 1, 0}}}));
}

TEST_F(CallParents, NamesAndExpressionsCountForTheProgram) {
  const Id expression = id_of_name("shop/buy & shop/show");
  world_.offer(shop_, expression);
  for (const Target target : {Target{.id = world_.id(shop_)}, {expression, true}})
    answer(nest(begin({.to = target, .flags = SLUICE_ANSWER_WANTED})));
  EXPECT_EQ(reported(), (Reported{{"", {2, 2, 0}}}));
}

TEST_F(CallParents, AFullRowPrefersParentsThatLoseCalls) {
  for (std::size_t i = 0; i < 2 * CallRow::kMostParents; ++i) {
    offer("shop/" + std::to_string(i));
    const std::uint64_t parent = begin(to("shop/" + std::to_string(i)));
    answer(nest(parent), 0);
    world_.reply(shop_, parent, "done");
  }
  answer(nest(begin(to("shop/buy"))));
  const Reported sums = reported();
  EXPECT_EQ(sums.size(), CallRow::kMostParents);
  EXPECT_TRUE(sums.contains("shop/buy"));
}

}  // namespace
}  // namespace sluice::agentlib::call_parents_test
