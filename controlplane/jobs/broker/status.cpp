#include "controlplane/jobs/broker/status.hpp"

#include <algorithm>
#include "controlplane/jobs/broker/history.hpp"
#include "sluice/agent/pass.hpp"

namespace sluice::jobs {

const OpenJob* StatusWriter::open_job(const JobRow& row) const {
  return row.header.is_open() ? scheduler_.find(row.header.id) : nullptr;
}

void StatusWriter::add_time(StatusLine& line, std::string_view name, std::int64_t ms) const {
  if (ms != 0) line.add_seconds(name, ledger_.clock().to_unix_ms(ms));
}

void StatusWriter::add_due_in(StatusLine& line, const Header& job) const {
  if (const std::int64_t left_ms = job.due_ms - ledger_.clock().now_ms(); left_ms > 0)
    line.add_seconds("due_in", static_cast<std::uint64_t>(left_ms));
}

StatusLine StatusWriter::brief(const JobRow& row, const Terms& terms, ConsoleView view) const {
  const OpenJob* open = open_job(row);
  const Header& job = open != nullptr ? open->header : row.header;
  StatusLine line(view);
  line.add("id", to_string(job.id)).add("state", kStateNames[std::to_underlying(job.state)]);
  line.add("to", row.lane.destination).add("service", row.lane.service);
  if (!terms.user().empty()) line.add("user", terms.user());
  line.add("attempt", job.attempts + (job.state == State::kRunning ? 1U : 0U));
  if (job.state == State::kWaiting) {
    add_time(line, "due", job.due_ms);
    add_due_in(line, job);
  }
  if (open != nullptr) add_time(line, "ends", open->ends_ms);
  if (job.state == State::kDone) return line;
  if (const auto error = ledger_.error_of(row)) {
    line.add_error(*error);
  } else if (!job.is_open()) {
    line.add_error(stored_error(damage_failure()));
  }
  return line;
}

StatusLine StatusWriter::detailed(const JobRow& row, const Terms& terms, ConsoleView view) const {
  StatusLine line = brief(row, terms, view);
  if (ledger_.keeps_due_time(row, terms)) add_time(line, "due", row.header.due_ms);
  if (row.header.state >= State::kFailed && Ledger::has_chosen_due_time(row.header, terms))
    add_due_in(line, row.header);
  if (!terms.key().empty()) {
    line.add_key(terms.key()).add("size", terms.payload_bytes());
  } else if (row.header.state != State::kDone) {
    line.add("size", row.header.data_bytes);
  }
  add_time(line, "submitted", terms.submitted_ms());
  if (const auto claims = agent::read_claims(terms.claims())) {
    line.add("pass", agent::pass_id_text(claims->id));
    const auto ends_ms = std::min(terms.ends_ms(), ledger_.clock().from_unix_s(claims->expires_s));
    if (row.header.state == State::kFailed && row.header.attempts < terms.attempts() &&
        row.header.due_ms >= ends_ms)
      line.add("obstacle", "its lifetime or its pass ends before the next attempt would be due");
  }
  if (const OpenJob* job = open_job(row); job != nullptr && job->header.state == State::kWaiting)
    line.add("obstacle", scheduler_.obstacle_of(*job));
  return line;
}

std::string StatusWriter::attempt_line(const AttemptRecord& attempt, ConsoleView view) const {
  StatusLine line(view);
  line.add("attempt", attempt.number()).add("worker", attempt.worker());
  add_time(line, "started", attempt.started_ms());
  add_time(line, "ended", attempt.ended_ms());
  if (attempt.has_error()) line.add_error(attempt.error());
  return line.finish();
}

std::string StatusWriter::history(const JobRow& row, const Terms& terms, ConsoleView view) const {
  std::string lines;
  for (const AttemptRecord& attempt : terms.history())
    lines += attempt_line(attempt, view);
  if (const OpenJob* job = open_job(row); job != nullptr && job->header.state == State::kRunning)
    lines += attempt_line(job->body->attempt, view);
  return lines;
}

}  // namespace sluice::jobs
