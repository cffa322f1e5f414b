#include "controlplane/delivery/calls/service_calls.hpp"

#include <algorithm>

namespace sluice::calls {
namespace {

// Returns the entry for a caller or member, or null if the list has no room. In a full list, one
// that fails takes the place of one that does not, so the one bad member of a thousand is found.
template <class Entry, class Key, class Sought>
Entry* place_in(std::vector<Entry>& list, std::size_t most, Key Entry::* key, const Sought& sought,
                bool fails, std::uint32_t now_s) {
  auto place = std::ranges::find_if(list, [&](const Entry& one) { return one.*key == sought; });
  if (place != list.end()) return &*place;
  place = std::ranges::find_if(
      list, [&](const Entry& one) { return !one.tally.was_used(now_s, kWindowS); });
  if (place == list.end() && list.size() < most) place = list.emplace(list.end());
  if (place == list.end() && fails) {
    place = std::ranges::find_if(
        list, [&](const Entry& one) { return !one.tally.has_failed(now_s, kStepS); });
  }
  if (place == list.end()) return nullptr;
  (*place).*key = sought;
  place->tally = {};
  return &*place;
}

std::uint64_t reached_in(const CallRow& row) {
  std::uint64_t reached = row.calls_at_other_members;
  for (const MemberCalls& member : row.members)
    reached += member.calls;
  return reached;
}

// Returns the handler errors that blame the request. A caller reports such an error only if the row
// has no other kind; callers before release 0.5.0 simply report the last one.
std::uint64_t client_errors_in(const CallRow& row) {
  if (!row.last_error || !is_client_error(row.last_error->reason, row.last_error->code)) return 0;
  return row.failed[static_cast<std::size_t>(CallFailure::kHandlerError)];
}

}  // namespace

std::uint64_t absences_in(const CallRow& row) {
  const auto count = [&](CallFailure reason) -> std::uint64_t {
    return row.failed[static_cast<std::size_t>(reason)];
  };
  return count(CallFailure::kNoMember) +
         (row.target == CallTarget::kService ? count(CallFailure::kUnreachable) : 0);
}

void ServiceCalls::add(const CallRow& row, std::string_view caller, Arrival at) {
  if (used_s_ == 0 || at.now_s - used_s_ > kWindowS) active_s_ = at.now_s;
  used_s_ = at.now_s;
  interval_s_ = at.interval_s;
  const std::uint64_t faults = faults_in(row.failed);
  counts_.add(row, at.now_s);
  spread(row, faults, at);
  const std::uint64_t client_errors = client_errors_in(row);
  judge(row, faults - client_errors, at);
  if (auto* entry = place_in(callers_, kMostCallers, &Caller::name, caller, faults != 0, at.now_s))
    entry->tally.add(row.calls, faults, at.now_s);
  for (const MemberCalls& member : row.members) {
    const bool fails = std::uint64_t{member.failed} * 2 > member.calls;
    if (auto* entry = place_in(members_, kMostMembers, &Member::id, member.id, fails, at.now_s))
      entry->tally.add(member.calls, member.failed, at.now_s, client_errors);
  }
  reached_.add(reached_in(row), 0, at.now_s);
  was_served = was_served || (reached_in(row) != 0 && absences_in(row) < row.calls);
  add_error(row, caller, at.now_s);
}

// A step gets one report of a steady caller, or two, or three. So for rates, the calls of a report
// count as if they were made evenly until the next one. That is late by an interval, but level.
void ServiceCalls::spread(const CallRow& row, std::uint64_t faults, Arrival at) {
  history_.at(at.now_s / kStepS).taken.add(row.taken);
  const std::uint32_t span_s = std::clamp(at.interval_s, 1U, kLongestSpreadS);
  for (std::uint32_t from_s = at.now_s; from_s < at.now_s + span_s;) {
    const std::uint32_t to_s = std::min(at.now_s + span_s, (from_s / kStepS + 1) * kStepS);
    const double part = static_cast<double>(to_s - from_s) / span_s;
    Rates& sums = history_.at(from_s / kStepS).sums;
    sums.calls += part * row.calls;
    sums.failed += part * static_cast<double>(faults);
    from_s = to_s;
  }
}

void ServiceCalls::judge(const CallRow& row, std::uint64_t faults, Arrival at) {
  std::uint64_t absences = absences_in(row);
  std::uint64_t calls = row.calls;
  const std::uint64_t cancelled =
      std::min<std::uint64_t>(calls, row.failed[static_cast<std::size_t>(CallFailure::kCancelled)]);
  // Callers with a time limit of their own cancel before they are told that nobody is there.
  const std::uint64_t in_vain =
      absent_s_ == 0 ? 0 : std::min(cancelled, calls - std::min(calls, reached_in(row)));
  // Nor are they told that a handler hangs: then all of their calls are cancelled.
  const bool has_no_answer = cancelled == calls && row.kind != CallKind::kToAll;
  const std::uint64_t given_up = has_no_answer ? cancelled : in_vain;
  calls -= cancelled - given_up;
  faults += given_up;
  absences += in_vain;
  if (row.kind == CallKind::kPost) {
    // Nobody confirms a post. These have failed if there was no member in all of their interval.
    const bool were_lost = absent_s_ != 0 && at.now_s - absent_s_ >= at.interval_s;
    calls = faults = absences = were_lost ? calls : 0;
  } else if (at.now_s <= excused_s_ && absent_s_ == 0) {
    calls -= std::min(calls, absences);
    faults -= absences;
    absences = 0;
  }
  faults_.add(calls, faults, at.now_s);
  absences_.add(calls, absences, at.now_s);
}

// An error that keeps coming has one entry, so that it does not push out the rare ones.
void ServiceCalls::add_error(const CallRow& row, std::string_view caller, std::uint32_t now_s) {
  if (!row.last_error) return;
  const LastError& error = *row.last_error;
  auto place = std::ranges::find_if(errors_, [&](const Failure& one) {
    return one.reason == error.reason && one.code == error.code && one.member == error.member &&
           one.caller == caller && one.tool == row.tool && one.text == error.text;
  });
  if (place == errors_.end()) {
    if (errors_.size() < kMostErrors) errors_.emplace_back();
    place = errors_.end() - 1;
    place->reason = error.reason;
    place->code = error.code;
    place->member = error.member;
    place->text = error.text;
    place->caller = caller;
    place->tool = row.tool;
  }
  place->time_s = now_s;
  std::rotate(errors_.begin(), place, place + 1);
}

void ServiceCalls::set_has_members(bool has_members, std::uint32_t now_s) {
  constexpr std::uint32_t kCallsWaitS = 3;  // for a first member, before they fail
  was_served = was_served || has_members;
  if (!has_members) {
    if (absent_s_ == 0) absent_s_ = now_s;
  } else if (absent_s_ != 0) {
    absent_s_ = 0;
    excused_s_ = now_s + interval_s_ + kCallsWaitS;
    faults_ = absences_ = {};
  }
}

// From the complete steps of the window, or from all reports while the service is new.
Rates ServiceCalls::rates(std::uint32_t now_s) const {
  const std::uint32_t now = now_s / kStepS;
  const std::uint32_t from_s = std::max(active_s_, (now - kRecentSteps) * kStepS);
  std::uint32_t to_s = now * kStepS;
  if (to_s < from_s + kStepS)
    to_s = std::max(now_s, used_s_ + std::clamp(interval_s_, 1U, kLongestSpreadS));
  Rates sum;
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
  if (!faults_.has_failed(now_s, kWindowS)) return false;
  if (absent_s_ != 0 || standing(faults_, now_s).mostly_fails()) return true;
  return std::ranges::any_of(members_, [&](const Member& member) {
    return member.tally.has_failed(now_s, fresh_s()) &&
           standing(member.tally, now_s).mostly_fails();
  });
}

}  // namespace sluice::calls
