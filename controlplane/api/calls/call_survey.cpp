#include "controlplane/api/calls/call_survey.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <tuple>
#include <utility>
#include <vector>

#include "controlplane/api/calls/circuit_evidence.hpp"
#include "controlplane/api/calls/service_rows.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/expression.hpp"

namespace sluice::calls {
namespace {

constexpr std::uint64_t kStatusPatienceNs = 250 * kNsPerMs;
constexpr std::size_t kMostSuspects = 64;
constexpr std::size_t kMostProblems = 20;

class Survey {
 public:
  // `patience_ns`: 0 is that for operators.
  Survey(const AskRouters& ask, std::uint64_t patience_ns) : ask_(ask), patience_ns_(patience_ns) {}

  // Returns the first services; `more` says whether there are others.
  std::vector<Rank> rank(const stats::Question::Ranking& wanted, bool with_coverage, bool& more);
  // With `deep`, there must be only one service.
  std::vector<JudgedService> judge_all(std::span<const Rank> ranks, bool deep);
  std::vector<controlplane::CircuitEvidence> weigh_circuits(std::span<const Rank> ranks);
  // Tells the routers of the incidents that differ from the ones that they have.
  void store_incidents(std::span<const JudgedService> services);
  const KnownAgents& known() const { return known_; }
  void describe(api::CallCoverage& to) const;

 private:
  using Replies = std::vector<std::pair<std::string, stats::Reply>>;
  Replies ask(const stats::Question& question);
  std::vector<ServiceSums> sum(std::span<const Rank> ranks, stats::Question question);
  void name_agents(std::span<const ServiceSums> sums, bool deep);
  void add_coverage(const stats::Coverage& told);

  const AskRouters& ask_;
  std::uint64_t patience_ns_;
  std::vector<std::string> answered_;
  std::set<std::string> silent_;
  std::set<std::string> old_;
  KnownAgents known_;
  stats::Coverage coverage_;
  std::map<std::pair<std::uint32_t, std::string>, std::uint64_t> quiet_;
};

Survey::Replies Survey::ask(const stats::Question& question) {
  replication::SoughtCalls sought{question.SerializeAsString(), silent_, patience_ns_};
  sought.without.insert(old_.begin(), old_.end());
  const replication::FoundCalls found = ask_(sought);
  silent_.insert(found.silent.begin(), found.silent.end());
  old_.insert(found.unable.begin(), found.unable.end());
  Replies replies;
  answered_.clear();
  for (const auto& [router, bytes] : found.answers) {
    stats::Reply reply;
    if (!reply.ParseFromString(bytes) || reply.services_size() != question.services_size()) {
      silent_.insert(router);
      continue;
    }
    answered_.push_back(router);
    known_.add(router, reply);
    replies.emplace_back(router, std::move(reply));
  }
  known_.is_complete = silent_.empty() && old_.empty();
  return replies;
}

std::vector<Rank> Survey::rank(const stats::Question::Ranking& wanted, bool with_coverage,
                               bool& more) {
  stats::Question question;
  *question.mutable_ranking() = wanted;
  question.set_coverage(with_coverage);
  std::map<ServiceKey, Rank> all;
  for (const auto& [router, reply] : ask(question)) {
    more = more || reply.more();
    add_coverage(reply.coverage());
    const int count = std::min(reply.ranks_size(), static_cast<int>(wanted.most()));
    for (int i = 0; i < count; ++i) {
      const auto key = read(reply.ranks(i).key());
      if (!key || (wanted.has_tenant() && key->tenant != wanted.tenant())) continue;
      if (wanted.exact() ? key->name != wanted.prefix() : !key->name.starts_with(wanted.prefix()))
        continue;
      Rank& rank = all[*key];
      rank.key = *key;
      rank.is_suspect = rank.is_suspect || reply.ranks(i).suspect();
      rank.calls += reply.ranks(i).calls();
    }
  }
  std::vector<Rank> ranks;
  ranks.reserve(all.size());
  for (auto& [key, rank] : all)
    ranks.push_back(std::move(rank));
  more = keep_first(ranks, wanted.most()) || more;
  return ranks;
}

std::vector<ServiceSums> Survey::sum(std::span<const Rank> ranks, stats::Question question) {
  std::vector<ServiceSums> sums;
  for (const Rank& rank : ranks) {
    write(rank.key, *question.add_services());
    sums.emplace_back(rank.key);
  }
  for (const auto& [router, reply] : ask(question)) {
    for (std::size_t i = 0; i < sums.size(); ++i) {
      if (!sums[i].add(reply.services(static_cast<int>(i))) || !question.deep()) continue;
      for (const stats::Agent& agent : reply.agents())
        if (agent.id().size() == sizeof(Id)) sums[i].add_member(load<Id>(agent.id().data()));
    }
  }
  return sums;
}

void Survey::name_agents(std::span<const ServiceSums> sums, bool deep) {
  stats::Question for_names;
  for (const ServiceSums& service : sums) {
    for (const Id& id : agents_wanted(service, deep))
      if (!known_.agents.contains(id)) for_names.add_agents(bytes_of(id));
  }
  if (!for_names.agents().empty()) ask(for_names);
}

std::vector<JudgedService> Survey::judge_all(std::span<const Rank> ranks, bool deep) {
  stats::Question question;
  question.set_deep(deep);
  question.set_circuits(deep);
  std::vector<JudgedService> services;
  for (std::size_t at = 0; at < ranks.size(); at += kMostServicesAsked) {
    auto batch = sum(ranks.subspan(at, std::min(kMostServicesAsked, ranks.size() - at)), question);
    name_agents(batch, deep);
    for (ServiceSums& sums : batch) {
      Verdict verdict = judge(sums, known_);
      services.push_back({std::move(sums), std::move(verdict)});
    }
  }
  return services;
}

std::vector<controlplane::CircuitEvidence> Survey::weigh_circuits(std::span<const Rank> ranks) {
  stats::Question question;
  question.set_circuits(true);
  std::vector<controlplane::CircuitEvidence> all;
  for (std::size_t at = 0; at < ranks.size(); at += kMostServicesAsked) {
    for (const ServiceSums& sums :
         sum(ranks.subspan(at, std::min(kMostServicesAsked, ranks.size() - at)), question))
      all.push_back(circuit_evidence(sums, silent_.empty()));
  }
  return all;
}

void Survey::store_incidents(std::span<const JudgedService> services) {
  stats::Question question;
  for (const JudgedService& service : services) {
    const Incident& incident = service.verdict.incident;
    if (service.sums.has_stored(incident)) continue;
    stats::Incident& told = *question.add_incidents();
    write(service.sums.key, *told.mutable_key());
    write(incident, told);
  }
  if (!question.incidents().empty()) ask(question);
}

void Survey::add_coverage(const stats::Coverage& told) {
  coverage_.set_not_reporting(coverage_.not_reporting() + told.not_reporting());
  coverage_.set_calls_without_row(coverage_.calls_without_row() + told.calls_without_row());
  coverage_.set_reports_refused(coverage_.reports_refused() + told.reports_refused());
  for (int i = 0; i < std::min(told.quiet_size(), static_cast<int>(kMostQuiet)); ++i)
    quiet_[{told.quiet(i).tenant(), safe_text(told.quiet(i).name())}] += told.quiet(i).agents();
}

void Survey::describe(api::CallCoverage& to) const {
  to.set_window_s(kWindowS);
  to.mutable_routers()->Add(answered_.begin(), answered_.end());
  to.mutable_silent_routers()->Add(silent_.begin(), silent_.end());
  to.mutable_old_routers()->Add(old_.begin(), old_.end());
  to.set_not_reporting(coverage_.not_reporting());
  to.set_calls_without_row(coverage_.calls_without_row());
  to.set_reports_refused(coverage_.reports_refused());
  std::vector<std::pair<std::pair<std::uint32_t, std::string>, std::uint64_t>> largest(
      quiet_.begin(), quiet_.end());
  std::ranges::stable_sort(largest, std::greater(), [](const auto& one) { return one.second; });
  largest.resize(std::min(largest.size(), kMostQuiet));
  for (const auto& [service, agents] : largest) {
    api::QuietService& quiet = *to.add_not_reporting_services();
    quiet.set_tenant(service.first);
    quiet.set_name(service.second);
    quiet.set_agents(agents);
  }
}

ServiceKey key_of(const api::ServiceRow& row) {
  return {static_cast<std::uint16_t>(row.tenant()), static_cast<ServiceKind>(row.kind()),
          row.name()};
}

// Causes come first, then the services that they affect, then the healthy ones.
auto urgency_of(const api::ServiceRow& row) {
  return std::tuple(row.problem().empty(), !row.affected_by().empty(), row.never_served(),
                    row.partial(), -row.health());
}

// Notes must not push warnings out of a full list.
unsigned weight_of(const api::ServiceRow& row) {
  if (row.never_served()) return 0;
  return row.partial() ? 1 : static_cast<unsigned>(row.health());
}

// Two degraded services can be connected through healthy ones, so the busiest of those are added.
void add_go_betweens(Survey& survey, const std::vector<Rank>& suspects,
                     std::vector<JudgedService>& services) {
  const auto health_of = [](const JudgedService& one) { return one.verdict.incident.health; };
  if (std::ranges::count(services, Health::kDegraded, health_of) < 2) return;
  stats::Question::Ranking busiest;
  busiest.set_most(kMostSuspects);
  bool more = false;
  std::vector<Rank> ranks = survey.rank(busiest, false, more);
  std::erase_if(ranks, [&](const Rank& one) {
    return std::ranges::count(suspects, one.key, &Rank::key) != 0;
  });
  for (JudgedService& service : survey.judge_all(ranks, false))
    services.push_back(std::move(service));
}

api::ListServicesReply list(Survey& survey, const stats::Question::Ranking& wanted) {
  api::ListServicesReply reply;
  bool more = false;
  const std::vector<Rank> ranks = survey.rank(wanted, !wanted.suspects(), more);
  std::vector<JudgedService> services = survey.judge_all(ranks, false);
  if (wanted.suspects()) {
    add_go_betweens(survey, ranks, services);
    find_causes(services);
  }
  survey.store_incidents(services);
  for (const JudgedService& service : services)
    if (!wanted.suspects() || service.verdict.incident.health != Health::kIdle)
      describe(service, *reply.add_services());
  std::sort(reply.mutable_services()->pointer_begin(), reply.mutable_services()->pointer_end(),
            [](const api::ServiceRow* a, const api::ServiceRow* b) {
              const auto place = [](const api::ServiceRow& row) {
                return std::tuple(urgency_of(row), ~row.recent().calls(), row.tenant(),
                                  std::string_view(row.name()), row.kind());
              };
              return place(*a) < place(*b);
            });
  reply.set_more(more);
  survey.describe(*reply.mutable_coverage());
  return reply;
}

template <class Request>
stats::Question::Ranking ranking_for(const Request& request, const std::string& prefix,
                                     std::size_t most) {
  stats::Question::Ranking wanted;
  if (request.filter_tenant()) wanted.set_tenant(request.tenant());
  if (prefix.size() <= kMaxRowNameBytes) {
    wanted.set_prefix(prefix);
  } else {
    wanted.set_exact(true);  // finds nothing, because no service has the empty name
  }
  wanted.set_most(static_cast<std::uint32_t>(most == 0 ? kMostRanks : std::min(most, kMostRanks)));
  return wanted;
}

}  // namespace

api::ListServicesReply list_services(const AskRouters& ask,
                                     const api::ListServicesRequest& request) {
  Survey survey(ask, 0);
  return list(survey, ranking_for(request, request.prefix(), request.limit()));
}

api::ListServicesReply troubled_services(const AskRouters& ask) {
  Survey survey(ask, kStatusPatienceNs);
  stats::Question::Ranking wanted;
  wanted.set_suspects(true);
  wanted.set_most(kMostSuspects);
  api::ListServicesReply reply = list(survey, wanted);
  std::vector<Rank> ranks;
  for (const api::ServiceRow& row : reply.services())
    ranks.push_back({key_of(row), row.affected_by().empty(), weight_of(row)});
  reply.set_more(keep_first(ranks, kMostProblems));
  auto& rows = *reply.mutable_services();
  for (auto row = rows.begin(); row != rows.end();)
    row = std::ranges::count(ranks, key_of(*row), &Rank::key) == 0 ? rows.erase(row) : row + 1;
  // By their calls, problems would change places all the time.
  std::sort(rows.pointer_begin(), rows.pointer_end(), [](const auto* a, const auto* b) {
    return std::pair(urgency_of(*a), key_of(*a)) < std::pair(urgency_of(*b), key_of(*b));
  });
  return reply;
}

std::vector<controlplane::CircuitEvidence> survey_circuits(
    const AskRouters& ask, const controlplane::CircuitBreaker::Agenda& agenda) {
  Survey survey(ask, kStatusPatienceNs);
  stats::Question::Ranking wanted;
  wanted.set_suspects(true);
  wanted.set_most(kMostRanks);
  bool more = false;
  std::set<ServiceKey> keys;
  for (const auto& [tenant, name] : agenda.watched)
    keys.insert({tenant, ServiceKind::kCapability, name});
  for (const Rank& rank : survey.rank(wanted, false, more)) {
    const auto address = Expression::parse(rank.key.name);
    if (rank.key.kind == ServiceKind::kCapability && address &&
        agenda.guarded.contains({address->id(), rank.key.tenant}))
      keys.insert(rank.key);
  }
  std::vector<Rank> ranks;
  ranks.reserve(keys.size());
  for (const ServiceKey& key : keys)
    ranks.push_back({key});
  return survey.weigh_circuits(ranks);
}

Result<api::ShowServiceReply> show_service(const AskRouters& ask,
                                           const api::ShowServiceRequest& request,
                                           std::uint64_t realtime_ns) {
  Survey survey(ask, 0);
  // Callers write a capability with this sign.
  const std::string name = request.name().substr(request.name().starts_with('@') ? 1 : 0);
  stats::Question::Ranking wanted = ranking_for(request, name, 0);
  wanted.set_exact(true);
  bool more = false;
  std::vector<Rank> ranks = survey.rank(wanted, true, more);
  const auto is_called = [](const Rank& rank) { return rank.is_suspect || rank.calls != 0; };
  if (std::ranges::any_of(ranks, is_called)) std::erase_if(ranks, std::not_fn(is_called));
  std::set<std::uint16_t> tenants;
  for (const Rank& rank : ranks)
    tenants.insert(rank.key.tenant);
  api::ShowServiceReply reply;
  if (tenants.empty()) {
    survey.describe(*reply.mutable_coverage());
    const auto& silent = reply.coverage().silent_routers();
    return fail(ErrorCode::kNotFound,
                fmt::format("no service '{}' has replicas or calls{}{}; `sluice service list` "
                            "shows the known services",
                            safe_text(name), silent.empty() ? "" : ", but no answer came from ",
                            fmt::join(silent, ", ")));
  }
  if (tenants.size() > 1) {
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("the tenants {} each have a service '{}'; choose one with --tenant",
                            fmt::join(tenants, ", "), safe_text(name)));
  }
  const auto services = survey.judge_all(std::span(ranks).first(1), true);
  survey.store_incidents(services);
  describe(services.front(), *reply.mutable_service());
  describe_details(services.front(), survey.known(), realtime_ns, reply);
  survey.describe(*reply.mutable_coverage());
  return reply;
}

}  // namespace sluice::calls
