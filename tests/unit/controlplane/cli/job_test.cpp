// The output and the usage errors of `sluice job`. SLUICE_UPDATE_GOLDEN=1 rewrites the expected
// output.
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <iterator>

#include "controlplane/cli/job/output.hpp"
#include "fixture.hpp"

namespace sluice::cli::job_test {
namespace {

constexpr const char* kId = "0b7e6a52-3c1d-4f0e-9a41-5d2c8e7f1a01";

void expect_golden(const std::string& name, const std::string& got) {
  if (std::getenv("SLUICE_UPDATE_GOLDEN") != nullptr) std::ofstream(golden_path(name)) << got;
  std::ifstream file(golden_path(name));
  EXPECT_EQ(got, std::string(std::istreambuf_iterator<char>(file), {})) << name;
}

TEST(JobCommand, PrintsStatusesWithoutControlCharacters) {
  const std::vector<job_client::JobStatus> all = {
      {.id = kId,
       .to = "@report/build",
       .service = "acme/prod/shop",
       .state = "waiting",
       .due_ms = 1'795'168'801'500,
       .ends_ms = 1'795'773'601'500},
      {.id = kId,
       .to = "@mail\x1b[2J",
       .service = "acme/prod/shop",
       .state = "failed",
       .attempt = 15,
       .error =
           agentlib::Failure{.code = 500, .text = "two\nlines\x1b[31m " + std::string(60, 'x')}}};
  expect_golden("job-list.out", job::table_text(all, Paint()));
  expect_golden("job-show.out",
                job::status_text(all[0], Paint()) + "\n" + job::status_text(all[1], Paint()));
  JsonWriter json;
  json.begin_array();
  for (const auto& status : all)
    job::write_status(json.begin_object(), status).end_object();
  expect_golden("job-show.json", json.end_array().take());
}

TEST(JobCommand, SaysWhenAJobInBackoffIsRetried) {
  job_client::JobStatus status{.state = "waiting", .due_ms = 1'795'168'801'000};
  status.obstacle = "it is not due yet";
  EXPECT_TRUE(job::status_text(status, Paint()).contains(status.obstacle));
  status.attempt = 8;
  status.error = agentlib::Failure{.code = 500};
  const std::string retry = "it is retrying at " + time_text(status.due_ms * 1'000'000);
  EXPECT_TRUE(job::status_text(status, Paint()).contains(retry));
  EXPECT_TRUE(job::table_text({&status, 1}, Paint()).contains(retry));
  status.obstacle = "its destination is paused";
  EXPECT_TRUE(job::status_text(status, Paint()).contains(status.obstacle));
}

TEST(JobCommand, RejectsWrongUsageBeforeItConnects) {
  const std::vector<std::pair<std::vector<std::string>, std::string>> rows = {
      {{"job", "delete"}, "either by their ids"},
      {{"job", "cancel", kId, "--state", "waiting"}, "either by their ids"},
      {{"job", "delete", "--to", ""}, "--to"},
      {{"job", "retry", "--state", "broken"}, "cancelled"},
      {{"job", "show", "order-7"}, "UUID"},
      {{"job", "list", "--tenant", "1", "--file", "a.agent"}, "cannot be combined"},
      {{"job", "submit", "@a", "--tenant", "1"}, "no option '--tenant'"},
      {{"job", "submit", "@a", "--delay", "-1"}, "--delay"},
      {{"job", "submit", "@a", "--attempts", "0"}, "--attempts"}};
  for (const auto& [line, message] : rows) {
    const Ran ran = run_words(line);
    EXPECT_EQ(ran.status, kWrongUsage) << message;
    EXPECT_TRUE(ran.err.contains(message)) << ran.err;
  }
}

TEST(JobCommand, ShowsTheUserAndTheMetadataAsText) {
  const job_client::JobStatus status{.user = "a/b/c/ann\x1b[2J",
                                     .metadata = "city=K%C3%B6ln,n=%1B"};
  const std::string text =
      job::status_text(status, Paint()) + job::table_text({&status, 1}, Paint());
  for (const char* part : {"a/b/c/ann?[2J", "city=K%C3%B6ln,n=%1B", "USER"})
    EXPECT_TRUE(text.contains(part)) << text;
  EXPECT_FALSE(text.contains('\x1b'));
  const std::string json =
      job::write_status(JsonWriter(false).begin_object(), status).end_object().take();
  for (const char* part : {R"("a/b/c/ann\u001b[2J")", R"("Köln")", R"("\u001b")"})
    EXPECT_TRUE(json.contains(part)) << json;
}

TEST(CallCommands, RejectInvalidMetadataAndUsersBeforeTheyConnect) {
  using Words = std::vector<std::string>;
  const std::vector<std::pair<Words, std::string>> rows = {
      {{"--metadata", "request"}, "expected KEY=VALUE"},
      {{"--metadata", "=7"}, "a metadata key"},
      {{"--metadata", "a b=7"}, "a metadata key"},
      {{"--metadata", "a=\xff"}, "UTF-8"},
      {{"--metadata", "a=1", "--metadata", "a=2"}, "'a' is given twice"},
      {{"--metadata", "a=" + std::string(8191, 'x')}, "8192 bytes"},
      {{"--for-user", "ann"}, "organisation/namespace/service/NAME"}};
  for (const Words& command : {Words{"ask"}, Words{"send"}, Words{"job", "submit"}}) {
    for (const auto& [options, message] : rows) {
      Words line = command;
      line.insert(line.end(), {"@a", "--file", "missing.agent"});
      line.insert(line.end(), options.begin(), options.end());
      const Ran ran = run_words(line);
      EXPECT_EQ(ran.status, kWrongUsage) << command[0] << ' ' << message;
      EXPECT_TRUE(ran.err.contains(message)) << ran.err;
    }
  }
  EXPECT_TRUE(run_words({"send", "a", "--all-members", "--metadata", "a=1"})
                  .err.contains("cannot be combined"));
}

TEST(JobCommand, CompletesStates) {
  EXPECT_EQ(run_words({"complete", "--", "sluice job retry --state f"}).out, "failed\n");
}

}  // namespace
}  // namespace sluice::cli::job_test
