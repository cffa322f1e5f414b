#include "controlplane/api/calls/call_sums.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "sluice/base/bytes.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::calls {
namespace {

constexpr std::size_t kMostSummed = 1024;  // entries of a list, from all routers

// Null if the map is full.
template <class Map>
typename Map::mapped_type* entry_of(Map& map, const typename Map::key_type& key) {
  return map.size() < kMostSummed || map.contains(key) ? &map[key] : nullptr;
}

std::uint64_t less(std::uint64_t count, std::uint64_t part) {
  return count - std::min(count, part);
}

bool is_failing(const Standing& member) {
  return member.is_fresh && member.failed >= kLeastFaults && member.mostly_fails();
}

std::string failed_percent(const Standing& standing) {
  const double share = standing.latest_failed / std::max(standing.latest_calls, 1e-30);
  return fmt::format("{:.0f} %", 100 * std::min(share, 1.0));
}

void write_quantiles(const Histogram<std::uint64_t>& times, api::CallTimes& to) {
  to.set_p50_ns(times.quantile_ns(0.5));
  to.set_p99_ns(times.quantile_ns(0.99));
}

void describe_figures(const Figures& figures, api::CallFigures& to) {
  to.set_calls(figures.all_calls());
  to.set_failed(faults_in(figures.failed));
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

std::string main_reason(Figures figures) {
  figures.failed[static_cast<std::size_t>(CallFailure::kCancelled)] = 0;
  const auto most = std::ranges::max_element(figures.failed) - figures.failed.begin();
  std::string words(to_string(static_cast<CallFailure>(most)));
  std::ranges::replace(words, '_', ' ');
  return words;
}

}  // namespace

void KnownAgents::add(const std::string& router, const stats::Reply& reply) {
  std::size_t seen = 0;
  for (const stats::Agent& told : reply.agents()) {
    if (seen++ == kMostAgentsAsked) break;
    if (told.id().size() != sizeof(Id)) continue;
    Agent& agent = agents[load<Id>(told.id().data())];
    if (!agent.router.empty()) continue;
    agent.name = safe_text(told.name());
    if (!told.gone()) agent.router = router;
    if (told.has_reporting()) agent.reporting = told.reporting();
  }
}

std::string KnownAgents::name_of(const Id& id) const {
  const auto agent = agents.find(id);
  return agent == agents.end() || agent->second.name.empty() ? to_string(id) : agent->second.name;
}

bool KnownAgents::has_gone(const Id& id) const {
  const auto agent = agents.find(id);
  return agent == agents.end() ? is_complete : agent->second.router.empty();
}

// ---- adding ------------------------------------------------------------------------------------

bool ServiceSums::add(const stats::Service& from) {
  const std::string tenant_name = safe_text(from.tenant_name());
  if (tenant_name_.empty()) tenant_name_ = tenant_name;
  if (!tenant_name.empty() && tenant_name != tenant_name_) return false;
  if (!member_count_ && from.has_members()) member_count_ = from.members();
  for (const std::string& name : from.served_by())
    if (served_by_.size() < kMostServedBy) served_by_.insert(safe_text(name));
  calls::add(from.calls_per_second(), rates_.calls);
  calls::add(from.failed_per_second(), rates_.failed);
  calls::add(from.recent(), recent_);
  calls::add(from.total(), total_);
  calls::add(from.faults(), faults_);
  calls::add(from.absences(), absences_);
  for (const auto& caller : from.callers())
    if (Standing* to = entry_of(callers_, safe_text(caller.name())))
      calls::add(caller.tally(), *to);
  for (const auto& member : from.called_members()) {
    if (member.id().size() != sizeof(Id)) continue;
    if (Standing* to = entry_of(members_, load<Id>(member.id().data())))
      calls::add(member.tally(), *to);
  }
  reached_ += from.reached();
  never_served_ =
      never_served_ && from.never_served() && from.members() == 0 && from.served_by().empty();
  tool_count_ = std::max(tool_count_, from.tool_count());
  add_depth(from);
  return true;
}

void ServiceSums::add_depth(const stats::Service& from) {
  for (const auto& tool : from.tools()) {
    Tool* to = entry_of(tools_, safe_text(tool.name()));
    if (to == nullptr) continue;
    calls::add(tool.recent(), to->recent);
    calls::add(tool.total(), to->total);
  }
  const int errors = std::min(from.errors_size(), static_cast<int>(kMostErrors));
  errors_.insert(errors_.end(), from.errors().begin(), from.errors().begin() + errors);
  std::ranges::stable_sort(errors_, {}, &stats::Service::Error::age_s);
  errors_.resize(std::min(errors_.size(), kMostErrors));
  for (const auto& step : from.history()) {
    if (step.age() == 0 || step.age() > kHistorySteps) continue;
    Step& to = history_[step.age()];
    calls::add(step.calls(), to.sums.calls);
    calls::add(step.failed(), to.sums.failed);
    calls::add(step.taken(), to.taken);
  }
}

void ServiceSums::add_member(const Id& id) {
  entry_of(members_, id);
}

// Those that fail are never left out.
std::vector<std::pair<Id, Standing>> ServiceSums::shown_members() const {
  std::vector<std::pair<Id, Standing>> shown(members_.begin(), members_.end());
  std::ranges::stable_sort(shown, std::greater(), [](const auto& one) {
    return std::pair(is_failing(one.second), one.second.calls);
  });
  shown.resize(std::min(shown.size(), kMostMembers));
  return shown;
}

std::vector<Id> ServiceSums::agents_wanted(bool deep) const {
  constexpr std::size_t kMostFailing = kMostAgentsAsked / kMostServicesAsked;
  std::vector<Id> ids;
  for (const auto& [id, standing] : shown_members())
    if (deep || (is_failing(standing) && ids.size() < kMostFailing)) ids.push_back(id);
  for (const auto& error : errors_)
    if (deep && error.member().size() == sizeof(Id)) ids.push_back(load<Id>(error.member().data()));
  return ids;
}

// ---- judging -----------------------------------------------------------------------------------

// One verdict for each service, the gravest, so that one outage is one problem.
ServiceSums::Verdict ServiceSums::judge(const KnownAgents& known) const {
  if (recent_.all_calls() == 0) return {api::HEALTH_IDLE, {}, false};
  const bool is_one_service =
      key_.kind == ServiceKind::kCapability || key_.kind == ServiceKind::kName;
  if (member_count_ == 0U && (absences_.failed != 0 || faults_.mostly_fails())) {
    return {api::HEALTH_MISSING, "is being called but has no replica",
            faults_.is_fresh && faults_.failed >= kLeastAbsences};
  }
  if (is_one_service && absences_.mostly_fails()) {
    return {api::HEALTH_MISSING,
            key_.kind == ServiceKind::kName
                ? "its agents are called by name, and cannot be reached"
                : "is being called but has no replica that can be reached",
            absences_.is_fresh && absences_.failed >= kLeastAbsences};
  }
  if (faults_.mostly_fails()) {
    const std::string share = failed_percent(faults_);
    const bool is_given_up = faults_in(recent_.failed) <
                             recent_.failed[static_cast<std::size_t>(CallFailure::kCancelled)];
    return {api::HEALTH_FAILING,
            is_given_up
                ? fmt::format("its callers cancel {} of its calls before the reply", share)
                : fmt::format("{} of its calls fail; most frequent error in the last minute: {}",
                              share, main_reason(recent_)),
            is_one_service && faults_.is_fresh && faults_.failed >= kLeastFaults};
  }
  if (member_count_ == 0U) return {api::HEALTH_IDLE, {}, false};
  std::vector<Id> failing = agents_wanted(false);
  std::erase_if(failing, [&](const Id& id) { return known.has_gone(id); });
  if (!is_one_service || failing.empty()) return {};
  return {api::HEALTH_DEGRADED,
          fmt::format("its replica {} fails {} of its calls{}", known.name_of(failing.front()),
                      failed_percent(members_.at(failing.front())),
                      failing.size() == 1 ? "" : ", and other replicas fail too"),
          true};
}

// ---- describing --------------------------------------------------------------------------------

double ServiceSums::rate_of(std::uint64_t calls) const {
  const std::uint64_t all = std::max(recent_.all_calls(), calls);
  return all == 0 ? 0 : rates_.calls * static_cast<double>(calls) / static_cast<double>(all);
}

bool ServiceSums::describe(const KnownAgents& known, api::ServiceRow& to) const {
  const Verdict verdict = judge(known);
  to.set_tenant(key_.tenant);
  to.set_tenant_name(tenant_name_);
  to.set_name(key_.name);
  to.set_kind(static_cast<api::ServiceKind>(key_.kind));
  to.set_health(verdict.health);
  to.set_problem(verdict.problem);
  if (verdict.health == api::HEALTH_MISSING) to.set_never_served(never_served_);
  if (member_count_) to.set_members(*member_count_);
  to.mutable_served_by()->Add(served_by_.begin(), served_by_.end());
  if (key_.kind == ServiceKind::kName) to.add_served_by(key_.name);
  to.set_calls_per_second(rates_.calls);
  to.set_failed_per_second(rates_.failed);
  describe_figures(recent_, *to.mutable_recent());
  describe_figures(total_, *to.mutable_total());
  describe_callers(to);
  to.set_tools(std::max(tool_count_, static_cast<std::uint32_t>(tools_.size())));
  return verdict.is_proven;
}

void ServiceSums::describe_callers(api::ServiceRow& to) const {
  std::vector<std::pair<std::string, Standing>> shown(callers_.begin(), callers_.end());
  std::ranges::stable_sort(shown, std::greater(), [](const auto& one) { return one.second.calls; });
  shown.resize(std::min(shown.size(), kMostCallers));
  Standing rest{.calls = recent_.all_calls(), .failed = faults_in(recent_.failed)};
  for (const auto& [name, standing] : shown) {
    rest.calls = less(rest.calls, standing.calls);
    rest.failed = less(rest.failed, standing.failed);
  }
  if (rest.calls != 0) shown.emplace_back(kOtherName, rest);
  for (const auto& [name, standing] : shown) {
    api::ServiceCaller& caller = *to.add_callers();
    caller.set_name(name);
    caller.set_calls(standing.calls);
    caller.set_failed(standing.failed);
    caller.set_calls_per_second(rate_of(standing.calls));
  }
}

void ServiceSums::describe_members(const KnownAgents& known, api::ShowServiceReply& to) const {
  auto shown = shown_members();
  std::ranges::stable_sort(shown, std::greater(), [](const auto& one) { return one.second.calls; });
  std::uint64_t listed = 0;
  for (const auto& member : shown)
    listed += member.second.calls;
  const std::uint64_t reached = std::max({reached_, listed, std::uint64_t{1}});
  const auto add_row = [&](std::uint64_t calls) -> api::ServiceMember& {
    api::ServiceMember& member = *to.add_members();
    member.set_calls(calls);
    member.set_share(static_cast<double>(calls) / static_cast<double>(reached));
    return member;
  };
  for (const auto& [id, standing] : shown) {
    api::ServiceMember& member = add_row(standing.calls);
    member.set_id(bytes_of(id));
    member.set_failed(standing.failed);
    member.set_failing(is_failing(standing) && !known.has_gone(id));
    const auto agent = known.agents.find(id);
    if (agent == known.agents.end()) continue;
    member.set_name(agent->second.name);
    member.set_router(agent->second.router);
    if (const auto reporting = agent->second.reporting) member.set_reporting(*reporting);
  }
  if (reached_ > listed) add_row(reached_ - listed).set_name(std::string(kOtherName));
}

void ServiceSums::describe_depth(const KnownAgents& known, std::uint64_t realtime_ns,
                                 api::ShowServiceReply& to) const {
  describe_members(known, to);
  for (const auto& [name, tool] : tools_) {
    api::ServiceTool& shown = *to.add_tools();
    shown.set_name(name);
    shown.set_calls_per_second(rate_of(tool.recent.all_calls()));
    describe_figures(tool.recent, *shown.mutable_recent());
    describe_figures(tool.total, *shown.mutable_total());
  }
  std::stable_sort(
      to.mutable_tools()->pointer_begin(), to.mutable_tools()->pointer_end(),
      [](const auto* a, const auto* b) { return a->recent().calls() > b->recent().calls(); });
  const std::uint64_t now_s = realtime_ns / kNsPerSecond;
  for (const auto& error : errors_) {
    api::ServiceError& shown = *to.add_errors();
    shown.set_time_ns(less(now_s, error.age_s()) * kNsPerSecond);
    shown.set_reason(std::string(to_string(reason_of(error))));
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
    const auto step = history_.find(age);
    if (step == history_.end()) continue;
    sample.set_calls_per_second(step->second.sums.calls / kStepS);
    sample.set_failed_per_second(step->second.sums.failed / kStepS);
    if (!step->second.taken.empty()) write_quantiles(step->second.taken, *sample.mutable_taken());
  }
}

}  // namespace sluice::calls
