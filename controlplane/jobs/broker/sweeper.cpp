#include "controlplane/jobs/broker/sweeper.hpp"

#include <algorithm>
#include <utility>
#include "controlplane/jobs/broker/history.hpp"
#include "controlplane/jobs/store/tables.hpp"

namespace sluice::jobs {

void Sweeper::load_after(std::int64_t seq) {
  const auto on_page = [this](Page& page) {
    ledger_.count_stored(page);
    for (JobRow& row : page.rows)
      load_row(row);
    page.next != 0 ? load_after(page.next) : end_step();
  };
  ledger_.database_queue().query({[seq](Sql& sql) { return load_rows(sql, seq); }, on_page});
}

void Sweeper::end_step() {
  if (unfinished_ == 1 && std::exchange(is_restored_, false))
    return ledger_.database_queue().write({.action = RowChange::kEndRestore},
                                          [this] { end_step(); });
  --unfinished_;
}

void Sweeper::load_row(JobRow& row) {
  // A worker cancels its handler at most this long after the previous daemon fell silent.
  constexpr std::int64_t kOrphanMs = 25'000;
  auto terms = ledger_.terms_of(row);
  if (!terms || scheduler_.find(row.header.id) != nullptr)
    return ledger_.fail(row.lane, row.header, damage_failure());
  const bool was_running = row.header.state == State::kRunning;
  if (was_running) record_orphaned_attempt(row.header, *terms, ledger_.clock().now_ms());
  if (is_restored_) {
    const Failure failure{
        .reason = SLUICE_RESTARTED,
        .delivered = SLUICE_MAYBE_DELIVERED,
        .text =
            "the job was restored from a backup, and may have run since; retry it if it has not"};
    Header failed = row.header;
    failed.state = State::kFailed;
    ++unfinished_;
    return ledger_.update(row.lane, row.header, failed,
                          {.terms = was_running ? &*terms : nullptr, .error = &failure},
                          [this] { end_step(); });
  }
  if (Header next = row.header; was_running) {
    next.state = State::kWaiting;
    next.due_ms = std::max(next.due_ms, ledger_.clock().now_ms() + kOrphanMs);
    ledger_.update(row.lane, row.header, next, {.terms = &*terms});
  }
  scheduler_.add(row.lane, row.header, *terms);
}

void Sweeper::advance() {
  const std::int64_t now_ms = ledger_.clock().now_ms();
  if (now_ms < sweep_ms_ || ledger_.database_queue().room_for_deletions() == 0) return;
  sweep_ms_ = kNeverMs;
  // A very late commit can add rows before the starting point.
  if (now_ms >= full_sweep_ms_) {
    full_sweep_ms_ = now_ms + 3'600'000;
    swept_until_ms_ = 0;
  }
  const auto on_page = [this, now_ms](const Page& page) {
    // A client's deletion, or its request for an expired job, waits for one batch at most.
    const std::int64_t room = ledger_.database_queue().room_for_deletions();
    std::int64_t cost = 0;
    sweep_ms_ = now_ms;
    for (const JobRow& row : page.rows) {
      swept_until_ms_ = row.header.delete_ms;
      if (ledger_.database_queue().is_changing(row.header.id)) continue;
      const std::int64_t before = std::exchange(cost, cost + kRowBytes + row.header.bytes());
      if (before != 0 && cost > room) return;
      scheduler_.erase(row);
    }
    if (page.next == 0 || cost == 0) sweep_ms_ += 1000;
  };
  ledger_.database_queue().query(
      {[now_ms, from_ms = swept_until_ms_](Sql& sql) { return expired_rows(sql, from_ms, now_ms); },
       on_page});
}

void Sweeper::delete_tenant(std::uint16_t tenant, OnDeleted on_done, OnDeleted on_incomplete) {
  delete_page(std::make_shared<TenantDeletion>(
      TenantDeletion{tenant, std::move(on_done), std::move(on_incomplete)}));
}

void Sweeper::delete_page(const std::shared_ptr<TenantDeletion>& deletion) {
  const auto on_page = [this, deletion](const Page& page) {
    if (page.next == 0)
      return (deletion->is_complete ? deletion->on_done
                                    : deletion->on_incomplete)(deletion->deleted);
    deletion->after = page.next;
    deletion->remaining = page.rows.size();
    if (page.rows.empty()) delete_page(deletion);
    for (const JobRow& row : page.rows)
      delete_job(deletion, row);
  };
  const Scan scan{.after = deletion->after, .limit = 1000, .lane = {.tenant = deletion->tenant}};
  ledger_.database_queue().query({[scan](Sql& sql) { return scan_rows(sql, scan); }, on_page,
                                  [deletion] { deletion->on_incomplete(deletion->deleted); }});
}

// The job is looked up until it is gone, because its row may be outdated.
void Sweeper::delete_job(const std::shared_ptr<TenantDeletion>& deletion, const JobRow& row) {
  const Id& id = row.header.id;
  if (!ledger_.database_queue().is_changing(id) || scheduler_.find(id) != nullptr)
    scheduler_.erase(row, [deletion] { ++deletion->deleted; });
  const auto end_job = [this, deletion](bool is_gone) {
    deletion->is_complete &= is_gone;
    if (--deletion->remaining == 0) delete_page(deletion);
  };
  ledger_.database_queue().find(
      {id},
      [this, deletion, end_job](const JobRow* left) {
        const bool exists = left != nullptr && left->lane.tenant == deletion->tenant;
        exists ? delete_job(deletion, *left) : end_job(true);
      },
      [end_job](const LaneKey*) { end_job(false); });
}

}  // namespace sluice::jobs
