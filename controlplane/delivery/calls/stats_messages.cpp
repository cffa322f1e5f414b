#include "controlplane/delivery/calls/stats_messages.hpp"

#include <cmath>
#include <tuple>
#include <utility>

#include "sluice/base/bytes.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::calls {
namespace {

template <class Count>
void write_times(const Histogram<Count>& times, stats::Histogram& to) {
  to.set_first(static_cast<std::uint32_t>(times.first));
  to.mutable_counts()->Add(times.counts.begin(), times.counts.end());
}

void write_figures(const Figures& figures, stats::Figures& to) {
  to.mutable_calls()->Add(figures.calls.begin(), figures.calls.end());
  to.mutable_failed()->Add(figures.failed.begin(), figures.failed.end());
  to.set_caller_faults(figures.caller_faults);
  to.set_handler_failures(figures.handler_failures);
  write_times(figures.waited, *to.mutable_waited());
  write_times(figures.taken, *to.mutable_taken());
}

void write_outcomes(const RecentOutcomes& recent, stats::Outcomes& to) {
  for (const auto field : Outcomes<std::uint64_t>::kFields) {
    to.add_minute(recent.minute.*field);
    to.add_latest(recent.latest.*field);
  }
  to.set_streak(recent.streak);
  to.set_fresh(recent.is_fresh);
  to.set_calls(recent.minute.calls);
  to.set_failed(recent.minute.failed);
  to.set_latest_calls(static_cast<double>(error_ratio(recent.latest).all));
  to.set_latest_failed(static_cast<double>(recent.latest.errors()));
}

void add_fields(const google::protobuf::RepeatedField<std::uint64_t>& from,
                Outcomes<std::uint64_t>& to) {
  int index = 0;
  for (const auto field : Outcomes<std::uint64_t>::kFields)
    if (index < from.size()) add_saturating(to.*field, from[index++]);
}

void add_ids(const google::protobuf::RepeatedPtrField<std::string>& from, std::set<Id>& to) {
  std::size_t seen = 0;
  for (const std::string& bytes : from) {
    if (seen++ == controlplane::CircuitCensus::kMostHeld) break;
    if (bytes.size() == sizeof(Id)) to.insert(load<Id>(bytes.data()));
  }
}

std::uint64_t rounded(double count) {
  double valid = 0;
  add(count, valid);
  return static_cast<std::uint64_t>(std::round(valid));
}

void write_depth(const ServiceCalls& calls, std::uint32_t now_s, stats::Service& to) {
  for (const auto& [name, tool] : calls.tools) {
    auto& told = *to.add_tools();
    told.set_name(name);
    write_figures(tool.counts.recent(now_s), *told.mutable_recent());
    write_figures(tool.counts.total, *told.mutable_total());
  }
  for (const ServiceCalls::Failure& error : calls.errors()) {
    auto& told = *to.add_errors();
    told.set_age_s(now_s - error.time_s);
    told.set_reason(static_cast<std::uint32_t>(error.reason));
    told.set_code(error.code);
    told.set_text(error.text);
    told.set_caller(error.caller);
    told.set_tool(error.tool);
    if (!error.member.is_nil()) told.set_member(bytes_of(error.member));
    if (!error.trace.is_nil()) told.set_trace_id(bytes_of(error.trace));
  }
  for (std::uint32_t age = 1; age <= kHistorySteps; ++age) {
    const ServiceCalls::Step* step = calls.step(now_s / kStepS - age);
    if (step == nullptr) continue;
    auto& told = *to.add_history();
    told.set_age(age);
    told.set_calls(step->sums.calls);
    told.set_failed(step->sums.failed);
    write_times(step->taken, *told.mutable_taken());
  }
}

// What a later release has added to the end of a list counts as its first entry: a request, or a
// failure for another reason.
template <std::size_t Size>
void add_list(const google::protobuf::RepeatedField<std::uint64_t>& from,
              std::array<std::uint64_t, Size>& to) {
  std::size_t index = 0;
  for (const std::uint64_t count : from) {
    to[index < Size ? index : 0] += count;
    ++index;
  }
}

}  // namespace

bool keep_first(std::vector<Rank>& ranks, std::size_t most) {
  std::ranges::sort(ranks, [](const Rank& a, const Rank& b) {
    return std::tie(a.key.tenant, b.is_suspect, b.calls, a.key) <
           std::tie(b.key.tenant, a.is_suspect, a.calls, b.key);
  });
  if (ranks.size() <= most) return false;
  std::vector<std::pair<std::size_t, std::size_t>> turns;  // place in its tenant, and in `ranks`
  for (std::size_t i = 0; i < ranks.size(); ++i) {
    const bool is_first = i == 0 || ranks[i].key.tenant != ranks[i - 1].key.tenant;
    turns.emplace_back(is_first ? 0 : turns.back().first + 1, i);
  }
  std::ranges::sort(turns, {}, [&](const auto& turn) {
    const Rank& rank = ranks[turn.second];
    return std::tuple(turn.first, !rank.is_suspect, ~rank.calls, turn.second);
  });
  std::vector<Rank> kept;
  kept.reserve(most);
  for (std::size_t i = 0; i < most; ++i)
    kept.push_back(std::move(ranks[turns[i].second]));
  ranks = std::move(kept);
  return true;
}

void write(const ServiceKey& key, stats::Key& to) {
  to.set_tenant(key.tenant);
  to.set_kind(static_cast<std::uint32_t>(key.kind));
  to.set_name(key.name);
}

std::optional<ServiceKey> read(const stats::Key& key) {
  if (key.tenant() > UINT16_MAX || key.kind() >= kServiceKinds || key.name().empty() ||
      safe_text(key.name()) != key.name()) {
    return std::nullopt;
  }
  return ServiceKey{static_cast<std::uint16_t>(key.tenant()), static_cast<ServiceKind>(key.kind()),
                    key.name()};
}

void write(const Incident& incident, stats::Incident& to) {
  to.set_health(std::to_underlying(incident.health));
  to.set_cause(incident.cause);
  to.set_knows_parents(true);
  to.set_episodes(incident.episodes);
  to.set_worst(std::to_underlying(incident.worst));
  to.set_cooling_down(incident.is_cooling_down);
  for (const auto& [id, fault] : incident.replicas) {
    auto& replica = *to.add_replicas();
    replica.set_id(bytes_of(id));
    replica.set_fault(std::to_underlying(fault));
  }
}

Incident read(const stats::Incident& incident) {
  if (std::max(incident.health(), incident.worst()) > std::to_underlying(Health::kMissing))
    return {};
  Incident found{.health = static_cast<Health>(incident.health()),
                 .cause = incident.knows_parents() ? safe_text(incident.cause()) : "",
                 .episodes = incident.episodes(),
                 .worst = static_cast<Health>(incident.worst()),
                 .is_cooling_down = incident.cooling_down()};
  for (const auto& replica : incident.replicas()) {
    if (found.replicas.size() < kMostNamedReplicas && replica.id().size() == sizeof(Id) &&
        replica.fault() <= std::to_underlying(ReplicaFault::kFails))
      found.replicas[load<Id>(replica.id().data())] = static_cast<ReplicaFault>(replica.fault());
  }
  return found;
}

void write(const controlplane::CircuitCensus& census, stats::Circuits& to) {
  to.set_registered(static_cast<std::uint32_t>(census.registered));
  to.set_available(static_cast<std::uint32_t>(census.available));
  for (const Id& id : census.ejected)
    to.add_ejected(bytes_of(id));
  for (const Id& id : census.claimed)
    to.add_claimed(bytes_of(id));
}

void write(const ServiceCalls& calls, std::uint32_t now_s, bool deep, stats::Service& to) {
  const CallRates rates = calls.rates(now_s);
  to.set_calls_per_second(rates.calls);
  to.set_failed_per_second(rates.failed);
  write_figures(calls.counts().recent(now_s), *to.mutable_recent());
  write_figures(calls.counts().total, *to.mutable_total());
  write_outcomes(calls.recent(calls.judged(), now_s), *to.mutable_judged());
  write_outcomes(calls.recent(calls.absences(), now_s), *to.mutable_absences());
  write(calls.incident, *to.mutable_incident());
  to.set_incident_changed(now_s <= calls.incident_s + kWindowS);
  for (const ServiceCalls::Caller& caller : calls.callers()) {
    const RecentOutcomes recent = calls.recent(caller.outcomes, now_s);
    if (!recent.is_active()) continue;
    auto& told = *to.add_callers();
    told.set_name(caller.name);
    write_outcomes(recent, *told.mutable_outcomes());
  }
  for (const ServiceCalls::Parent& parent : calls.parents()) {
    const RecentOutcomes recent = calls.recent(parent.outcomes, now_s);
    if (!recent.is_active()) continue;
    auto& told = *to.add_parents();
    told.set_program(parent.key.program);
    told.set_address(parent.key.address);
    write_outcomes(recent, *told.mutable_outcomes());
  }
  for (const ServiceCalls::Member& member : calls.members()) {
    const RecentOutcomes recent = calls.recent(member.outcomes, now_s);
    if (!recent.is_active() && calls.open_at(member, now_s) == 0) continue;
    auto& told = *to.add_called_members();
    told.set_id(bytes_of(member.id));
    told.set_open(calls.open_at(member, now_s));
    write_outcomes(recent, *told.mutable_outcomes());
  }
  to.set_reached(calls.recent(calls.reached(), now_s).minute.calls);
  to.set_tool_count(static_cast<std::uint32_t>(calls.tools.size()));
  if (deep) write_depth(calls, now_s, to);
}

void add(const stats::Histogram& from, Histogram<std::uint64_t>& to) {
  std::size_t bucket = from.first();
  for (const std::uint64_t count : from.counts())
    to.add(bucket++, count);
}

void add(const stats::Figures& from, Figures& to) {
  add_list(from.calls(), to.calls);
  add_list(from.failed(), to.failed);
  to.caller_faults += from.caller_faults();
  to.handler_failures += from.handler_failures();
  add(from.waited(), to.waited);
  add(from.taken(), to.taken);
}

void add(const stats::Outcomes& from, RecentOutcomes& to) {
  if (from.minute().empty()) {
    // Release 0.4.0 includes the callers' faults, so its failures count only under its own rule.
    const bool mostly_fails = 2 * from.latest_failed() > from.latest_calls();
    to.minute.add<std::uint64_t>({.calls = from.calls(),
                                  .failed = from.failed(),
                                  .caller_faults = mostly_fails ? 0 : from.failed()});
    to.latest.add<std::uint64_t>({.calls = rounded(from.latest_calls()),
                                  .failed = mostly_fails ? rounded(from.latest_failed()) : 0});
  }
  add_fields(from.minute(), to.minute);
  add_fields(from.latest(), to.latest);
  to.streak += from.streak();
  to.is_fresh = to.is_fresh || from.fresh();
}

void add(const stats::Circuits& from, controlplane::CircuitCensus& to) {
  to.registered += from.registered();
  to.available += from.available();
  add_ids(from.ejected(), to.ejected);
  add_ids(from.claimed(), to.claimed);
}

void add(double from, double& to) {
  constexpr double kLargest = 1e18;
  if (from > 0 && from < kLargest) to += from;
}

std::string safe_text(const std::string& text) {
  return without_controls(std::string_view(text).substr(0, kMaxRowNameBytes));
}

}  // namespace sluice::calls
