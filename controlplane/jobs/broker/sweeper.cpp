#include "controlplane/jobs/broker/sweeper.hpp"

#include "controlplane/jobs/store/tables.hpp"

namespace sluice::jobs {

void Sweeper::load_after(std::int64_t seq) {
  const auto on_page = [this](Page& page) {
    ledger_.count_stored(page);
    for (JobRow& row : page.rows)
      load_row(row);
    if (page.next != 0) return load_after(page.next);
    if (is_restored_) ledger_.database_queue().write({.action = RowChange::kEndRestore});
    has_loaded_ = true;
  };
  ledger_.database_queue().query({[seq](Sql& sql) { return load_rows(sql, seq); }, on_page});
}

void Sweeper::load_row(JobRow& row) {
  // A worker cancels its handler at most this long after the previous daemon fell silent.
  constexpr std::int64_t kOrphanMs = 25'000;
  const auto terms = ledger_.terms_of(row);
  if (!terms || scheduler_.find(row.header.id) != nullptr)
    return ledger_.fail(row.lane, row.header, damage_failure());
  if (is_restored_) {
    return ledger_.fail(
        row.lane, row.header,
        {.reason = SLUICE_RESTARTED,
         .delivered = SLUICE_MAYBE_DELIVERED,
         .text =
             "the job was restored from a backup, and may have run since; retry it if it has not"});
  }
  if (Header next = row.header; next.state == State::kRunning) {
    next.state = State::kWaiting;
    next.due_ms = ledger_.clock().now_ms() + kOrphanMs;
    ledger_.update(row.lane, row.header, next, {});
  }
  scheduler_.add(row.lane, row.header, *terms);
}

void Sweeper::advance() {
  const std::int64_t now_ms = ledger_.clock().now_ms();
  if (now_ms < sweep_ms_ || ledger_.database_queue().is_congested()) return;
  sweep_ms_ = kNeverMs;
  // A very late commit can add rows before the starting point.
  if (now_ms >= full_sweep_ms_) {
    full_sweep_ms_ = now_ms + 3'600'000;
    swept_until_ms_ = 0;
  }
  const auto on_page = [this, now_ms](const Page& page) {
    for (const JobRow& row : page.rows)
      if (!ledger_.database_queue().is_changing(row.header.id)) scheduler_.erase(row);
    if (!page.rows.empty()) swept_until_ms_ = page.rows.back().header.delete_ms;
    sweep_ms_ = page.next != 0 ? now_ms : now_ms + 1000;
  };
  ledger_.database_queue().query(
      {[now_ms, from_ms = swept_until_ms_](Sql& sql) { return expired_rows(sql, from_ms, now_ms); },
       on_page});
}

void Sweeper::delete_tenant(std::uint16_t tenant, const std::function<void(std::uint64_t)>& on_done,
                            std::int64_t after, std::uint64_t deleted) {
  const auto on_page = [=, this](const Page& page) mutable {
    if (page.next == 0) return on_done(deleted);
    for (const JobRow& row : page.rows) {
      if (ledger_.database_queue().is_changing(row.header.id) &&
          scheduler_.find(row.header.id) == nullptr)
        continue;
      scheduler_.erase(row);
      ++deleted;
    }
    // A page is read again until it is empty, which proves that its deletions are committed.
    delete_tenant(tenant, on_done, page.rows.empty() ? page.next : page.rows.front().header.seq - 1,
                  deleted);
  };
  ledger_.database_queue().query(
      {[=](Sql& sql) {
         return scan_rows(sql, {.after = after, .limit = 1000, .lane = {.tenant = tenant}});
       },
       on_page});
}

}  // namespace sluice::jobs
