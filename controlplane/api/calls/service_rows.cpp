#include "controlplane/api/calls/service_rows.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "controlplane/delivery/calls/job_backlogs.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/text.hpp"

namespace sluice::calls {
namespace {

static_assert(std::to_underlying(Health::kMissing) == api::HEALTH_MISSING);

std::uint64_t less(std::uint64_t count, std::uint64_t part) {
  return count - std::min(count, part);
}

void write_quantiles(const Histogram<std::uint64_t>& times, api::CallTimes& to) {
  to.set_p50_ns(times.quantile_ns(0.5));
  to.set_p99_ns(times.quantile_ns(0.99));
}

void describe_figures(const Figures& figures, api::CallFigures& to) {
  to.set_calls(figures.all_calls());
  to.set_failed(faults_in(figures.failed));
  to.set_errors(figures.errors());
  to.set_sends(figures.calls[static_cast<std::size_t>(CallKind::kSend)]);
  to.set_posts(figures.calls[static_cast<std::size_t>(CallKind::kPost)]);
  for (std::size_t reason = 0; reason < kCallFailures; ++reason) {
    if (figures.failed[reason] == 0) continue;
    api::CallFailures& failures = *to.add_failures();
    failures.set_reason(std::string(to_string(static_cast<CallFailure>(reason))));
    failures.set_calls(figures.failed[reason]);
  }
  std::stable_sort(to.mutable_failures()->pointer_begin(), to.mutable_failures()->pointer_end(),
                   [](const auto* a, const auto* b) { return a->calls() > b->calls(); });
  if (!figures.waited.empty()) write_quantiles(figures.waited, *to.mutable_waited());
  if (!figures.taken.empty()) write_quantiles(figures.taken, *to.mutable_taken());
}

CallFailure reason_of(const stats::Service::Error& error) {
  return error.reason() < kCallFailures ? static_cast<CallFailure>(error.reason())
                                        : CallFailure::kOther;
}

double rate_of(const ServiceSums& sums, std::uint64_t calls) {
  return sums.rates.calls * Ratio{calls, sums.recent.all_calls()}.share();
}

void describe_callers(const ServiceSums& sums, api::ServiceRow& to) {
  std::vector<std::pair<std::string, RecentOutcomes>> shown(sums.callers.begin(),
                                                            sums.callers.end());
  std::ranges::stable_sort(shown, std::greater(),
                           [](const auto& one) { return one.second.minute.calls; });
  shown.resize(std::min(shown.size(), kMostCallers));
  RecentOutcomes rest;
  rest.minute = {.calls = sums.recent.all_calls(),
                 .failed = faults_in(sums.recent.failed),
                 .caller_faults = sums.recent.caller_faults};
  for (const auto& [name, calls] : shown)
    rest = without(rest, calls);
  if (rest.minute.calls != 0) shown.emplace_back(kOtherName, rest);
  for (const auto& [name, calls] : shown) {
    api::ServiceCaller& caller = *to.add_callers();
    caller.set_name(name);
    caller.set_calls(calls.minute.calls);
    caller.set_failed(calls.minute.failed);
    caller.set_errors(calls.minute.errors());
    caller.set_calls_per_second(rate_of(sums, calls.minute.calls));
  }
}

std::vector<Id> shown_members(const ServiceSums& sums, const std::map<Id, ReplicaFault>& outliers) {
  std::vector<Id> shown;
  shown.reserve(sums.members.size());
  for (const auto& [id, replica] : sums.members)
    shown.push_back(id);
  std::ranges::stable_sort(shown, std::greater(), [&](const Id& id) {
    return std::tuple(outliers.contains(id), sums.census.ejected.contains(id),
                      sums.members.at(id).minute.calls);
  });
  shown.resize(std::min(shown.size(), kMostMembers));
  return shown;
}

void describe_replica(const ServiceSums::Replica& replica, ReplicaFault fault,
                      api::ServiceMember& to) {
  constexpr std::array kWords{"", "slow", "hangs", "fails"};
  const auto& minute = replica.minute;
  to.set_calls(minute.calls);
  to.set_failed(minute.failed);
  to.set_errors(minute.errors());
  to.set_error_rate(error_ratio(minute).share());
  to.set_handler_failures(minute.handler_failures);
  to.set_abandoned(minute.abandoned);
  to.set_open(replica.open);
  if (minute.timed != 0) to.set_latency_ns(typical_time_ns(minute));
  to.set_problem(kWords.at(std::to_underlying(fault)));
  to.set_failing(fault == ReplicaFault::kFails);
}

void describe_members(const JudgedService& service, const KnownAgents& known,
                      api::ShowServiceReply& to) {
  const ServiceSums& sums = service.sums;
  auto faults = find_outliers(sums);
  for (const auto& [id, replica] : sums.members) {
    if (service.verdict.incident.health == Health::kFailing &&
        error_ratio(replica.latest).share() > 0.5)
      faults[id] = ReplicaFault::kFails;
    if (known.has_gone(id)) faults.erase(id);
  }
  std::uint64_t listed = 0;
  for (const Id& id : shown_members(sums, faults)) {
    api::ServiceMember& member = *to.add_members();
    member.set_id(bytes_of(id));
    describe_replica(sums.members.at(id), faults[id], member);
    if (member.problem().empty() && sums.census.ejected.contains(id)) member.set_problem("ejected");
    listed += member.calls();
    const auto agent = known.agents.find(id);
    if (agent == known.agents.end()) continue;
    member.set_name(agent->second.name);
    member.set_router(agent->second.router);
    if (const auto reporting = agent->second.reporting) member.set_reporting(*reporting);
  }
  if (sums.reached > listed) {
    api::ServiceMember& rest = *to.add_members();
    rest.set_name(std::string(kOtherName));
    rest.set_calls(sums.reached - listed);
  }
  for (api::ServiceMember& member : *to.mutable_members())
    member.set_share(Ratio{member.calls(), std::max(sums.reached, listed)}.share());
}

}  // namespace

std::vector<Id> agents_wanted(const ServiceSums& sums, bool deep) {
  const auto outliers = find_outliers(sums);
  std::vector<Id> ids = shown_members(sums, outliers);
  if (!deep) ids.resize(outliers.size());
  for (const auto& error : sums.details.errors)
    if (deep && error.member().size() == sizeof(Id)) ids.push_back(load<Id>(error.member().data()));
  return ids;
}

void describe(const JudgedService& service, api::ServiceRow& to) {
  const auto& [sums, verdict] = service;
  to.set_tenant(sums.key.tenant);
  to.set_tenant_name(sums.tenant_name);
  to.set_name(sums.key.name);
  to.set_kind(static_cast<api::ServiceKind>(sums.key.kind));
  to.set_health(static_cast<api::ServiceHealth>(verdict.health));
  const std::string& cause = verdict.incident.cause;
  to.set_affected_by(cause);
  to.set_partial(verdict.is_partial);
  const auto& jobs = sums.details.jobs;
  to.set_has_jobs(jobs && jobs->waiting() + jobs->running() + jobs->failed() != 0);
  to.set_problem(cause.empty() ? verdict.problem
                               : "is affected by " + cause + "; own symptom: " + verdict.problem);
  if (verdict.health == Health::kMissing) to.set_never_served(sums.never_served);
  if (sums.member_count) to.set_members(*sums.member_count);
  to.mutable_served_by()->Add(sums.served_by.begin(), sums.served_by.end());
  to.set_calls_per_second(sums.rates.calls);
  to.set_failed_per_second(sums.rates.failed);
  to.set_error_rate(error_ratio(sums.judged.minute).share());
  for (const auto& [id, replica] : sums.members)
    to.set_open(to.open() + replica.open);
  describe_figures(sums.recent, *to.mutable_recent());
  describe_figures(sums.total, *to.mutable_total());
  describe_callers(sums, to);
  to.set_tools(std::max(sums.tool_count, static_cast<std::uint32_t>(sums.details.tools.size())));
}

void describe_details(const JudgedService& service, const KnownAgents& known,
                      std::uint64_t realtime_ns, api::ShowServiceReply& to) {
  const ServiceSums& sums = service.sums;
  describe_members(service, known, to);
  if (const auto& backlog = sums.details.jobs) add_jobs(*backlog, *to.mutable_jobs());
  for (const auto& [name, tool] : sums.details.tools) {
    api::ServiceTool& shown = *to.add_tools();
    shown.set_name(name);
    shown.set_calls_per_second(rate_of(sums, tool.recent.all_calls()));
    describe_figures(tool.recent, *shown.mutable_recent());
    describe_figures(tool.total, *shown.mutable_total());
  }
  std::stable_sort(
      to.mutable_tools()->pointer_begin(), to.mutable_tools()->pointer_end(),
      [](const auto* a, const auto* b) { return a->recent().calls() > b->recent().calls(); });
  const std::uint64_t now_s = realtime_ns / kNsPerSecond;
  for (const auto& error : sums.details.errors) {
    api::ServiceError& shown = *to.add_errors();
    shown.set_time_ns(less(now_s, error.age_s()) * kNsPerSecond);
    shown.set_reason(std::string(to_string(reason_of(error))));
    if (error.trace_id().size() == sizeof(Id)) shown.set_trace_id(hex_of(error.trace_id()));
    shown.set_code(error.code());
    shown.set_text(safe_text(error.text()));
    shown.set_caller(safe_text(error.caller()));
    shown.set_tool(safe_text(error.tool()));
    if (error.member().size() == sizeof(Id))
      shown.set_member(known.name_of(load<Id>(error.member().data())));
  }
  to.set_step_s(kStepS);
  for (std::uint32_t age = kHistorySteps; age != 0; --age) {
    api::ServiceSample& sample = *to.add_history();
    sample.set_time_ns(less(now_s / kStepS, age - 1) * kStepS * kNsPerSecond);
    const auto step = sums.details.history.find(age);
    if (step == sums.details.history.end()) continue;
    sample.set_calls_per_second(step->second.sums.calls / kStepS);
    sample.set_failed_per_second(step->second.sums.failed / kStepS);
    if (!step->second.taken.empty()) write_quantiles(step->second.taken, *sample.mutable_taken());
  }
}

}  // namespace sluice::calls
