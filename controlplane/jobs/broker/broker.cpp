#include "controlplane/jobs/broker/broker.hpp"

#include <algorithm>
#include <utility>

namespace sluice::jobs {

Broker::Leadership::Leadership(Broker& broker, bool is_restored)
    : ledger(broker.vault_, broker.clock_, broker.limits_),
      scheduler(ledger, broker.transport_, ++broker.seed_),
      sweeper(ledger, scheduler, is_restored) {}

Broker::Broker(Database::Options database, const agentlib::Key& key, const StorageLimits& limits,
               WorkerTransport& transport, std::uint64_t seed)
    : vault_(key),
      database_(std::move(database), vault_.key_id()),
      limits_(limits),
      transport_(transport),
      seed_(seed) {}

// The database's own message is for operators, and can name hosts and users.
Rejection Broker::unavailable() const {
  if (!error_) return {Code::kResend, "the jobs daemon is starting, or is not the active one"};
  return {is_failing() ? Code::kStoreFailing : Code::kResend,
          "the database of jobs is unavailable; 'sluice status' shows the cause"};
}

void Broker::handle(agentlib::MessagePtr message, OnReply on_reply) {
  if (active() == nullptr || error_) return on_reply(std::unexpected(unavailable()));
  leadership_->service.handle(std::move(message), std::move(on_reply));
}

void Broker::note_error(Error error, std::int64_t since_ms) {
  if (!error_) error_since_ms_ = since_ms;
  error_ = std::move(error);
  if (leadership_) leadership_->service.reject_all(unavailable());
}

bool Broker::has_stopped() const noexcept {
  return stop_ms_ != kNeverMs &&
         ((!leadership_ && (!has_task_ || error_)) || clock_.steady_ms() >= stop_ms_ + kOutageMs);
}

std::optional<Broker::Task> Broker::advance() {
  const std::int64_t now_ms = clock_.steady_ms();
  bool resigns = stop_ms_ != kNeverMs;
  if (has_task_ && !error_ && now_ms >= task_ms_ + kOutageMs)
    note_error({ErrorCode::kTimeout, "the database has not responded for 5 s"}, task_ms_);
  if (Leadership* leadership = active()) {
    leadership->scheduler.advance(!resigns && !error_ && is_eligible_);
    leadership->service.advance();
    leadership->sweeper.advance();
    resigns = resigns && leadership->scheduler.interrupt(now_ms >= stop_ms_);
  }
  if (has_task_) return std::nullopt;
  // Cancellations may not reach the workers now, so an ineligible daemon leaves its jobs marked as
  // running.
  return next_task(resigns || (leadership_ && !is_eligible_));
}

// Returns when a task is due even without new reads and changes.
std::int64_t Broker::next_task_ms() const noexcept {
  if (has_task_) return kNeverMs;
  if (!leadership_ || error_) return task_ms_ + 500;
  return commit_ms_ + (leadership_->ledger.database_queue().has_marks() ? 20 : 2000);
}

std::int64_t Broker::wait_ms() const {
  std::int64_t ms = next_task_ms() - clock_.steady_ms();
  if (const Leadership* leadership = active())
    ms = std::min(ms, std::min(leadership->scheduler.next_ms(), leadership->service.next_ms()) -
                          clock_.now_ms());
  return std::clamp<std::int64_t>(ms, 0, 500);
}

template <class Work, class OnSuccess>
Broker::Task Broker::task_for(Work work, OnSuccess on_success) {
  has_task_ = true;
  task_ms_ = clock_.steady_ms();
  auto result = std::make_shared<decltype(work())>();
  return {[result, work = std::move(work)] { *result = work(); },
          [this, result, on_success] {
            has_task_ = false;
            // A commit that succeeds between failing reads does not end the outage.
            if (has_read_last_ || !leadership_) has_failed_read_ = leadership_ && !*result;
            is_connected_ = result->has_value();
            if (!*result) return note_error(result->error(), task_ms_);
            if (!has_failed_read_) error_.reset();
            on_success(*result);
          }};
}

std::optional<Broker::Task> Broker::next_task(bool resigns) {
  const std::int64_t now_ms = clock_.steady_ms();
  const bool is_due = now_ms >= next_task_ms();
  if (!leadership_) {
    if (!is_due || resigns) return std::nullopt;
    return task_for(
        [this, now_ms, may_lead = is_eligible_] { return database_.acquire(now_ms, may_lead); },
        [this](const Result<Database::Head>& head) {
          database_id_ = head->id;
          if (!head->is_acquired) return;
          clock_.resume(head->clock);
          leadership_ = std::make_unique<Leadership>(*this, head->is_restored);
        });
  }
  DatabaseQueue& database_queue = leadership_->ledger.database_queue();
  const bool wants_commit = is_due || (is_connected_ && (database_queue.has_changes() || resigns));
  // Reads are what leads to new submissions, so a daemon that resigns does no more of them.
  if (is_connected_ && !resigns && database_queue.has_reads() &&
      !(wants_commit && has_read_last_)) {
    has_read_last_ = true;
    return task_for(
        [this, reader = database_queue.begin_reads()] { return database_.read(reader); },
        [&database_queue](const Status&) { database_queue.end_reads(); });
  }
  if (!wants_commit) return std::nullopt;
  has_read_last_ = false;
  commit_ms_ = now_ms;
  const bool is_last = resigns && !database_queue.has_changes();
  return task_for([this, changes = database_queue.begin_commit(), clock = clock_.stored(),
                   is_last] { return database_.commit(changes, clock, is_last); },
                  [this, &database_queue, is_last](const Result<bool>& still_leads) {
                    *still_leads && !is_last ? database_queue.end_commit() : leadership_.reset();
                  });
}

}  // namespace sluice::jobs
