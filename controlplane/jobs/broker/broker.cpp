#include "controlplane/jobs/broker/broker.hpp"

#include <algorithm>
#include <utility>

namespace sluice::jobs {

Broker::Leadership::Leadership(Broker& broker, bool is_restored)
    : ledger(broker.vault_, broker.clock_, broker.limits_),
      scheduler(ledger, broker.transport_, ++broker.seed_),
      sweeper(ledger, scheduler, is_restored) {}

void Broker::Leadership::delete_tenant(std::uint16_t tenant, const Sweeper::OnDeleted& on_done,
                                       Sweeper::OnDeleted on_incomplete) {
  // The pauses go last, so that none of their jobs starts.
  const auto delete_pauses = [this, tenant, on_done](std::uint64_t count) {
    pauses.replace(tenant, {}, [on_done, count] { on_done(count); });
  };
  sweeper.delete_tenant(tenant, delete_pauses, std::move(on_incomplete));
}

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

void Broker::view(std::uint16_t tenant, std::string_view request, VisibleTexts visible,
                  OnReply on_reply) {
  auto parsed = parse_request(request);
  if (!parsed) return on_reply(std::unexpected(parsed.error()));
  if (active() == nullptr || error_) return on_reply(std::unexpected(unavailable()));
  leadership_->service.view(tenant, std::move(*parsed), visible, std::move(on_reply));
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
    leadership->listing.advance();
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
  return leadership_->ledger.database_queue().commit_due_ms();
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
          [this, result, on_success = std::move(on_success)] {
            has_task_ = false;
            if (const std::int64_t lost = database_.take_lost(); lost != 0) {
              lost_transactions_ = lost_transactions() + lost;
              lost_ms_ = clock_.steady_ms();
            }
            if (!*result && leadership_ && !failed_batch_)
              failed_batch_ = FailedBatch{result->error(), clock_.steady_ms() - task_ms_};
            if (!*result) return note_error(result->error(), task_ms_);
            error_.reset();
            failed_batch_.reset();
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
  if (failed_batch_) return is_due ? std::optional(recovery_task(*failed_batch_)) : std::nullopt;
  DatabaseQueue& database_queue = leadership_->ledger.database_queue();
  const bool is_last = resigns && !database_queue.has_changes() && !database_queue.has_marks();
  // Reads are what leads to new submissions, so a daemon that resigns does no more of them.
  auto batch =
      database_queue.begin_batch(is_due || (resigns && !database_queue.has_changes()), !resigns);
  if (!batch) return std::nullopt;
  const auto end_batch = [this, &database_queue] {
    database_queue.end_batch(clock_.steady_ms() - task_ms_);
  };
  if (batch->reader) {
    return task_for([this, reader = std::move(batch->reader)] { return database_.read(reader); },
                    [end_batch](const Status&) { end_batch(); });
  }
  return task_for([this, changes = batch->changes, clock = clock_.stored(),
                   is_last] { return database_.commit(changes, clock, is_last); },
                  [this, end_batch, is_last](const Result<bool>& still_leads) {
                    *still_leads && !is_last ? end_batch() : leadership_.reset();
                  });
}

Broker::Task Broker::recovery_task(const FailedBatch& batch) {
  using Recovery = Database::Recovery;
  return task_for([this, clock = clock_.stored()] { return database_.recover(clock); },
                  [this, batch](const Result<Recovery>& recovery) {
                    if (*recovery == Recovery::kDeposed) return leadership_.reset();
                    DatabaseQueue& database_queue = leadership_->ledger.database_queue();
                    if (*recovery == Recovery::kCommitted)
                      return database_queue.end_batch(batch.took_ms);
                    database_queue.fail_batch(batch.took_ms, batch.error);
                  });
}

}  // namespace sluice::jobs
