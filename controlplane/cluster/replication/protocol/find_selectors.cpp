// Finder: which agents of the other routers have certain selectors. The routers are asked in the
// order of their ids, so that a long answer can be continued.
#include <algorithm>

#include "controlplane/cluster/replication/protocol/finder.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/base/stand_in.hpp"

namespace sluice::replication {
namespace {

using controlplane::FoundSelectors;
using controlplane::SelectorPlace;
using controlplane::SoughtSelectors;

constexpr std::size_t kRoutersAtOnce = 16;
// Publishers wait for a router until it has been silent for so long.
constexpr std::uint64_t kShortOutageNs = 5 * kNsPerSecond;

Find question_for(const SoughtSelectors& sought) {
  Find question;
  std::string& ids = *question.mutable_selectors()->mutable_ids();
  for (const Id& id : sought.selectors)
    ids += as_text(id);
  question.set_most(sought.most);
  question.mutable_selectors()->set_lease(sought.is_leased);
  question.mutable_tenants()->Add(sought.tenants.begin(), sought.tenants.end());
  question.mutable_selectors()->mutable_from()->set_tenant(sought.from.tenant);
  question.mutable_selectors()->mutable_from()->set_owner(sought.from.owner);
  return question;
}

SelectorPlace place_of(const Found& answer) {
  return {.tenant = static_cast<std::uint16_t>(answer.next().tenant()),
          .owner = answer.next().owner()};
}

// Adds the answer of the next router. Returns false if the search ends with this router for now.
bool collect(const Found& answer, const KnownRouter& router, const SoughtSelectors& sought,
             FoundSelectors& found) {
  const std::size_t all = found.agents.size() + static_cast<std::size_t>(answer.agents_size());
  if (all > sought.most) {
    found.next = {.router = router.id, .from = {}};
    return false;
  }
  for (const Found::Agent& agent : answer.agents()) {
    found.agents.push_back(agent_of(agent, router));
    found.agents.back().available = agent.available() && !router.is_cut_off;
    found.matches.push_back({agent.selectors(), agent.group()});
  }
  if (answer.partial()) found.silent.push_back(router.name);
  if (answer.fields().empty()) found.fields.reset();
  if (found.fields) found.fields->add(SmallFilter::from(answer.fields()));
  if (!answer.has_next()) return true;
  found.next = {.router = router.id, .from = place_of(answer)};
  return false;
}

}  // namespace

void Finder::find_selectors(const SoughtSelectors& wanted,
                            std::function<void(FoundSelectors)> done) {
  auto routers = parts_.routers(kNoIndex);
  std::erase_if(routers, [&](const KnownRouter& router) {
    return !router.may_have_subscribers(wanted.is_leased) || router.id < wanted.router;
  });
  std::ranges::sort(routers, {}, &KnownRouter::id);
  // Only the router that returned this position can continue from it, so only that router is asked.
  SoughtSelectors sought = wanted;
  const bool goes_on = (wanted.from.tenant != 0 || wanted.from.owner != 0) && !routers.empty() &&
                       routers.front().id == wanted.router && routers.front().connected;
  if (!goes_on) sought.from = {};
  const std::size_t most = goes_on ? 1 : kRoutersAtOnce;
  std::vector<std::uint32_t> asked;
  std::size_t end = 0;
  for (; end < routers.size() && asked.size() < most; ++end)
    if (routers[end].connected) asked.push_back(routers[end].number);
  FoundSelectors found;
  if (end < routers.size()) found.next = {.router = routers[end].id, .from = {}};
  routers.resize(end);

  Find question = question_for(sought);
  for (const KnownRouter& router : routers)
    if (router.is_absent()) question.add_absent(router.name);
  const auto finish = [this, routers = std::move(routers), found = std::move(found),
                       sought = std::move(sought),
                       done = std::move(done)](const Questions::Answers& answers) mutable {
    // A router that had only just connected has announced its addresses in the meantime.
    for (const KnownRouter& now : parts_.routers(kNoIndex)) {
      const auto asked_router = std::ranges::find(routers, now.id, &KnownRouter::id);
      if (asked_router != routers.end()) asked_router->is_cut_off = now.is_cut_off;
    }
    std::vector<Id> missing;
    for (const KnownRouter& router : routers) {
      const auto answer =
          std::ranges::find(answers.found, router.number, &std::pair<std::uint32_t, Found>::first);
      if (answer == answers.found.end()) {
        missing.push_back(router.id);
      } else if (!collect(answer->second, router, sought, found)) {
        break;
      }
    }
    add_silent(missing, answers, found);
    done(std::move(found));
  };
  questions_.ask(question, asked, monotonic_ns(), finish, wanted.asker);
  parts_.wake();
}

// Names the routers whose answers are missing, unless they have departed in the meantime. The other
// routers know better what has happened before this one started.
void Finder::add_silent(const std::vector<Id>& missing, const Questions::Answers& answers,
                        FoundSelectors& found) {
  std::set<std::string> silent;
  for (const auto& [number, answer] : answers.found) {
    silent.insert(answer.absent().begin(), answer.absent().end());
    std::ranges::for_each(answer.departed(), parts_.departed);
  }
  if (missing.empty() && silent.empty()) return;
  for (const KnownRouter& router : parts_.routers(kNoIndex)) {
    if (router.number != kNoIndex) silent.erase(router.name);
    if (router.has_departed || std::ranges::find(missing, router.id) == missing.end()) continue;
    silent.insert(router.name);
    const std::uint64_t now_ns = monotonic_ns();
    const bool is_recent = now_ns < router.contact_ns + kShortOutageNs &&
                           questions_.outage_ns(router.number, now_ns) < kShortOutageNs;
    found.is_stalled = found.is_stalled || is_recent;
  }
  found.silent.insert(found.silent.end(), silent.begin(), silent.end());
}

void Finder::add_absent(const Find& question, Found& answer) const {
  if (!parts_.routers) return;
  const auto& asked = question.absent();
  for (const KnownRouter& router : parts_.routers(kNoIndex)) {
    if (router.number == kNoIndex) continue;  // Only first-hand knowledge is passed on.
    if (router.is_absent()) answer.add_absent(router.name);
    if (router.has_departed && std::ranges::find(asked, router.name) != asked.end())
      answer.add_departed(router.name);
  }
}

void Finder::recall(std::uint32_t router, std::uint16_t tenant, const SmallFilter& changed,
                    const std::function<void()>& done) {
  Find question;
  question.set_changed(std::string(changed.bytes()));
  question.add_tenants(tenant);
  questions_.ask(std::move(question), {&router, 1}, monotonic_ns(),
                 [done](const Questions::Answers& answers) {
                   if (answers.silent.empty()) done();
                 });
  parts_.wake();
}

void Finder::add_selected(std::uint32_t router, const Find& question, Found& answer) const {
  SoughtSelectors sought{
      .tenants = {question.tenants().begin(), question.tenants().end()},
      .from = {.tenant = static_cast<std::uint16_t>(question.selectors().from().tenant()),
               .owner = question.selectors().from().owner()},
      .most = question.most(),
      .is_leased = question.selectors().lease(),
      .asking_router = router};
  for_each_id(question.selectors().ids(), [&](const Id& id) { sought.selectors.push_back(id); });
  const controlplane::SelectedAgents selected = parts_.answers.select(sought);
  answer.set_partial(selected.is_partial);
  add_absent(question, answer);
  for (std::size_t i = 0; i < selected.agents.size(); ++i) {
    const int index = answer.agents_size();
    add_agent(question, selected.agents[i], answer);
    if (index == answer.agents_size() || i >= selected.matches.size()) continue;
    Found::Agent& listed = *answer.mutable_agents(index);
    listed.set_id(std::string(as_text(replica_id(load<Id>(listed.id().data()), listed.name()))));
    listed.set_selectors(selected.matches[i].selectors);
    listed.set_group(selected.matches[i].group);
  }
  if (sought.is_leased) answer.set_fields(std::string(selected.fields.bytes()));
  if (!selected.next) return;
  answer.mutable_next()->set_tenant(selected.next->tenant);
  answer.mutable_next()->set_owner(selected.next->owner);
}

}  // namespace sluice::replication
