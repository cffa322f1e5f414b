#include "controlplane/cli/job/output.hpp"

#include <fmt/format.h>

#include "sluice/base/baggage.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::cli::job {
namespace {

std::string painted_state(const std::string& state, const Paint& paint) {
  if (state == "done") return paint.good(state);
  return state == "failed" ? paint.bad(state) : printable(state);
}

std::string time_or_nothing(std::uint64_t ms) {
  return ms != 0 ? time_text(ms * kNsPerMs) : "";
}

// The daemon gives the same obstacle for a job that is delayed and for one in backoff.
std::string obstacle_text(const job_client::JobStatus& job) {
  const bool is_retrying = job.obstacle == "it is not due yet" && job.attempt != 0 && job.error;
  return is_retrying ? "it is retrying at " + time_or_nothing(job.due_ms) : printable(job.obstacle);
}

std::string history_text(std::span<const job_client::AttemptStatus> history, const Paint& paint) {
  if (history.empty()) return {};
  Table table({">ATTEMPT", "STARTED", "ENDED", "WORKER", "OUTCOME"});
  for (const auto& attempt : history) {
    const char* state = attempt.ended_ms == 0 ? "running" : "done";
    table.row({std::to_string(attempt.number), time_or_nothing(attempt.started_ms),
               time_or_nothing(attempt.ended_ms), printable(attempt.worker),
               attempt.error ? failure_text(*attempt.error) : state});
  }
  return '\n' + table.text(paint);
}

JsonWriter& write_error(JsonWriter& json, const std::optional<agentlib::Failure>& error) {
  json.key("error");
  if (!error) return json.null();
  json.begin_object().member("text", error->text);
  return json.member("code", std::uint32_t{error->code}).end_object();
}

void write_metadata(JsonWriter& json, std::string_view text) {
  const auto metadata = Baggage::parse(text);
  if (!metadata || metadata->empty()) return;
  json.key("metadata").begin_object();
  for (const auto& [key, value] : metadata->entries())
    json.member(key, value);
  json.end_object();
}

}  // namespace

std::string failure_text(const agentlib::Failure& failure) {
  return printable(failure.code == 0 ? failure.text
                                     : fmt::format("code {}: {}", failure.code, failure.text));
}

std::string status_text(const job_client::JobStatus& job, const Paint& paint) {
  Fields fields;
  fields.add("id", printable(job.id));
  fields.add("state", painted_state(job.state, paint));
  if (!job.obstacle.empty()) fields.add("because", obstacle_text(job));
  fields.add("to", printable(job.to));
  fields.add("submitter", printable(job.service));
  if (!job.user.empty()) fields.add("user", printable(job.user));
  if (!job.metadata.empty()) fields.add("metadata", printable(job.metadata));
  if (!job.pass.empty()) fields.add("pass", printable(job.pass));
  if (!job.key.empty()) fields.add("key", printable(job.key));
  if (job.size) fields.add("size", bytes_text(*job.size));
  if (job.submitted_ms != 0) fields.add("submitted", time_text(job.submitted_ms * kNsPerMs));
  fields.add("attempts", std::to_string(job.attempt));
  if (job.due_ms != 0) fields.add("due", time_text(job.due_ms * kNsPerMs));
  if (job.ends_ms != 0) fields.add("expires", time_text(job.ends_ms * kNsPerMs));
  if (job.error) fields.add("last error", failure_text(*job.error));
  return fields.text(paint) + history_text(job.history, paint);
}

std::string table_text(std::span<const job_client::JobStatus> all, const Paint& paint) {
  constexpr std::size_t kErrorBytes = 60;
  constexpr std::size_t kKeyBytes = 40;
  Table table({"ID", "STATE", "TO", "SUBMITTER", "USER", ">ATTEMPTS", "DUE", "LAST ERROR", "KEY",
               "BECAUSE"});
  for (const auto& job : all) {
    table.row({printable(job.id), painted_state(job.state, paint), printable(job.to),
               printable(job.service), printable(job.user), std::to_string(job.attempt),
               time_or_nothing(job.due_ms),
               job.error ? agentlib::shortened(failure_text(*job.error), kErrorBytes) : "",
               agentlib::shortened(printable(job.key), kKeyBytes), obstacle_text(job)});
  }
  for (const char* heading : {"USER", "DUE", "LAST ERROR", "KEY", "BECAUSE"})
    table.drop_if_empty(heading);
  return table.text(paint);
}

std::string paused_text(std::span<const std::string> destinations) {
  std::string text;
  for (const std::string& destination : destinations)
    text += fmt::format("{} is paused\n", printable(destination));
  return text;
}

JsonWriter& write_status(JsonWriter& json, const job_client::JobStatus& job) {
  json.member("id", job.id).member("state", job.state).member("to", job.to);
  json.member("service", job.service).member("attempt", job.attempt);
  json.member("due_ns", job.due_ms * kNsPerMs).member("ends_ns", job.ends_ms * kNsPerMs);
  write_error(json, job.error);
  if (!job.user.empty()) json.member("user", job.user);
  write_metadata(json, job.metadata);
  if (!job.key.empty()) json.member("key", job.key);
  if (job.size) json.member("bytes", *job.size);
  if (job.submitted_ms != 0) json.member("submitted_ns", job.submitted_ms * kNsPerMs);
  if (!job.pass.empty()) json.member("pass", job.pass);
  if (!job.obstacle.empty()) json.member("obstacle", job.obstacle);
  if (job.history.empty()) return json;
  json.key("history").begin_array();
  for (const auto& attempt : job.history) {
    json.begin_object().member("attempt", attempt.number).member("worker", attempt.worker);
    json.member("started_ns", attempt.started_ms * kNsPerMs);
    write_error(json.member("ended_ns", attempt.ended_ms * kNsPerMs), attempt.error).end_object();
  }
  return json.end_array();
}

}  // namespace sluice::cli::job
