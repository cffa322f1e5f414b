// What the engine counts of its calls.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "sluice/base/names.hpp"
#include "tests/unit/include/sdk/world.hpp"

namespace sluice::agentlib::call_counts_test {
namespace {

std::shared_ptr<const std::string> shared(const char* text) {
  return std::make_shared<const std::string>(text);
}
std::uint32_t failed(const CallRow& row, CallFailure reason) {
  return row.failed[std::to_underlying(reason)];
}

struct CallCounting : ::testing::Test {
  CallCounting() {
    counts().set_enabled(true);
    world.offer(member, id_of_name("work"));
  }

  CallCounts& counts() { return world[caller].call_counts(); }
  static CallOptions to(const char* capability) {
    return {.to = {.id = id_of_name(capability), .capability = true},
            .flags = SLUICE_ANSWER_WANTED,
            .capability = shared(capability)};
  }
  // The member needs `job_ms`, if the call reaches it.
  void call(CallOptions options, std::uint64_t job_ms = 0, std::uint32_t flags = 0) {
    world[caller].submit(std::move(options), world.now_ns);
    world.flush(caller);
    if (const auto event = world.next(member, kNsPerSecond); event && event->id != 0) {
      EXPECT_FALSE(world.next(member, job_ms * kNsPerMs));
      world.reply(member, event->id, "no such order", flags);
    }
    for (auto event = world.next(caller, 20 * kNsPerSecond);
         event && event->kind == SLUICE_EVENT_PART;)
      event = world.next(caller, 20 * kNsPerSecond);
  }

  World world{1};
  std::size_t caller = world.add();
  std::size_t member = world.add();
};

TEST(CallCounts, AClientErrorDoesNotHideACrash) {
  CallCounts counts;
  CallRow& row = counts.row({}, 0);
  const auto code_after = [&](std::uint16_t code) {
    counts.fail(row, CallFailure::kHandlerError, code, nullptr, "", 0);
    return row.last_error.value_or(LastError{}).code;
  };
  EXPECT_EQ(code_after(404), 404);
  EXPECT_EQ(code_after(422), 422);
  EXPECT_EQ(code_after(500), 500);
  EXPECT_EQ(code_after(404), 500);
}

TEST_F(CallCounting, ARowHasCallsTimesMembersAndTheLastError) {
  call(to("work"), 40);
  EXPECT_EQ(counts().failed_ns(), kNever);
  call(to("work"), 40, SLUICE_REFUSE);
  const auto rows = counts().take();
  ASSERT_EQ(rows.size(), 1U);
  const CallRow& row = rows[0];
  EXPECT_EQ(row.name, "work");
  EXPECT_EQ(row.calls, 2U);
  EXPECT_EQ(failed(row, CallFailure::kHandlerError), 1U);
  EXPECT_EQ(row.waited.sum_us, 2 * 100U);  // an offer and its answer
  EXPECT_EQ(row.taken.sum_us, 2 * 40'200U);
  EXPECT_EQ(row.taken.first, time_bucket(40'200));
  EXPECT_THAT(row.taken.counts, ::testing::ElementsAre(2));
  ASSERT_EQ(row.members.size(), 1U);
  EXPECT_EQ(row.members[0].id, world.id(member));
  EXPECT_EQ(std::pair(row.members[0].calls, row.members[0].failed), std::pair(2U, 1U));
  EXPECT_EQ(row.last_error.value_or(LastError{}).text, "no such order");
  EXPECT_EQ(counts().first_ns(), kNever);
}

TEST_F(CallCounting, AMissingServiceHasItsName) {
  call(to("gone"));
  call({.to = {.id = id_of_name("a/b/c/1")}, .service = service_of("a/b/c/1")});
  const auto rows = counts().take();
  ASSERT_EQ(rows.size(), 2U);
  EXPECT_EQ(rows[0].name, "gone");
  EXPECT_EQ(failed(rows[0], CallFailure::kNoMember), 1U);
  EXPECT_EQ(rows[1].name, "a/b/c");
  EXPECT_EQ(rows[1].target, CallTarget::kService);
  EXPECT_EQ(rows[1].kind, CallKind::kSend);
  EXPECT_EQ(failed(rows[1], CallFailure::kUnreachable), 1U);
  EXPECT_TRUE(rows[0].members.empty() && rows[1].members.empty());
}

TEST_F(CallCounting, ARepeatableCallToNobodyFailsAfterItsWait) {
  CallOptions options = to("gone");
  options.flags |= SLUICE_REPEATABLE;
  options.wait_ns = kNsPerSecond;
  call(std::move(options));
  const CallRow row = counts().take().at(0);
  EXPECT_EQ(failed(row, CallFailure::kNoMember), 1U);
  EXPECT_LT(row.taken.sum_us, 2'000'000U);
}

TEST_F(CallCounting, AProgramMayUseTheTypeOfGreetings) {
  CallOptions options = to("work");
  options.type = 0xfffe;
  options.payload = Payload::copy(std::as_bytes(std::span("text")));
  call(std::move(options));
  EXPECT_EQ(counts().take().size(), 1U);
}

TEST_F(CallCounting, KindsAndToolsHaveRowsOfTheirOwn) {
  CallOptions options = to("work");
  options.tool = shared("search");
  world[caller].count_failure(options, CallFailure::kToolError, world.id(member), {}, world.now_ns);
  call(std::move(options));
  options = to("work");
  options.type = 0xfffe;  // a greeting
  call(std::move(options));
  options = to("work");
  options.to.all = true;
  call(std::move(options));
  world[caller].count_post({.expression = "a & b"}, world.now_ns);
  call({.to = {.id = world.id(member)}, .flags = SLUICE_ANSWER_WANTED});
  options = to("work");
  options.is_counted = false;
  call(std::move(options));
  std::vector<std::string> keys;
  const auto rows = counts().take();
  for (const CallRow& row : rows) {
    EXPECT_EQ(row.calls, 1U);
    keys.push_back(std::string(to_string(row.kind)) + " " + std::string(to_string(row.target)) +
                   " " + row.name + " " + row.tool);
  }
  ASSERT_THAT(keys,
              ::testing::ElementsAre("request capability work search", "to_all capability work ",
                                     "post expression a & b ", "request id  "));
  EXPECT_EQ(failed(rows[0], CallFailure::kToolError), 1U);
  EXPECT_EQ(rows[0].members.at(0).failed, 1U);
}

TEST_F(CallCounting, ACancelledCallIsNoErrorAndAnEncryptedErrorHasNoText) {
  world[caller].cancel(world[caller].submit(to("work"), world.now_ns), world.now_ns);
  EXPECT_TRUE(world[caller].take_event());
  EXPECT_EQ(counts().failed_ns(), kNever);
  world[caller].options().sealed_bytes = sizeof(SealOption);
  call(to("work"), 0, SLUICE_REFUSE);
  const CallRow row = counts().take().at(0);
  EXPECT_EQ(failed(row, CallFailure::kCancelled), 1U);
  EXPECT_EQ(failed(row, CallFailure::kHandlerError), 1U);
  EXPECT_EQ(row.last_error.value_or(LastError{.text = "none"}).text, "");
}

TEST_F(CallCounting, NothingIsKeptForARouterThatTakesNoReports) {
  call(to("work"));
  counts().set_enabled(false);
  call(to("work"));
  EXPECT_TRUE(counts().take().empty());
}

TEST(CallReport, TheMiddleOfABucketIsNearAllItsTimes) {
  for (std::size_t bucket = 4; bucket < kTimeBuckets; ++bucket) {
    const std::uint64_t begin = bucket_begin_us(bucket);
    const std::uint64_t end = bucket_begin_us(bucket + 1);
    EXPECT_EQ(time_bucket(begin), bucket);
    EXPECT_EQ(time_bucket(end - 1), bucket);
    EXPECT_LE(4 * (end - begin), begin);
  }
}

TEST_F(CallCounting, OnlyALongWaitThatHasLostNoRaceIsAbandoned) {
  const auto abandons = [&](std::uint64_t wait_ms, bool has_rival) {
    const std::uint64_t id = world[caller].submit(to("work"), world.now_ns);
    world.flush(caller);
    EXPECT_TRUE(world.next(member, kNsPerSecond));
    has_rival ? call(to("work"), wait_ms) : void(world.next(member, wait_ms * kNsPerMs));
    world[caller].cancel(id, world.now_ns);
    EXPECT_TRUE(world[caller].take_event());
    world.flush(caller);
    EXPECT_TRUE(world.next(member, kNsPerSecond));
    return counts().take().at(0).members.at(0).abandoned;
  };
  EXPECT_EQ(abandons(500, false), 0U);
  EXPECT_EQ(abandons(2000, true), 0U);
  EXPECT_EQ(abandons(2000, false), 1U);
}

TEST_F(CallCounting, BothSidesCountAnOpenCall) {
  world[caller].submit(to("work"), world.now_ns);
  world.flush(caller);
  EXPECT_TRUE(world.next(member, kNsPerSecond));
  for (const std::uint32_t overdue : {0U, 1U}) {
    EXPECT_FALSE(world.next(member, 6 * kNsPerSecond));
    EXPECT_TRUE(world[caller].count_open(world.now_ns));
    const CallRow row = counts().take().at(0);
    EXPECT_EQ(std::tuple(row.calls, row.open, row.overdue), std::tuple(0U, 1U, overdue));
  }
  EXPECT_TRUE(world[member].count_open(world.now_ns));
  const CallRow row = world[member].call_counts().take().at(0);
  EXPECT_EQ(std::pair(row.kind, row.open), std::pair(CallKind::kHandled, 1U));
}

}  // namespace
}  // namespace sluice::agentlib::call_counts_test
