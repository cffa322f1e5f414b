// Changes of selectors that wait share their requests, but succeed or fail on their own.
#include <gmock/gmock.h>

#include <array>
#include <string>
#include <vector>

#include "sdk/core/session/selectors.hpp"
#include "sluice/base/protobuf.hpp"
#include "tests/unit/include/sdk/model_router.hpp"

namespace sluice::agentlib::selector_changes_test {
namespace {

class SelectorChangesTest : public testing::Test {
 protected:
  static std::string text(int number) { return "order=" + std::to_string(number); }
  Selectors::OperationId want(const std::string& selector, std::uint64_t deadline_ns = UINT64_MAX) {
    return selectors_.change({.add = {selector}, .remove = {}}, deadline_ns, now_ns_);
  }
  Selectors::Outcome finish(Selectors::OperationId change) {
    for (; now_ns_ < 30 * kNsPerSecond; now_ns_ += kNsPerMs) {
      if (auto outcome = selectors_.pop_outcome(change)) return *outcome;
      const auto request = selectors_.next(1400, sequence_, now_ns_);
      if (!request) continue;
      const std::string reply =
          ProtobufWriter().bytes(20, router_.change_selectors(request->fields)).take();
      if (!router_.is_slow)
        selectors_.take(read_register_reply(reply).value(), request->sequence, sequence_, now_ns_);
    }
    return fail(ErrorCode::kInternal, "the change never ended");
  }

  Selectors selectors_;
  router_model::ModelRouter router_;
  std::uint32_t sequence_ = 0;  // This counts the requests.
  std::uint64_t now_ns_ = kNsPerSecond;
};

TEST_F(SelectorChangesTest, TheyShareRequestsAndKeepTheirOrder) {
  std::vector<Selectors::OperationId> changes;
  changes.reserve(2000);
  for (int i = 0; i < 1000; ++i)
    changes.push_back(want(text(i)));
  for (int i = 1; i < 1000; ++i)
    changes.push_back(selectors_.change({.add = {}, .remove = {text(i)}}, UINT64_MAX, now_ns_));
  changes.push_back(want(text(999)));
  for (const auto change : changes)
    EXPECT_TRUE(finish(change));
  EXPECT_THAT(router_.selectors, testing::UnorderedElementsAre(text(0), text(999)));
  EXPECT_LT(sequence_, 40U);
}

TEST_F(SelectorChangesTest, ALateOrInvalidOneFailsNoOther) {
  router_.is_slow = true;
  const std::array changes{want(text(0)), want(text(1), now_ns_ + (100 * kNsPerMs)), want(text(2)),
                           want("no selector"), want(text(4))};
  EXPECT_EQ(finish(changes[1]).error().code(), ErrorCode::kTimeout);
  router_.is_slow = false;
  EXPECT_EQ(finish(changes[3]).error().code(), ErrorCode::kInvalidArgument);
  EXPECT_TRUE(finish(changes[0]) && finish(changes[2]) && finish(changes[4]));
  EXPECT_THAT(router_.selectors, testing::UnorderedElementsAre(text(0), text(2), text(4)));
}

}  // namespace
}  // namespace sluice::agentlib::selector_changes_test
