#include "controlplane/jobs/broker/history.hpp"

namespace sluice::jobs {

StoredError stored_error(const agentlib::Failure& failure) {
  StoredError error;
  error.set_reason(failure.reason);
  error.set_delivered(failure.delivered);
  error.set_code(failure.code);
  error.set_text(failure.text);
  return error;
}

void record_error(AttemptRecord& attempt, const agentlib::Failure& failure) {
  constexpr std::size_t kMaxErrorBytes = 200;
  if (attempt.has_error()) return;
  *attempt.mutable_error() = stored_error(failure);
  attempt.mutable_error()->set_text(agentlib::shortened(failure.text, kMaxErrorBytes));
}

Terms& record_attempt(Body& body, std::int64_t now_ms, const agentlib::Failure* failure) {
  constexpr int kMaxAttempts = 5;
  auto& history = *body.terms.mutable_history();
  if (history.size() >= kMaxAttempts) history.erase(history.begin());
  AttemptRecord& record = *history.Add();
  record.Swap(&body.attempt);
  record.set_ended_ms(now_ms);
  if (failure != nullptr) record_error(record, *failure);
  return body.terms;
}

void record_orphaned_attempt(const Header& job, Terms& terms, std::int64_t now_ms) {
  Body body{std::move(terms)};
  body.attempt.set_number(job.attempts + 1U);
  if (job.due_ms > now_ms) body.attempt.set_retry_delay_ms(job.due_ms - now_ms);
  const agentlib::Failure failure{
      .reason = SLUICE_RESTARTED,
      .delivered = SLUICE_DELIVERED,
      .text = "the attempt was running before sluice-jobs restarted, and its outcome is unknown"};
  terms = std::move(record_attempt(body, now_ms, &failure));
}

}  // namespace sluice::jobs
