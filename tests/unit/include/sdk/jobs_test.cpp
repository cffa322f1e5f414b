// The job option between drivers, who may answer for sluice/jobs, and the client's rules.
#include <gmock/gmock.h>

#include <algorithm>
#include <cstring>
#include <string>

#include "sdk/core/jobs/client.hpp"
#include "tests/unit/include/sdk/sealed_net.hpp"

namespace sluice::agentlib::jobs_test {
namespace {

using job_client::JobStatus;
using job_client::Operation;
using job_client::Reply;
using sealed::Net;
using testing::HasSubstr;

TEST(JobOption, TravelsInTheFirstPieceAndDisplacesOnlyALongTracestate) {
  const JobOption job{.attempt = Big32(3), .token = Big64(UINT64_MAX - 1), .id = id_of_name("job")};
  for (const Seal seal : {Seal::kOff, Seal::kRequired}) {
    Net net;
    net.vouching.seal = seal;
    Net::Agent& worker = net.start("a/b/worker/1", {"work"});
    Net::Agent& caller = net.start("a/b/caller/1");
    std::size_t with_option = 0;
    net.on_path = [&](std::string& datagram) {
      EXPECT_LE(datagram.size(), 1472U);
      with_option += sealed::has(datagram, OptionKind::kJob) ? 1 : 0;
      return true;
    };
    for (const std::size_t state_bytes : {0, 78, 79, 110}) {
      for (const std::size_t bytes : {0, 1200, 1330, 5000}) {
        TraceContext context{{1}, {2}, TraceContext::kSampled};
        if (state_bytes != 0) context.state = TraceState("k=" + std::string(state_bytes - 2, 'v'));
        const auto trace = [&] { return state_bytes != 0 ? std::optional(context) : std::nullopt; };
        const std::string text(bytes, 'x');
        caller.driver.submit({.to = Net::target_of("@work"),
                              .payload = Payload::copy(sealed::bytes_in(text)),
                              .flags = SLUICE_ANSWER_WANTED,
                              .trace = trace(),
                              .header_option = std::as_bytes(std::span(&job, 1))},
                             net.now_ns);
        net.run(300);
        ASSERT_EQ(worker.handled.size(), 1U);
        const Net::Handled got = std::exchange(worker.handled, {})[0];
        if (state_bytes > 78) context.state = {};
        EXPECT_EQ(got.text, text);
        EXPECT_EQ(got.trace, trace());
        EXPECT_TRUE(got.job && std::memcmp(&*got.job, &job, sizeof job) == 0);
        EXPECT_EQ(std::exchange(with_option, 0), 1U);
      }
    }
    net.call(caller, "@work", "x");
    EXPECT_FALSE(worker.handled.at(0).job);
  }
}

TEST(JobsCapability, OnlyTheTenantsDaemonGetsACall) {
  Net net;
  net.vouching = {.seal = Seal::kOffered, .has_jobs = true};
  const auto impostors = {
      &net.start("a/b/sealed/1", {"sluice/jobs"}),
      &net.start("a/b/clear/1", {"sluice/jobs"}, std::nullopt),
      &net.start("sluice/jobs/daemon/2", {"sluice/jobs"}, agent::PassClaims{.tenant = 2})};
  Net::Agent& caller = net.start("a/b/caller/1");
  EXPECT_THAT(net.call(caller, "@sluice/jobs", "secret").failure.text, HasSubstr("may not offer"));
  const Net::Agent& daemon = net.start("sluice/jobs/daemon/1", {"sluice/jobs"});
  for (int i = 0; i < 8; ++i)
    net.call(caller, "@sluice/jobs", "secret");
  EXPECT_EQ(daemon.handled.size(), 8U);
  for (const Net::Agent* impostor : impostors)
    EXPECT_TRUE(impostor->handled.empty());
}

TEST(JobsCapability, IsAnOrdinaryNameInATenantWithoutJobs) {
  Net net;
  net.start("a/b/own/1", {"sluice/jobs"});
  EXPECT_EQ(net.call(net.start("a/b/caller/1"), "@sluice/jobs", "x").replies.size(), 1U);
}

Failure rejection(std::uint16_t code) {
  return {.reason = SLUICE_REFUSED, .delivered = SLUICE_DELIVERED, .code = code, .text = "no"};
}

// Returns the final error when every call fails, and the seconds until then.
std::pair<Failure, std::uint64_t> give_up(const job_client::Request& request,
                                          const Failure& failure) {
  Operation operation(request, 0);
  for (std::uint64_t now_ns = 0;;) {
    const auto pause_ns = operation.after_failure(failure, now_ns);
    if (!pause_ns) return {pause_ns.error(), (now_ns + kNsPerSecond / 2) / kNsPerSecond};
    now_ns += *pause_ns;
  }
}

TEST(JobClient, MapsCodesAndResendsOnlyInAnOutage) {
  struct Row {
    std::uint16_t code;
    sluice_reason reason;
    std::uint64_t submit_s = 0;
    std::uint64_t result_s = 0;
  };
  for (const Row& row :
       {Row{400, SLUICE_INVALID}, Row{403, SLUICE_DENIED}, Row{404, SLUICE_REFUSED},
        Row{409, SLUICE_REFUSED}, Row{413, SLUICE_TOO_LARGE}, Row{422, SLUICE_INVALID},
        Row{429, SLUICE_BUSY, 0, 60}, Row{503, SLUICE_BUSY, 20, 60},
        Row{507, SLUICE_BUSY, 0, 60}}) {
    SCOPED_TRACE(row.code);
    const auto [error, seconds] =
        give_up({.op = "submit", .fields = {{"key", "k"}}}, rejection(row.code));
    EXPECT_EQ(error.reason, row.reason);
    EXPECT_EQ(error.retryable, row.reason == SLUICE_BUSY);
    EXPECT_EQ(error.delivered, row.code >= 500 ? SLUICE_MAYBE_DELIVERED : SLUICE_NOT_DELIVERED);
    EXPECT_EQ(seconds, row.submit_s);
    EXPECT_EQ(give_up({.op = "result", .timeout_ms = 60'000}, rejection(row.code)).second,
              row.result_s);
  }
  EXPECT_FALSE(give_up({.op = "submit"}, rejection(507)).first.retryable) << "its key is random";
  const auto [error, seconds] =
      give_up({.op = "submit", .wait_ms = 3000}, {.reason = SLUICE_UNREACHABLE});
  EXPECT_THAT(error.text, HasSubstr("sluice setup --jobs"));
  EXPECT_EQ(seconds, 3U);
}

TEST(JobClient, PollsUntilTheJobEndsOrTheTimeIsOver) {
  Operation operation({.op = "result", .fields = {{"id", "a&b"}}, .timeout_ms = 30'500}, 0);
  EXPECT_EQ(operation.next_call(0).payload, "op=result&id=a%26b&wait=20.000\n");
  EXPECT_EQ(operation.next_call(20 * kNsPerSecond).payload, "op=result&id=a%26b&wait=10.500\n");
  EXPECT_FALSE(operation.ends_with({.fields = {{"state", "running"}}}, 20 * kNsPerSecond));
  EXPECT_TRUE(operation.ends_with({.fields = {{"state", "running"}}}, 31 * kNsPerSecond));
  EXPECT_TRUE(operation.ends_with({.fields = {{"state", "failed"}}}, 0));
}

TEST(JobClient, ReadsOnlyTheDaemonsReplies) {
  constexpr std::string_view kText = "state=failed&due=1.5&error=a+b&reason=99&new=1\nrest";
  sluice_caller sender{.service = "a/b/c"};
  EXPECT_FALSE(Reply::read(kText, nullptr));
  EXPECT_FALSE(Reply::read(kText, &sender));
  sender.service = "sluice/jobs/daemon";
  EXPECT_FALSE(Reply::read("nonsense", &sender));
  const Reply reply = Reply::read(kText, &sender).value();
  const JobStatus status = JobStatus::of(reply.fields);
  EXPECT_EQ(reply.bytes, "rest");
  EXPECT_EQ(status.due_ms, 1500U);
  const Failure failure = status.why_no_result().value_or(Failure());
  EXPECT_EQ(failure.text, "a b");
  EXPECT_EQ(failure.reason, SLUICE_SYSTEM);
}

}  // namespace
}  // namespace sluice::agentlib::jobs_test
