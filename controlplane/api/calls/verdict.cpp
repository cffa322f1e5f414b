#include "controlplane/api/calls/verdict.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace sluice::calls {
namespace {

RecentOutcomes of_all_replicas(const ServiceSums& service) {
  RecentOutcomes sum;
  for (const auto& [id, replica] : service.members) {
    sum.minute.add(replica.minute);
    sum.latest.add(replica.latest);
  }
  return sum;
}

// A new problem has not yet filled the minute.
std::string percent_of(const RecentOutcomes& calls,
                       Ratio (*measure)(const Outcomes<std::uint64_t>&)) {
  const double minute =
      calls.minute.calls == 0 && calls.streak != 0 ? 1 : measure(calls.minute).share();
  const double latest = measure(calls.latest).share();
  return fmt::format("{:.0f} %",
                     100 * (latest > HealthTuning::kRisingFactor * minute ? latest : minute));
}

std::string main_reason(const Figures& figures) {
  auto errors = figures.failed;
  errors[std::to_underlying(CallFailure::kCancelled)] = 0;
  std::uint64_t client_errors = figures.caller_faults;
  for (std::size_t i = 0; i < kCallFailures; ++i)
    if (is_caller_fault(static_cast<CallFailure>(i)))
      client_errors -= std::min(client_errors, std::exchange(errors[i], 0));
  std::uint64_t& of_handlers = errors[std::to_underlying(CallFailure::kHandlerError)];
  std::uint64_t& of_tools = errors[std::to_underlying(CallFailure::kToolError)];
  // Reports do not say how the client errors divide between these two reasons.
  for (std::uint64_t* count :
       {of_tools > of_handlers ? &of_tools : &of_handlers, &of_handlers, &of_tools}) {
    const std::uint64_t excused = std::min(*count, client_errors);
    *count -= excused;
    client_errors -= excused;
  }
  of_handlers += figures.handler_failures;
  const auto* most = std::ranges::max_element(errors);
  if (*most == 0) return {};
  std::string words(to_string(static_cast<CallFailure>(most - errors.begin())));
  std::ranges::replace(words, '_', ' ');
  return "; most frequent error in the last minute: " + words;
}

bool mostly_fails(const RecentOutcomes& calls, bool was_active) {
  const Ratio latest = error_ratio(calls.latest);
  if (latest.all == 0 && calls.streak != 0) return true;
  return (latest.all >= HealthTuning::kLeastLatestCalls ? latest : error_ratio(calls.minute))
             .share() > (was_active ? HealthTuning::kMajorityShare / HealthTuning::kHysteresis
                                    : HealthTuning::kMajorityShare);
}

Verdict verdict_of(Health health, std::string problem, bool is_incident) {
  return {health, std::move(problem), {.health = is_incident ? health : Health::kIdle}};
}

std::optional<Verdict> judge_absence(const ServiceSums& service) {
  const bool was_active = service.before.health == Health::kMissing;
  const auto missing = [&](const char* problem, const RecentOutcomes& calls) {
    return verdict_of(
        Health::kMissing, problem,
        calls.is_fresh && (was_active || std::max(calls.minute.errors(), calls.streak) >=
                                             HealthTuning::kLeastAbsences));
  };
  if (service.member_count == 0U &&
      (service.absences.minute.failed != 0 || mostly_fails(service.judged, false)))
    return missing("is being called but has no replica", service.judged);
  if (service.member_count == 0U) return Verdict{Health::kIdle};
  if (!mostly_fails(service.absences, was_active)) return std::nullopt;
  return missing(service.key.kind == ServiceKind::kName
                     ? "its agents are called by name, and cannot be reached"
                     : "is being called but has no replica that can be reached",
                 service.absences);
}

Verdict failing(const ServiceSums& service, bool is_incident) {
  return verdict_of(Health::kFailing,
                    fmt::format("{} of its calls fail{}", percent_of(service.judged, error_ratio),
                                main_reason(service.recent)),
                    is_incident);
}

std::string symptom_of(const ServiceSums& service, const Id& id, ReplicaFault fault) {
  const RecentOutcomes& replica = service.members.at(id);
  if (fault == ReplicaFault::kFails)
    return fmt::format("fails {} of its calls", percent_of(replica, error_ratio));
  if (fault == ReplicaFault::kHangs) return "leaves its calls unanswered";
  const auto milliseconds = [](std::uint64_t ns) { return static_cast<double>(ns) / 1e6; };
  return fmt::format(
      "takes {:.0f} ms per call, while the others take {:.1f} ms",
      milliseconds(std::max(typical_time_ns(replica.minute), typical_time_ns(replica.latest))),
      milliseconds(typical_time_ns(without(of_all_replicas(service), replica).minute)));
}

// The service as a whole is judged without its outliers. One bad replica therefore degrades it,
// whatever its share of the calls, and stopping that replica ends the problem at once.
Verdict judge_calls(const ServiceSums& service, const KnownAgents& known) {
  auto outliers = find_outliers(service);
  RecentOutcomes rest = service.judged;
  for (const auto& [id, fault] : outliers)
    rest = without(rest, service.members.at(id));
  std::erase_if(outliers, [&](const auto& one) { return known.has_gone(one.first); });
  const HealthRules rules = rules_of(service);
  const bool was_active = service.before.health == Health::kFailing;
  if (rules.fails(rest, was_active)) return failing(service, true);
  if (rules.hangs(rest, was_active)) {
    return verdict_of(Health::kFailing,
                      rest.minute.abandoned == 0
                          ? "leaves its calls unanswered"
                          : fmt::format("its callers cancel {} of its calls before the reply",
                                        percent_of(rest, abandoned_ratio)),
                      true);
  }
  // Too few failures for an incident are still shown, unless the operator has chosen a threshold.
  if (outliers.empty())
    return !service.error_percent && mostly_fails(rest, false) ? failing(service, false)
                                                               : Verdict();
  const auto& [id, fault] =
      *std::ranges::max_element(outliers, {}, [](const auto& one) { return one.second; });
  return {Health::kDegraded,
          fmt::format("its replica {} {}{}", known.name_of(id), symptom_of(service, id, fault),
                      outliers.size() == 1 ? "" : ", and other replicas are unhealthy too"),
          {Health::kDegraded, outliers}};
}

Verdict judge_present(const ServiceSums& service, const KnownAgents& known) {
  if (service.recent.all_calls() == 0 && !service.judged.is_active()) return {Health::kIdle};
  if (service.key.kind == ServiceKind::kId || service.key.kind == ServiceKind::kOther)
    return mostly_fails(service.judged, false) ? failing(service, false) : Verdict();
  if (auto verdict = judge_absence(service)) return *std::move(verdict);
  Verdict verdict = judge_calls(service, known);
  if (verdict.incident.health != Health::kIdle) verdict.incident.cause = service.before.cause;
  return verdict;
}

// This is the threshold of release 0.4.0, on which exit statuses and users' alert rules depend. It
// counts only what callers see, so it leaves out the handlers of one-way messages.
bool has_outage(const ServiceSums& service) {
  const auto fails_most = [](const RecentOutcomes& calls) {
    const auto& sums =
        calls.latest.calls >= HealthTuning::kLeastFaults ? calls.latest : calls.minute;
    return std::max(calls.minute.errors(), calls.streak) >= HealthTuning::kLeastFaults &&
           HealthTuning::kOutageOneIn * (sums.errors() - sums.handler_failures) > sums.calls;
  };
  const auto& latest = service.judged.latest;
  return fails_most(service.judged) || (latest.calls != 0 && latest.cancelled == latest.calls) ||
         std::ranges::any_of(service.members, [&](const auto& one) {
           return one.second.is_fresh && fails_most(one.second);
         });
}

bool is_partial(Health health, const ServiceSums& service) {
  return (health == Health::kFailing || health == Health::kDegraded) && !has_outage(service);
}

// Whether some replicas are slow or hang, but none fails.
bool is_delayed(const JudgedService& service) {
  const Incident& incident = service.verdict.incident;
  return incident.health == Health::kDegraded &&
         std::ranges::none_of(incident.replicas,
                              [](const auto& one) { return one.second == ReplicaFault::kFails; });
}

// Returns the calls to `callee` for which the handlers of `caller` have waited. Only a program that
// serves `caller` can say so.
RecentOutcomes calls_between(const ServiceSums& caller, const ServiceSums& callee) {
  RecentOutcomes sum;
  if (&callee == &caller || callee.key.tenant != caller.key.tenant) return sum;
  for (const auto& [parent, calls] : callee.parents) {
    const bool fits = parent.address == caller.address || parent.address == ParentKey::kAnyAddress;
    if (!fits || !caller.served_by.contains(parent.program)) continue;
    sum.minute.add(calls.minute);
    sum.streak += calls.streak;
  }
  return sum;
}

// Returns the degraded services that many calls to `first` wait for. A service in between stays
// healthy if the delay is spread evenly over its replicas.
std::set<std::size_t> sources_of_delay(std::span<const JudgedService> services, std::size_t first) {
  const auto is_degraded = [&](std::size_t i) {
    return services[i].verdict.incident.health == Health::kDegraded;
  };
  std::set<std::size_t> reached;
  for (std::vector<std::size_t> next{first}; !next.empty();) {
    const ServiceSums& caller = services[next.back()].sums;
    next.pop_back();
    for (std::size_t i = 0; i < services.size(); ++i) {
      if (HealthTuning::kDependencyOneIn * calls_between(caller, services[i].sums).minute.calls >
              services[first].sums.judged.minute.calls &&
          reached.insert(i).second)
        next.push_back(i);
    }
  }
  std::erase_if(reached, std::not_fn(is_degraded));
  return reached;
}

// A cause recovers before its callers do. A service that fails as a whole cannot explain why only
// one replica of its caller fails, unless it passes on the failures of a deeper replica: round
// robin can run in step over several levels.
bool can_cause(const JudgedService& callee, const JudgedService& caller) {
  const Health effect = caller.verdict.incident.health;
  const Health cause = callee.verdict.incident.health;
  // A mistyped name is only a note, and must not hide the problem of its caller.
  if (callee.sums.never_served || (effect != Health::kFailing && effect != Health::kDegraded))
    return false;
  if (cause == Health::kIdle)
    return callee.sums.incident_changed && !caller.sums.before.cause.empty();
  return effect == Health::kFailing || cause == Health::kDegraded ||
         !callee.sums.before.cause.empty();
}

// Whether the handlers of `caller` lose enough calls to `callee` to account for its own problem.
// Their calls are cancelled when their own callers give up.
bool explains(const JudgedService& callee, const JudgedService& caller) {
  if (!can_cause(callee, caller)) return false;
  const RecentOutcomes made = calls_between(caller.sums, callee.sums);
  const std::uint64_t lost =
      std::max(made.streak, made.minute.errors()) + made.minute.cancelled + made.minute.overdue;
  const auto& own = caller.sums.judged.minute;
  // Each handler error needs a lost call, but a few stuck calls can make many others time out.
  const Figures& figures = caller.sums.recent;
  const std::uint64_t of_handlers =
      std::min(own.errors(), figures.failed[std::to_underlying(CallFailure::kHandlerError)] +
                                 figures.failed[std::to_underlying(CallFailure::kToolError)] +
                                 figures.handler_failures);
  return lost != 0 &&
         (HealthTuning::kHandlerErrorsPerLostCall * lost) + HealthTuning::kHandlerErrorMargin >=
             of_handlers &&
         HealthTuning::kBadCallsPerLostCall * lost >= own.errors() + own.abandoned + own.overdue;
}

}  // namespace

HealthRules rules_of(const ServiceSums& service) {
  Thresholds thresholds;
  thresholds.error_percent = service.error_percent.value_or(thresholds.error_percent);
  // Only the replicas of one capability do comparable work.
  thresholds.slow_factor =
      service.member_count ? service.slow_factor.value_or(thresholds.slow_factor) : 0;
  return {thresholds, service.total.taken};
}

std::map<Id, ReplicaFault> find_outliers(const ServiceSums& service) {
  const HealthRules rules = rules_of(service);
  const RecentOutcomes all = of_all_replicas(service);
  std::map<Id, ReplicaFault> found;
  for (const auto& [id, replica] : service.members) {
    const auto before = service.before.replicas.find(id);
    const ReplicaFault fault = rules.fault_of(
        replica, replica.open, without(all, replica),
        before == service.before.replicas.end() ? ReplicaFault::kNone : before->second);
    if (fault != ReplicaFault::kNone && found.size() < kMostNamedReplicas) found[id] = fault;
  }
  return found;
}

// A service in a restart loop recovers again and again. From its third episode on, the incident
// lasts until the service has been better for a minute. Meanwhile it is only partial, so that the
// alert continues but `sluice doctor` succeeds.
Verdict judge(const ServiceSums& service, const KnownAgents& known) {
  const Incident& before = service.before;
  Verdict verdict = judge_present(service, known);
  // sluice-jobs has its own problems. Its long polls and requests to resend are not faults.
  if (service.is_job_daemon) {
    const bool is_serving = verdict.health != Health::kIdle && verdict.health != Health::kMissing;
    return is_serving ? Verdict() : Verdict{verdict.health, verdict.problem};
  }
  Incident& now = verdict.incident;
  verdict.is_partial = is_partial(now.health, service);
  if (now.health == before.health || service.incident_changed) {
    now.worst = before.worst;
    now.episodes = before.episodes;
  }
  // Neither a different problem nor a recovery in several steps is a recurrence.
  if (now.health >= before.health || !service.incident_changed || before.health < now.worst)
    return verdict;
  now.episodes = std::exchange(now.worst, before.health) == before.health ? before.episodes + 1 : 1;
  if (now.episodes < HealthTuning::kRecurringEpisodes) return verdict;
  now = before;
  now.is_cooling_down = true;
  return {before.health, "keeps becoming unhealthy, although it is better at the moment", now,
          before.health == Health::kMissing || is_partial(before.health, service)};
}

// A root depends only on services that depend on it in turn, so all services of a cycle are roots.
void find_causes(std::span<JudgedService> services) {
  const std::size_t count = services.size();
  std::vector<std::set<std::size_t>> below(count);
  for (std::size_t i = 0; i < count; ++i) {
    if (is_delayed(services[i])) below[i] = sources_of_delay(services, i);
    for (std::size_t j = 0; j < count; ++j)
      if (explains(services[j], services[i])) below[i].insert(j);
  }
  for (std::size_t via = 0; via < count; ++via) {
    for (std::size_t i = 0; i < count; ++i)
      if (i != via && below[i].contains(via)) below[i].insert(below[via].begin(), below[via].end());
  }
  const auto is_root = [&](std::size_t i) {
    return std::ranges::all_of(below[i], [&](std::size_t j) { return below[j].contains(i); });
  };
  for (std::size_t i = 0; i < count; ++i) {
    if (services[i].verdict.incident.is_cooling_down) continue;
    const auto root = is_root(i) ? below[i].end() : std::ranges::find_if(below[i], is_root);
    services[i].verdict.incident.cause =
        root == below[i].end() ? "" : services[*root].sums.key.name;
  }
}

}  // namespace sluice::calls
