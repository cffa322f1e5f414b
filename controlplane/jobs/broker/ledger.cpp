#include "controlplane/jobs/broker/ledger.hpp"

#include <algorithm>
#include <utility>
#include "controlplane/jobs/broker/history.hpp"

namespace sluice::jobs {
namespace {

std::uint32_t encrypted_size(const google::protobuf::MessageLite& part) {
  return static_cast<std::uint32_t>(Vault::kPrefixBytes + part.ByteSizeLong());
}

bool ends_with_retry_delay(const Terms& terms) {
  return !terms.history().empty() && terms.history().rbegin()->has_retry_delay_ms();
}

}  // namespace

Header Ledger::measured(const LaneKey& lane, Header job, const Content& content) {
  job.lane_bytes = static_cast<std::uint32_t>(lane.service.size() + lane.destination.size());
  if (content.terms != nullptr) job.terms_bytes = encrypted_size(*content.terms);
  if (content.error != nullptr) job.error_bytes = encrypted_size(stored_error(*content.error));
  if (job.state == State::kDone) job.error_bytes = 0;
  return job;
}

Parts Ledger::encrypt(const LaneKey& lane, const Id& id, const Content& content) {
  Parts parts;
  if (content.terms != nullptr)
    parts.terms = vault_.encrypt(id, lane, Kind::kTerms, content.terms->SerializeAsString());
  if (content.error != nullptr)
    parts.error =
        vault_.encrypt(id, lane, Kind::kError, stored_error(*content.error).SerializeAsString());
  if (content.kind) {
    parts.kind = *content.kind;
    parts.data = vault_.encrypt(id, lane, parts.kind, content.data);
  }
  return parts;
}

void Ledger::count_stored(const Page& page) {
  last_seq_ = std::max(last_seq_, page.next);
  for (const JobRow& row : page.rows)
    usage_.count(row.lane, row.header, 1);
  for (const auto& [lane, total] : page.finished)
    usage_.count(lane, total);
}

void Ledger::insert(const LaneKey& lane, const Header& job, const Content& content,
                    DatabaseQueue::OnCommit on_commit) {
  usage_.count(lane, job, 1);
  database_queue_.write({RowChange::kInsert, {job, lane, encrypt(lane, job.id, content)}},
                        std::move(on_commit));
}

void Ledger::update(const LaneKey& lane, Header& job, Header next, const Content& content,
                    DatabaseQueue::OnCommit on_commit) {
  const std::int64_t keep_s =
      next.state == State::kFailed ? limits_.keep_failed_s : limits_.keep_done_s;
  next.delete_ms = next.is_open() ? 0 : clock_.now_ms() + keep_s * 1000;
  next = measured(lane, next, content);
  usage_.count(lane, next, 1);
  const Header before = std::exchange(job, next);
  usage_.count(lane, before, -1);
  database_queue_.write({RowChange::kUpdate, {job, lane, encrypt(lane, job.id, content)}},
                        std::move(on_commit), before);
  if (!job.is_open()) on_end_(job.id);
}

void Ledger::fail(const LaneKey& lane, Header& job, const Failure& failure, const Terms* terms) {
  Header next = job;
  next.state = failure.reason == SLUICE_CANCELLED ? State::kCancelled : State::kFailed;
  update(lane, job, next, {.terms = terms, .error = &failure});
}

void Ledger::revert(const DatabaseQueue::Discarded& job, const Failure& failure,
                    const Terms* terms) {
  usage_.count(job.lane, job.latest, -1);
  if (!job.stored) return;
  Header header = *job.stored;
  ++header.attempts;
  usage_.count(job.lane, header, 1);
  fail(job.lane, header, failure, terms);
}

void Ledger::mark_running(const LaneKey& lane, Header& job) {
  const Header before = job;
  job.state = State::kRunning;
  usage_.count(lane, job, 1);
  usage_.count(lane, before, -1);
  database_queue_.mark(job);
}

void Ledger::erase(const LaneKey& lane, const Header& job, DatabaseQueue::OnCommit on_commit) {
  usage_.count(lane, job, -1);
  database_queue_.write({RowChange::kErase, {.header = job}}, std::move(on_commit));
  if (job.is_open()) on_end_(job.id);
}

void Ledger::store_pauses(std::uint16_t tenant, const StoredPauses& pauses,
                          DatabaseQueue::OnCommit on_commit) {
  RowChange change{RowChange::kStorePauses, {.lane = {.tenant = tenant}}};
  if (!pauses.destinations().empty()) {
    change.row.parts =
        encrypt(change.row.lane, Id(), {.kind = Kind::kPauses, .data = pauses.SerializeAsString()});
  }
  database_queue_.write(std::move(change), std::move(on_commit));
}

bool Ledger::keeps_due_time(const JobRow& row, const Terms& terms) {
  if (row.header.state != State::kFailed) return false;
  if (ends_with_retry_delay(terms)) return true;
  // Before the first attempt, only a restore gives this reason, also in release 0.5.0.
  return row.header.attempts == 0 &&
         error_of(row).value_or(StoredError()).reason() == SLUICE_RESTARTED;
}

bool Ledger::has_chosen_due_time(const Header& job, const Terms& terms) {
  // Release 0.5.0 has stored no history.
  return ends_with_retry_delay(terms) || (job.attempts == 0 && terms.history().empty());
}

}  // namespace sluice::jobs
