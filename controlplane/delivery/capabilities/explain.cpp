#include "controlplane/delivery/capabilities/explain.hpp"

#include <algorithm>
#include <map>
#include <utility>

namespace sluice::controlplane {

namespace {

constexpr std::size_t kMostSeen = 10'000;  // agents, so that other requests need not wait long

bool offers(const AgentTable& agents, std::uint32_t slot, const std::string& name) {
  const auto offered = agents.capabilities().names_of(agents.at(slot).capabilities);
  PatternTree pattern;
  pattern.add(name, 0);
  return std::ranges::any_of(offered, [&](const std::string& each) {
    std::vector<std::uint32_t> found;
    pattern.find(each, found);
    return !found.empty();
  });
}

const AddressGroup* group_for(const Address* address, std::uint16_t tenant) {
  if (address == nullptr) return nullptr;
  for (const AddressGroup& group : address->groups)
    if (std::ranges::binary_search(group.senders, tenant)) return &group;
  return nullptr;
}

// Whether the members of other tenants come after some of the senders' own.
bool is_preceded(const AddressGroup* group) {
  return group != nullptr && !group->others.empty() && group->entries.edge != group->next.edge;
}

Candidacy state_of(const FarMember& router, bool is_second) {
  if (router.weight() == 0 && router.ejected() != 0) return Candidacy::kEjected;
  return is_second ? Candidacy::kSecond : Candidacy::kUsable;
}

// Returns how many of the slots each member has.
std::map<std::uint32_t, std::size_t> count_slots(std::span<const std::uint32_t> slots) {
  std::map<std::uint32_t, std::size_t> counts;
  for (const auto slot : slots)
    ++counts[slot];
  return counts;
}

// A member that cannot be reached keeps its slots, but the workers choose others in its place.
// `skipped` is the share of such members at other routers.
void pass_on_shares(std::vector<Candidate>& candidates, double skipped) {
  for (Candidate& candidate : candidates) {
    if (candidate.state == Candidacy::kDown || candidate.state == Candidacy::kNoPath ||
        candidate.state == Candidacy::kRefusing || candidate.state == Candidacy::kOverdue ||
        candidate.state == Candidacy::kEjected) {
      skipped += std::exchange(candidate.share, 0);
    }
  }
  for (Candidate& candidate : candidates)
    if (candidate.share > 0) candidate.share /= std::max(1 - skipped, candidate.share);
}

}  // namespace

std::string_view to_string(Candidacy candidacy) noexcept {
  constexpr std::string_view kNames[] = {
      "usable",
      "the MAC address of its host is being resolved",
      "its host is not responding",
      "there is no path to it",
      "no program receives messages at its endpoint, so it is skipped for a while",
      "its heartbeat is overdue, so it is skipped while other replicas are available",
      "it is being drained",
      "it is the sender",
      "the tenant may not address it",
      "it does not offer the capabilities that the address requires",
      "it is chosen only if no member of the sender's own tenant is available",
      "it fails too many calls, so the circuit breaker has taken it out of rotation"};
  return kNames[static_cast<std::size_t>(candidacy)];
}

Candidacy explain_one(const ExplainParts& parts, const Expression& expression, std::uint16_t tenant,
                      const Id& source, std::uint32_t slot) {
  const Agent& agent = parts.agents.at(slot);
  const auto has = [&](std::uint8_t i) {
    return offers(parts.agents, slot, expression.names()[i]);
  };
  if (!expression.holds(has)) return Candidacy::kNoMatch;
  if (!expression.is_name() &&
      Senders(parts.tenants).is_job_daemon(parts.agents.capabilities(), agent.capabilities))
    return Candidacy::kNoMatch;
  const auto serving = serving_tenants(parts.tenants, tenant, expression.text());
  if (std::ranges::find(serving, agent.tenant) == serving.end()) return Candidacy::kOtherTenant;
  if (agent.id == source) return Candidacy::kSender;
  const Hop* hop = parts.forwarding.hop_of(slot);
  if (hop == nullptr || hop->handle == kNoIndex) return Candidacy::kNoPath;
  if (hop->is_down()) return Candidacy::kDown;
  if (parts.capabilities.failed().is_left_out(slot)) return Candidacy::kRefusing;
  if (parts.capabilities.failed().is_overdue(slot)) return Candidacy::kOverdue;
  if (is_draining(parts.agents, slot)) return Candidacy::kDraining;
  if (parts.capabilities.any_size().is_ejected(expression.id(), slot)) return Candidacy::kEjected;
  if (agent.tenant != tenant &&
      is_preceded(group_for(parts.capabilities.any_size().find(expression.id()), tenant))) {
    return Candidacy::kSecond;
  }
  return hop->is_up() ? Candidacy::kUsable : Candidacy::kResolving;
}

Explanation explain(const ExplainParts& parts, const Expression& expression, std::uint16_t tenant,
                    const Id& source) {
  Explanation result;
  const AddressSettings* settings = parts.capabilities.book().settings(expression.id(), tenant);
  if (settings != nullptr) result.settings = *settings;
  AddressIndex index(parts.agents);
  index.add(0, expression);
  std::map<std::uint32_t, Candidate> found;  // by slot
  const auto serving = serving_tenants(parts.tenants, tenant, expression.text());
  index.for_each_candidate(0, serving, [&](std::uint32_t slot) {
    if (found.contains(slot)) return true;
    const Candidacy state = explain_one(parts, expression, tenant, source, slot);
    if (state == Candidacy::kNoMatch || state == Candidacy::kOtherTenant) return true;
    const Agent& agent = parts.agents.at(slot);
    GroupMember member{.agent = slot, .tenant = agent.tenant};
    MemberTraits traits;
    for (const auto& name : parts.agents.capabilities().names_of(agent.capabilities))
      read_trait(name, traits);
    member.weight = traits.weight;
    found.emplace(slot,
                  Candidate{member, agent.id, state, 0, state == Candidacy::kEjected ? 1U : 0U});
    return found.size() < kMostSeen;
  });

  const MemberGroups& groups = parts.capabilities.any_size();
  const AddressGroup* group = group_for(groups.find(expression.id()), tenant);
  std::map<std::uint32_t, double> shares;  // by member
  double vacant = 0;
  if (group != nullptr && group->entries.edge != kNoIndex) {
    const auto slots = parts.programmer.groups().slots(group->entries.edge);
    result.slots = slots.size();
    for (const auto& [member, count] : count_slots(slots))
      shares[member] = static_cast<double>(count) / static_cast<double>(slots.size());
    std::vector<FarMember> routers = group->far;
    if (!group->others.empty()) {
      const auto& more = groups.find(expression.id())->groups[group->follower].far;
      routers.insert(routers.end(), more.begin(), more.end());
    }
    for (const FarMember& far : routers) {
      vacant += shares[far.vacancy];
      const auto shown = groups.shown(far.member);
      if (!shown) continue;
      GroupMember member = shown->member;
      member.weight = far.weight();
      const bool is_second = far.tenant != tenant && is_preceded(group);
      result.candidates.push_back(
          {member, shown->spec.id, state_of(far, is_second), shares[far.member], far.ejected()});
    }
  }
  for (auto& [slot, candidate] : found) {
    candidate.share = shares[groups.member_of(slot)];
    result.candidates.push_back(candidate);
  }
  pass_on_shares(result.candidates, vacant);
  std::ranges::stable_sort(result.candidates, std::greater(), &Candidate::share);
  return result;
}

}  // namespace sluice::controlplane
