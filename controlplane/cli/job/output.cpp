#include "controlplane/cli/job/output.hpp"

#include <fmt/format.h>

#include "sluice/base/clock.hpp"

namespace sluice::cli::job {
namespace {

std::string painted_state(const std::string& state, const Paint& paint) {
  if (state == "done") return paint.good(state);
  return state == "failed" ? paint.bad(state) : printable(state);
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
  fields.add("to", printable(job.to));
  fields.add("submitter", printable(job.service));
  fields.add("attempts", std::to_string(job.attempt));
  if (job.due_ms != 0) fields.add("due", time_text(job.due_ms * kNsPerMs));
  if (job.ends_ms != 0) fields.add("expires", time_text(job.ends_ms * kNsPerMs));
  if (job.error) fields.add("last error", failure_text(*job.error));
  return fields.text(paint);
}

std::string table_text(std::span<const job_client::JobStatus> all, const Paint& paint) {
  constexpr std::size_t kErrorBytes = 60;
  Table table({"ID", "STATE", "TO", "SUBMITTER", ">ATTEMPTS", "DUE", "LAST ERROR"});
  for (const auto& job : all) {
    table.row({printable(job.id), painted_state(job.state, paint), printable(job.to),
               printable(job.service), std::to_string(job.attempt),
               job.due_ms != 0 ? time_text(job.due_ms * kNsPerMs) : "",
               job.error ? agentlib::shortened(failure_text(*job.error), kErrorBytes) : ""});
  }
  table.drop_if_empty("DUE");
  table.drop_if_empty("LAST ERROR");
  return table.text(paint);
}

JsonWriter& write_status(JsonWriter& json, const job_client::JobStatus& job) {
  json.member("id", job.id).member("state", job.state).member("to", job.to);
  json.member("service", job.service).member("attempt", job.attempt);
  json.member("due_ns", job.due_ms * kNsPerMs).member("ends_ns", job.ends_ms * kNsPerMs);
  json.key("error");
  if (!job.error) return json.null();
  json.begin_object().member("text", job.error->text);
  return json.member("code", std::uint32_t{job.error->code}).end_object();
}

}  // namespace sluice::cli::job
