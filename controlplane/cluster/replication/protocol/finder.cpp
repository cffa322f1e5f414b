#include "controlplane/cluster/replication/protocol/finder.hpp"

#include <algorithm>
#include <functional>
#include <tuple>
#include <unordered_set>

#include "controlplane/registry/name_list.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/base/expression.hpp"

namespace sluice::replication {
namespace {

using controlplane::Agent;
using controlplane::AgentKind;
using controlplane::FoundAgent;
using controlplane::FoundAgents;
using controlplane::FoundNames;
using controlplane::Sought;
using controlplane::SoughtNames;

constexpr std::size_t kMostAnswerBytes = kMostFrameBytes / 2;
constexpr std::size_t kMostAsked = 4;  // routers, for the members of a capability
// Per question, so that other work need not wait long.
constexpr std::size_t kMostMembersSeen = 65'536;

Find question_for(const Sought& sought, bool is_agent) {
  Find question;
  const std::string id(as_text(sought.id));
  is_agent ? question.set_agent(id) : question.set_capability(id);
  question.set_most(sought.most);
  question.mutable_tenants()->Add(sought.tenants.begin(), sought.tenants.end());
  return question;
}

FoundNames names_in(const FirstNames& told) {
  FoundNames found{.names = {}, .next = told.next(), .silent = {}};
  for (const Offer& offer : told.offers()) {
    found.names.push_back(
        {offer.capability(), static_cast<std::uint16_t>(offer.tenant()), offer.agents()});
  }
  return found;
}

}  // namespace

FoundAgent agent_of(const Found::Agent& from, const KnownRouter& router) {
  return {.id = load<Id>(from.id().data()),
          .name = from.name(),
          .tenant = static_cast<std::uint16_t>(from.tenant()),
          .kind = static_cast<ClaimKind>(from.kind()) == ClaimKind::kConfigured
                      ? AgentKind::kStatic
                      : AgentKind::kRegistered,
          .endpoint = endpoint_of(from),
          .capabilities = {from.capabilities().begin(), from.capabilities().end()},
          .available = from.available() && router.is_reached,
          .added_s = from.since_s(),
          .router = router.name};
}

// ---- asking ------------------------------------------------------------------------------------

// Returns the routers to ask. An agent is at the router that claims it. Members of a capability may
// be at any router that has agents, or whose agents are not known yet; those with the most agents
// come first.
std::vector<KnownRouter> Finder::whom_to_ask(const Sought& sought) const {
  const std::uint32_t claim =
      sought.kind == Sought::Kind::kMembers ? kNoIndex : parts_.claims.find(sought.id);
  if (claim == kNoIndex && sought.kind == Sought::Kind::kAgent) return {};
  if (claim != kNoIndex) return parts_.routers(parts_.claims.origin_of(claim));
  auto routers = parts_.routers(kNoIndex);
  std::erase_if(routers, [](const KnownRouter& router) {
    return router.agents == 0 && (router.connected || !router.should_be);
  });
  std::unordered_set<std::uint32_t> offering;  // routers that offer the capability
  if (parts_.offers != nullptr)
    for (const auto& offer : parts_.offers->find(sought.id))
      offering.insert(offer.origin);
  std::ranges::sort(routers, [&](const KnownRouter& a, const KnownRouter& b) {
    return std::tuple(b.connected, offering.contains(b.number), b.agents, a.id) <
           std::tuple(a.connected, offering.contains(a.number), a.agents, b.id);
  });
  return routers;
}

void Finder::find(const Sought& sought, std::function<void(FoundAgents)> done) {
  auto routers = whom_to_ask(sought);
  const bool is_agent = !routers.empty() && sought.kind != Sought::Kind::kMembers &&
                        parts_.claims.find(sought.id) != kNoIndex;
  FoundAgents found;
  std::vector<std::uint32_t> asked;
  for (const KnownRouter& router : routers) {
    if (!router.connected) {
      found.silent.push_back(router.name);
    } else if (asked.size() < kMostAsked) {
      asked.push_back(router.number);
    } else {
      found.more = true;
    }
  }
  const auto collect = [routers = std::move(routers), found = std::move(found),
                        done = std::move(done)](const Questions::Answers& answers) mutable {
    const auto router = [&](std::uint32_t number) -> const KnownRouter& {
      return *std::ranges::find(routers, number, &KnownRouter::number);
    };
    std::unordered_set<Id, IdHash> seen;  // an agent that moves may be at two routers
    for (const auto& [number, answer] : answers.found) {
      for (const Found::Agent& agent : answer.agents())
        if (seen.insert(load<Id>(agent.id().data())).second)
          found.agents.push_back(agent_of(agent, router(number)));
      found.more = found.more || answer.more();
    }
    for (const std::uint32_t number : answers.silent)
      found.silent.push_back(router(number).name);
    done(std::move(found));
  };
  questions_.ask(question_for(sought, is_agent), asked, monotonic_ns(), collect, sought.asker);
  parts_.wake();
}

void Finder::find_traces(const SoughtTraces& sought, std::function<void(FoundTraces)> done) {
  auto routers = parts_.routers(kNoIndex);
  FoundTraces found;
  std::vector<std::uint32_t> asked;
  for (const KnownRouter& router : routers) {
    if (router.connected) {
      asked.push_back(router.number);
    } else if (router.should_be || router.is_old) {
      (router.is_old ? found.unable : found.silent).push_back(router.name);
    }
  }
  const auto collect = [routers = std::move(routers), found = std::move(found),
                        done = std::move(done)](const Questions::Answers& answers) mutable {
    const auto name = [&](std::uint32_t number) {
      return std::ranges::find(routers, number, &KnownRouter::number)->name;
    };
    for (const auto& [number, answer] : answers.found) {
      found.records.insert(found.records.end(), answer.traces().begin(), answer.traces().end());
      if (answer.no_traces()) found.unable.push_back(name(number));
    }
    for (const std::uint32_t number : answers.silent)
      found.silent.push_back(name(number));
    done(std::move(found));
  };
  Find question;
  question.mutable_trace()->set_source(std::string(as_text(sought.source)));
  question.mutable_trace()->set_sequence(sought.sequence);
  questions_.ask(std::move(question), asked, monotonic_ns(), collect);
  parts_.wake();
}

void Finder::find_names(const SoughtNames& sought, std::function<void(FoundNames)> done) {
  auto routers = whom_to_ask({.id = {}, .kind = Sought::Kind::kMembers, .tenants = {}});
  std::vector<std::uint32_t> asked;
  for (const KnownRouter& router : routers)
    if (router.connected) asked.push_back(router.number);
  const std::uint16_t asker = sought.tenants.front();
  const auto collect = [this, asker, routers = std::move(routers),
                        done = std::move(done)](const Questions::Answers& answers) {
    FoundNames found;
    work_for(asker, [&] {
      std::unordered_set<std::uint32_t> answered;
      for (const auto& [number, answer] : answers.found) {
        if (!answer.has_names()) continue;
        answered.insert(number);
        controlplane::add_names(found, names_in(answer.names()));
      }
      for (const KnownRouter& router : routers)
        if (!answered.contains(router.number)) found.silent.push_back(router.name);
    });
    done(std::move(found));
  };
  Find question;
  question.mutable_names()->set_pattern(sought.pattern);
  question.mutable_names()->set_after(sought.after);
  question.mutable_tenants()->Add(sought.tenants.begin(), sought.tenants.end());
  questions_.ask(std::move(question), asked, monotonic_ns(), collect, asker);
  parts_.wake();
}

void Finder::work_for(std::uint16_t tenant, const std::function<void()>& work) const {
  parts_.time != nullptr ? parts_.time->run(tenant, work) : work();
}

void Finder::find_findings(std::function<void(FoundFindings)> done) {
  std::map<std::uint32_t, std::string> names;
  std::vector<std::uint32_t> asked;
  for (const KnownRouter& router : parts_.routers(kNoIndex)) {
    if (!router.connected) continue;
    names[router.number] = router.name;
    asked.push_back(router.number);
  }
  auto gather = [names = std::move(names),
                 done = std::move(done)](const Questions::Answers& answers) {
    FoundFindings found;
    for (const auto& [number, answer] : answers.found) {
      found.answers[names.at(number)] = answer.findings();
      if (!answer.has_findings()) found.silent.push_back(names.at(number));
    }
    for (const std::uint32_t number : answers.silent)
      found.silent.push_back(names.at(number));
    done(std::move(found));
  };
  Find question;
  question.set_findings(true);
  questions_.ask(std::move(question), asked, monotonic_ns(), std::move(gather));
  parts_.wake();
}

// ---- answering ---------------------------------------------------------------------------------

void Finder::receive(std::uint32_t router, const Find& question) {
  Frame frame;
  Found& answer = *frame.mutable_found();
  answer.set_number(question.number());
  if (question.has_changed() && question.tenants_size() == 1) {
    return parts_.answers.recall(static_cast<std::uint16_t>(question.tenants(0)),
                                 SmallFilter::from(question.changed()),
                                 [this, router, frame] { parts_.send(router, frame); });
  }
  if (question.has_selectors()) add_selected(router, question, answer);
  add_agents(question, answer);
  if (question.has_names()) add_own_names(question, answer);
  if (question.has_calls()) answer.set_calls(parts_.answers.calls(question.calls()));
  if (question.has_findings()) *answer.mutable_findings() = parts_.findings();
  if (question.has_trace()) {
    const auto& message = question.trace();
    const OwnTraces own =
        parts_.answers.traces(load<Id>(message.source().data()), message.sequence());
    answer.mutable_traces()->Add(own.records.begin(), own.records.end());
    answer.set_no_traces(!own.possible);
  }
  parts_.send(router, frame);
}

void Finder::add_agents(const Find& question, Found& answer) const {
  const controlplane::AgentTable& agents = parts_.registry.agents();
  if (question.has_agent()) {
    const std::uint32_t slot = agents.find(load<Id>(question.agent().data()));
    if (slot != kNoIndex) add_agent(question, slot, answer);
    return;
  }
  if (!question.has_capability()) return;
  const auto capability = agents.capabilities().find(load<Id>(question.capability().data()));
  if (capability == kNoIndex) return;
  std::size_t seen = 0;
  std::size_t bytes = 0;
  const std::vector<std::uint16_t> tenants(question.tenants().begin(), question.tenants().end());
  agents.for_each_member(capability, tenants, [&](std::uint32_t slot) {
    const auto before = answer.agents_size();
    const bool has_room = ++seen <= kMostMembersSeen && bytes <= kMostAnswerBytes &&
                          static_cast<std::uint32_t>(before) < question.most();
    if (has_room) add_agent(question, slot, answer);
    if (answer.agents_size() > before) bytes += answer.agents(before).ByteSizeLong();
    answer.set_more(!has_room);
    return has_room;
  });
}

void Finder::add_own_names(const Find& question, Found& answer) const {
  const SoughtNames sought{question.names().pattern(),
                           question.names().after(),
                           {question.tenants().begin(), question.tenants().end()}};
  if (sought.tenants.empty() || !check_list_query(sought.pattern, sought.after)) return;
  if (parts_.time != nullptr && !parts_.time->allows(sought.tenants.front())) return;
  work_for(sought.tenants.front(), [&] {
    const FoundNames found =
        controlplane::first_names(parts_.registry.agents().capabilities(), sought, false);
    answer.mutable_names()->set_next(found.next);
    for (const FoundNames::Name& name : found.names) {
      Offer& offer = *answer.mutable_names()->add_offers();
      offer.set_capability(name.name);
      offer.set_tenant(name.tenant);
      offer.set_agents(name.members);
    }
  });
}

void Finder::add_agent(const Find& question, std::uint32_t slot, Found& answer) const {
  const Agent& agent = parts_.registry.agents().at(slot);
  const auto& tenants = question.tenants();
  const bool is_wanted =
      tenants.empty() || std::ranges::find(tenants, agent.tenant) != tenants.end();
  if (!is_wanted || agent.kind == AgentKind::kPeer) return;
  Found::Agent& told = *answer.add_agents();
  told.set_id(std::string(as_text(agent.id)));
  told.set_name(std::string(agent.name_view()));
  told.set_tenant(agent.tenant);
  set_endpoint(told, agent.endpoint);
  told.set_kind(static_cast<std::uint32_t>(
      agent.kind == AgentKind::kStatic ? ClaimKind::kConfigured : ClaimKind::kRegistered));
  told.set_since_s(agent.added_s);
  // Publishers drop the records for an unavailable subscriber, so an unknown path must count.
  told.set_available(question.has_selectors() ? !parts_.answers.is_cut_off(slot)
                                              : parts_.answers.is_available(slot));
  for (auto& name : parts_.registry.agents().capabilities().names_of(agent.capabilities))
    told.add_capabilities(std::move(name));
}

}  // namespace sluice::replication
