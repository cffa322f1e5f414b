#include "controlplane/delivery/calls/service_calls.hpp"

#include <algorithm>
#include <utility>

namespace sluice::calls {
namespace {

// Returns the entry for a caller, parent or member, or null if there is no room. In a full list,
// one that fails replaces one that does not, so the one bad member of a thousand is found.
template <class Entry, class Key, class Sought>
Entry* place_in(std::vector<Entry>& list, std::size_t most, Key Entry::* key, const Sought& sought,
                bool fails, std::uint32_t now_s) {
  auto place = std::ranges::find_if(list, [&](const Entry& one) { return one.*key == sought; });
  if (place != list.end()) return &*place;
  place = std::ranges::find_if(
      list, [&](const Entry& one) { return !one.outcomes.was_used(now_s, kWindowS); });
  if (place == list.end() && list.size() < most) place = list.emplace(list.end());
  if (place == list.end() && fails) {
    place = std::ranges::find_if(
        list, [&](const Entry& one) { return !one.outcomes.has_failed(now_s, kStepS); });
  }
  if (place == list.end()) return nullptr;
  *place = {};
  (*place).*key = sought;
  return &*place;
}

std::uint64_t reached_in(const CallRow& row) {
  std::uint64_t reached = row.calls_at_other_members;
  for (const MemberCalls& member : row.members)
    reached += member.calls;
  return reached;
}

bool has_trouble(const Outcomes<std::uint64_t>& outcomes) {
  return outcomes.errors() + outcomes.abandoned + outcomes.overdue != 0;
}

}  // namespace

std::uint64_t absences_in(const CallRow& row) {
  return std::uint64_t{row.failed_as(CallFailure::kNoMember)} +
         (row.target == CallTarget::kService ? row.failed_as(CallFailure::kUnreachable) : 0);
}

void ServiceCalls::add(const CallRow& row, const ReportArrival& at) {
  used_s_ = at.now_s;
  interval_s_ = at.interval_s;
  const auto outcomes = outcomes_of(row);
  counts_.add(row, at.now_s);
  add_error(row, at);
  if (row.kind == CallKind::kHandled) {
    judged_.add(outcomes, at.now_s);
    reached_.add(outcomes, at.now_s);
    if (auto* entry = place_in(members_, kMostMembers, &Member::id, at.agent, has_trouble(outcomes),
                               at.now_s)) {
      entry->outcomes.add(outcomes, at.now_s);
      if (std::exchange(entry->open_s, at.now_s) != at.now_s) entry->open = 0;
      add_saturating(entry->open, row.open);
    }
    return;
  }
  spread(row, outcomes.failed, at);
  judge(row, outcomes, at);
  if (auto* entry = place_in(callers_, kMostCallers, &Caller::name, at.service,
                             has_trouble(outcomes), at.now_s))
    entry->outcomes.add(outcomes, at.now_s);
  add_members(row, outcomes, at.now_s);
  for (const ParentCalls& parent : row.parents) {
    Outcomes<std::uint64_t> own;
    own.add(parent);
    add_parent(parent.address, own, at);
  }
  if (!row.knows_parents) add_parent(ParentKey::kAnyAddress, outcomes, at);
  was_served = was_served || (reached_in(row) != 0 && absences_in(row) < row.calls);
}

void ServiceCalls::add_members(const CallRow& row, const Outcomes<std::uint64_t>& all,
                               std::uint32_t now_s) {
  Outcomes<std::uint64_t> reached{.calls = row.calls_at_other_members};
  for (const MemberCalls& member : row.members) {
    Outcomes<std::uint64_t> own;
    own.add(member);
    if (row.period_ms == 0)  // An older agent does not count these by member.
      own.caller_faults = std::max(own.caller_faults, std::min(own.failed, all.caller_faults));
    reached.add(own);
    if (auto* entry =
            place_in(members_, kMostMembers, &Member::id, member.id, has_trouble(own), now_s))
      entry->outcomes.add(own, now_s);
  }
  reached_.add(reached, now_s);
}

void ServiceCalls::add_parent(std::uint64_t address, const Outcomes<std::uint64_t>& outcomes,
                              const ReportArrival& at) {
  const ParentKey key{std::string(at.service), address};
  if (auto* entry =
          place_in(parents_, kMostParents, &Parent::key, key, outcomes.has_lost_calls(), at.now_s))
    entry->outcomes.add(outcomes, at.now_s);
}

// A step gets one report of a steady caller, or two, or three. So for rates, the calls of a report
// count as if they were made evenly until the next one. That is late by an interval, but level. A
// report that was held up, or that covers a longer time, reaches back accordingly.
void ServiceCalls::spread(const CallRow& row, std::uint64_t faults, const ReportArrival& at) {
  constexpr std::uint32_t kOldestS = (kHistorySteps - 1) * kStepS;
  history_.at(at.now_s / kStepS).taken.add(row.taken);
  const std::uint32_t usual_s = std::clamp(at.interval_s, 1U, kLongestSpreadS);
  const std::uint32_t period_s = row.period_ms / 1000;
  const std::uint32_t span_s = period_s > at.interval_s * 3 / 2 ? period_s : usual_s;
  const std::uint32_t delay_s = row.delay_ms / 1000;
  const std::uint32_t end_s = at.now_s + usual_s - std::min(delay_s, kOldestS);
  std::uint32_t from_s = at.now_s + usual_s - std::min(delay_s + span_s, kOldestS);
  if (at.now_s - std::exchange(called_s_, at.now_s) > kWindowS || from_s < active_s_)
    active_s_ = from_s;
  while (from_s < end_s) {
    const std::uint32_t to_s = std::min(end_s, (from_s / kStepS + 1) * kStepS);
    const double part = static_cast<double>(to_s - from_s) / span_s;
    CallRates& sums = history_.at(from_s / kStepS).sums;
    sums.calls += part * row.calls;
    sums.failed += part * static_cast<double>(faults);
    from_s = to_s;
  }
}

void ServiceCalls::judge(const CallRow& row, Outcomes<std::uint64_t> outcomes,
                         const ReportArrival& at) {
  std::uint64_t absences = absences_in(row);
  if (row.kind == CallKind::kPost) {
    // Nobody confirms a post. These have failed if there was no member in all of their interval.
    absences = absent_s_ != 0 && at.now_s - absent_s_ >= at.interval_s ? outcomes.calls : 0;
    outcomes = {.calls = absences, .failed = absences};
  } else if (absent_s_ != 0) {
    // Callers with a time limit of their own cancel before they are told that nobody is there.
    const std::uint64_t in_vain =
        std::min(outcomes.cancelled, outcomes.calls - std::min(outcomes.calls, reached_in(row)));
    outcomes.cancelled -= in_vain;
    outcomes.failed += in_vain;
    absences += in_vain;
  } else if (at.now_s <= ignores_absences_until_s_) {
    outcomes.calls -= std::min(outcomes.calls, absences);
    outcomes.failed -= std::exchange(absences, 0);
    outcomes.abandoned = 0;
  }
  judged_.add(outcomes, at.now_s);
  absences_.add({.calls = outcomes.calls, .failed = absences, .cancelled = outcomes.cancelled},
                at.now_s);
}

// An error that keeps coming has one entry, so that it does not push out the rare ones.
void ServiceCalls::add_error(const CallRow& row, const ReportArrival& at) {
  if (!row.last_error) return;
  const bool is_own = row.kind == CallKind::kHandled;
  Failure error{*row.last_error, at.now_s, std::string(is_own ? "" : at.service), row.tool};
  if (is_own) error.member = at.agent;
  auto place = std::ranges::find_if(errors_, [&](const Failure& one) {
    return one.reason == error.reason && one.code == error.code && one.member == error.member &&
           one.caller == error.caller && one.tool == error.tool && one.text == error.text;
  });
  if (place == errors_.end()) {
    if (errors_.size() < kMostErrors) errors_.emplace_back();
    place = errors_.end() - 1;
  } else if (error.trace.is_nil()) {
    error.trace = place->trace;
  }
  *place = std::move(error);
  std::rotate(errors_.begin(), place, place + 1);
}

void ServiceCalls::set_has_members(bool has_members, std::uint32_t now_s) {
  constexpr std::uint32_t kCallsWaitS = 3;  // for a first member, before they fail
  was_served = was_served || has_members;
  if (!has_members) {
    if (absent_s_ == 0) absent_s_ = now_s;
  } else if (absent_s_ != 0) {
    absent_s_ = 0;
    ignores_absences_until_s_ = now_s + interval_s_ + kCallsWaitS;
    judged_ = absences_ = {};
  }
}

// From the complete steps of the window, or from all reports while the service is new.
CallRates ServiceCalls::rates(std::uint32_t now_s) const {
  const std::uint32_t now = now_s / kStepS;
  const std::uint32_t from_s = std::max(active_s_, (now - kRecentSteps) * kStepS);
  std::uint32_t to_s = now * kStepS;
  if (to_s < from_s + kStepS)
    to_s = std::max(now_s, called_s_ + std::clamp(interval_s_, 1U, kLongestSpreadS));
  CallRates sum;
  for (std::uint32_t number = from_s / kStepS; number * kStepS < to_s; ++number) {
    const Step* step = history_.find(number);
    if (step == nullptr) continue;
    sum.calls += step->sums.calls;
    sum.failed += step->sums.failed;
  }
  return {sum.calls / (to_s - from_s), sum.failed / (to_s - from_s)};
}

bool ServiceCalls::is_suspect(std::uint32_t now_s) const {
  if (kind_ == ServiceKind::kId || kind_ == ServiceKind::kOther) return false;
  return incident.health != Health::kIdle ||
         (absent_s_ != 0 && judged_.has_failed(now_s, kWindowS)) ||
         now_s <= incident_s + kWindowS || may_be_unhealthy(recent(judged_, now_s), thresholds) ||
         has_suspect_member(now_s);
}

bool ServiceCalls::has_suspect_member(std::uint32_t now_s) const {
  if (!reached_.was_used(now_s, kWindowS)) return false;
  const RecentOutcomes all = recent(reached_, now_s);
  return std::ranges::any_of(members_, [&](const Member& member) {
    const RecentOutcomes own = recent(member.outcomes, now_s);
    std::uint64_t others_ns = typical_time_ns(without(all, own).minute);
    // With `prefer: local`, only other routers may know the other members.
    if (others_ns == 0) others_ns = counts_.total.taken.quantile_ns(0.5);
    return may_be_unhealthy(own, thresholds) ||
           (others_ns != 0 && thresholds.slow_factor != 0 && !capability.is_nil() &&
            is_much_slower(typical_time_ns(own.latest), others_ns, thresholds.slow_factor));
  });
}

}  // namespace sluice::calls
