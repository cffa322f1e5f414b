// Runs the tables for jobs and failback that the library shares with Python and TypeScript.
#include <gmock/gmock.h>

#include <algorithm>
#include <array>
#include <sstream>
#include <string>
#include <vector>

#include "sdk/core/jobs/client.hpp"
#include "sluice/agent/failover.hpp"
#include "sluice/base/text.hpp"
#include "tests/unit/dataplane/gateway/golden_rows.hpp"

namespace sluice::agentlib::client_rules_test {
namespace {

using job_client::Operation;

// The tables' names for the values of sluice_reason and sluice_delivered.
constexpr std::array<std::string_view, 15> kReasons{
    "",          "invalid",   "unreachable", "refused", "busy",   "", "timeout", "lost contact",
    "restarted", "too large", "cancelled",   "denied",  "closed", "", "system"};
constexpr std::array<std::string_view, 3> kDelivered{"no", "yes", "unknown"};

template <std::size_t Columns>
std::vector<std::array<std::string, Columns>> table(const std::string& name) {
  std::vector<std::array<std::string, Columns>> rows;
  for (const auto& cells : gateway::toy::rows_of(name)) {
    EXPECT_EQ(cells.size(), Columns) << name;
    std::copy_n(cells.begin(), std::min(cells.size(), Columns), rows.emplace_back().begin());
  }
  EXPECT_FALSE(rows.empty()) << name;
  return rows;
}

std::uint32_t number(std::string_view cell) {
  return cell.empty() ? 0 : static_cast<std::uint32_t>(std::stoul(std::string(cell)));
}

Failure parse_failure(std::string_view text) {
  const auto reason = std::ranges::find(kReasons, cut(text, ':')) - kReasons.begin();
  const auto delivered = std::ranges::find(kDelivered, cut(text, ':')) - kDelivered.begin();
  return {.reason = static_cast<sluice_reason>(reason),
          .delivered = static_cast<sluice_delivered>(delivered),
          .code = static_cast<std::uint16_t>(number(text))};
}

std::string summary(const Failure& failure) {
  std::ostringstream text;
  text << kReasons.at(failure.reason) << ':' << kDelivered.at(failure.delivered) << ':'
       << failure.code << ':' << std::boolalpha << failure.retryable;
  return text.str();
}

TEST(ClientRules, JobRetries) {
  for (const auto& row : table<8>("job_retries.tsv")) {
    SCOPED_TRACE(testing::PrintToString(row));
    const auto& [sdks, op, key, timeout, wait, failures, pauses, error] = row;
    if (sdks != "all" && !sdks.contains("c++")) continue;
    job_client::Request request{.op = op, .timeout_ms = number(timeout), .wait_ms = number(wait)};
    if (!key.empty()) request.fields = {{"key", key}};
    std::uint64_t now_ns = 0;
    Operation operation(request, now_ns);
    std::string_view remaining = failures;
    Failure failure;
    std::ostringstream taken;
    std::string outcome;
    for (int call = 0; call < 100 && outcome.empty(); ++call) {
      if (!remaining.empty()) failure = parse_failure(cut(remaining, ','));
      if (const auto pause_ns = operation.after_failure(failure, now_ns)) {
        taken << (call == 0 ? "" : " ") << static_cast<double>(*pause_ns) / 1e6;
        now_ns += *pause_ns;
      } else {
        outcome = summary(pause_ns.error());
      }
    }
    EXPECT_EQ(taken.str(), pauses);
    EXPECT_EQ(outcome, error);
  }
}

TEST(ClientRules, JobCalls) {
  for (const auto& row : table<8>("job_calls.tsv")) {
    SCOPED_TRACE(testing::PrintToString(row));
    const auto& [op, timeout, wait, elapsed, line, call_timeout, call_wait, next_step] = row;
    Operation operation({.op = op, .timeout_ms = number(timeout), .wait_ms = number(wait)}, 0);
    const std::uint64_t now_ns = number(elapsed) * kNsPerMs;
    const auto call = operation.next_call(now_ns);
    EXPECT_EQ(call.payload, line + '\n');
    EXPECT_EQ(call.timeout_ms, number(call_timeout));
    EXPECT_EQ(call.wait_ms, number(call_wait));
    const bool ends = operation.ends_with({.fields = {{"state", "running"}}}, now_ns);
    EXPECT_EQ(ends ? "ends" : "polls", next_step);
  }
}

TEST(ClientRules, JobReplies) {
  for (auto& [service, bytes, error, text] : table<4>("job_replies.tsv")) {
    SCOPED_TRACE(bytes);
    if (const auto at = bytes.find("\\n"); at != std::string::npos) bytes.replace(at, 2, "\n");
    const sluice_caller sender{.service = service.c_str()};
    const auto reply = job_client::Reply::read(bytes, service.empty() ? nullptr : &sender);
    const std::optional<Failure> failure =
        reply ? job_client::JobStatus::of(reply->fields).why_no_result() : reply.error();
    EXPECT_EQ(failure ? summary(*failure) : "", error);
    EXPECT_EQ(failure ? failure->text.substr(0, text.size()) : std::string(reply->bytes), text);
  }
}

TEST(ClientRules, Conversations) {
  for (const auto& [name, key] : table<2>("conversations.tsv"))
    EXPECT_EQ(sluice_conversation(name.data(), name.size()), std::stoull(key)) << name;
}

TEST(ClientRules, Failback) {
  constexpr std::uint64_t kHeartbeatNs = 5 * kNsPerSecond;
  constexpr agent::Failover::Answer kAccepted{.accepted = true, .heartbeat_ns = kHeartbeatNs};
  for (const auto& [rule, outages, multiples] : table<3>("failback.tsv")) {
    SCOPED_TRACE(rule);
    agent::Failover failover(2);
    failover.prefer(0);
    std::uint64_t now_ns = kNsPerSecond;
    for (std::string_view seconds = outages, expected = multiples; !seconds.empty();) {
      failover.answered(0, kAccepted, now_ns);
      failover.answered(0, {.accepted = false}, now_ns);
      failover.answered(1, kAccepted, now_ns);
      ASSERT_EQ(failover.first(), 1U);
      const std::uint64_t back_ns = now_ns + number(cut(seconds, ' ')) * kNsPerSecond;
      for (now_ns = back_ns; now_ns < back_ns + 100 * kHeartbeatNs; now_ns += kNsPerSecond) {
        failover.answered(0, {.accepted = true, .standby = true}, now_ns);
        if (failover.target() == 0) break;
      }
      EXPECT_EQ(now_ns - back_ns, 2 * kHeartbeatNs * number(cut(expected, ' ')));
    }
  }
}

}  // namespace
}  // namespace sluice::agentlib::client_rules_test
