#include "controlplane/jobs/broker/pauses.hpp"

#include <algorithm>
#include <utility>
#include "controlplane/jobs/store/tables.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/text.hpp"

namespace sluice::jobs {
namespace {

// A paused capability or pattern also covers the expressions that ask for it. In a canonical
// expression, `not` applies only to the next name.
bool pause_covers(std::string_view paused, std::string_view destination) {
  if (paused == destination) return true;
  if (!paused.starts_with('@') || !destination.starts_with('@') || paused.contains(' '))
    return false;
  paused.remove_prefix(1);
  std::string words(destination.substr(1));
  std::erase_if(words, [](char c) { return c == '(' || c == ')'; });
  for (std::string_view rest = words; !rest.empty();) {
    const std::string_view word = cut(rest, ' ');
    if (word == "not") {
      cut(rest, ' ');
    } else if (agent::detail::fits_offer(word, paused) || agent::detail::fits_offer(paused, word)) {
      return true;
    }
  }
  return false;
}

}  // namespace

Pauses::Pauses(Ledger& ledger, Scheduler& scheduler) : ledger_(ledger), scheduler_(scheduler) {
  const auto on_page = [this](const Page& page) {
    for (const JobRow& row : page.rows) {
      const auto stored = ledger_.pauses_of(row);
      is_damaged_ |= !stored;
      if (stored)
        tenants_.try_emplace(row.lane.tenant, stored->destinations().begin(),
                             stored->destinations().end());
    }
    has_loaded_ = true;
    tell_scheduler();
  };
  ledger_.database_queue().query({pause_rows, on_page});
}

Pauses::Destinations Pauses::of(std::uint16_t tenant) const {
  const auto found = tenants_.find(tenant);
  return found != tenants_.end() ? found->second : Destinations();
}

void Pauses::replace(std::uint16_t tenant, Destinations destinations,
                     DatabaseQueue::OnCommit on_commit) {
  is_damaged_ = false;
  StoredPauses stored;
  for (const std::string& destination : destinations)
    stored.add_destinations(destination);
  ledger_.store_pauses(tenant, stored, std::move(on_commit));
  tenants_[tenant] = std::move(destinations);
  tell_scheduler();
}

bool Pauses::is_paused(const LaneKey& lane) const {
  const auto found = tenants_.find(lane.tenant);
  if (found == tenants_.end()) return false;
  return std::ranges::any_of(found->second, [&](const std::string& paused) {
    return pause_covers(paused, lane.destination);
  });
}

bool Pauses::covers_jobs(const LaneKey& pause) const {
  return std::ranges::any_of(ledger_.usage().lanes(), [&](const auto& entry) {
    const LaneKey& lane = entry.first;
    return lane.tenant == pause.tenant && pause_covers(pause.destination, lane.destination);
  });
}

void Pauses::tell_scheduler() {
  scheduler_.pause_lanes([this](const LaneKey& lane) { return is_paused(lane); });
}

}  // namespace sluice::jobs
