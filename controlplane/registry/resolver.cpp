#include "controlplane/registry/resolver.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <span>
#include <utility>

#include "sluice/base/bytes.hpp"
#include "sluice/base/names.hpp"

namespace sluice::controlplane {
namespace {

// Maximum size of a reply: it must fit into a datagram that is not fragmented on any link.
constexpr std::size_t kMaxReplyBytes = 1200;
// Maximum number of members examined per request, so that other requests need not wait long.
constexpr std::size_t kMaxMembersSeen = 4096;
constexpr std::uint32_t kMaxFound = 32;  // a reply has no room for more
constexpr std::size_t kMaxSilentNamed = 3;

std::string text_of(const Id& id) {
  return {reinterpret_cast<const char*>(id.bytes.data()), id.bytes.size()};
}

Sought::Kind kind_in(const agent::Resolve& body) {
  if (body.has_agent()) return Sought::Kind::kAgent;
  return body.has_capability() ? Sought::Kind::kMembers : Sought::Kind::kAny;
}

// Names only a few of the routers, because there may be hundreds.
std::string names_of(const std::vector<std::string>& routers) {
  const auto named = std::span(routers).first(std::min(routers.size(), kMaxSilentNamed));
  const std::size_t others = routers.size() - named.size();
  return fmt::format("{}{}", fmt::join(named, ", "),
                     others == 0 ? "" : fmt::format(" and {} more", others));
}

// A long list would leave no room for other members, so only its labels and the requested
// capability stay. A reply about the agent itself also has the first of the other names.
// One match for each pattern in `wanted` comes first, so that no later cut removes it.
void shorten_long_list(agent::Member& member, const Id& sought,
                       const std::vector<std::string>& wanted) {
  constexpr int kMaxNames = agent::kMaxInlineCapabilities + 1;  // The agent may be draining.
  auto& names = *member.mutable_capabilities();
  auto others = names.begin();
  for (const std::string& pattern : wanted) {
    const auto match = std::find_if(others, names.end(), [&](const std::string& name) {
      return covers(std::span(&pattern, 1), name);
    });
    if (match != names.end()) std::iter_swap(others++, match);
  }
  if (names.size() <= kMaxNames) return;
  const auto keep = [&](const auto& is_kept) {
    others = std::stable_partition(others, names.end(), is_kept);
  };
  keep([&](const std::string& name) { return name.contains(':') || id_of_name(name) == sought; });
  if (member.id() == text_of(sought)) {  // Earlier gateways do not say what they look for.
    keep([](const std::string& name) { return name.starts_with("mcp/"); });
    keep([](const std::string& name) { return !name.contains('/'); });
    others = names.end();
  }
  names.erase(std::min(others, names.begin() + kMaxNames), names.end());
}

}  // namespace

Resolver::Resolver(const agent::Resolve& body, const Tenants& tenants, std::uint16_t asker)
    : sought_{.id = body.has_id() ? load<Id>(body.id().data()) : id_of_name(body.agent()),
              .kind = kind_in(body),
              .most = kMaxFound,
              .tenants = tenants.at(asker).allow,
              .asker = asker} {
  std::string address;  // unknown if only the id is given
  if (body.has_capability()) {
    const auto expression = Expression::parse(body.capability());
    address = expression ? expression->text() : body.capability();
    sought_.id = id_of_name(address);
  }
  if (body.has_id() && !body.member_of().empty()) {
    if (const auto expression = Expression::parse(body.member_of())) wanted_ = expression->names();
  }
  serving_ = serving_tenants(tenants, asker, address);
  sought_.tenants.insert(sought_.tenants.begin(), asker);
  if (sought_.kind == Sought::Kind::kMembers) sought_.tenants = serving_;
}

bool Resolver::may_know(const Id& agent, std::uint16_t tenant) const {
  const auto& tenants = agent == sought_.id ? sought_.tenants : serving_;
  return std::ranges::find(tenants, tenant) != tenants.end();
}

// Returns false if the reply has no room for the member. The first one always has room, if need be
// without some of its capabilities.
bool Resolver::add(agent::Member member) {
  const auto is_same = [&](const agent::Member& other) { return other.id() == member.id(); };
  if (std::ranges::any_of(reply_.members(), is_same)) return true;
  shorten_long_list(member, sought_.id, wanted_);
  const auto fits = [&] {
    return reply_.ByteSizeLong() + member.ByteSizeLong() + 8 <= kMaxReplyBytes;
  };
  while (reply_.members().empty() && !fits() && !member.capabilities().empty())
    member.mutable_capabilities()->RemoveLast();
  if (!fits()) {
    complete_ = true;
    return false;
  }
  *reply_.add_members() = std::move(member);
  return true;
}

void Resolver::add_router(const std::string& name) {
  agent::Member member;
  member.set_id(text_of(sought_.id));
  member.set_name("router/" + name);
  member.set_available(true);
  add(std::move(member));
  complete_ = true;
}

bool Resolver::add_agent(const AgentTable& agents, std::uint32_t slot,
                         const std::function<bool(std::uint32_t slot)>& is_available) {
  const Agent& agent = agents.at(slot);
  if (!may_know(agent.id, agent.tenant)) return true;
  agent::Member member;
  member.set_id(text_of(agent.id));
  member.set_name(std::string(agent.name_view()));
  member.set_tenant(agent.tenant);
  member.set_available(is_available && is_available(slot));
  for (auto& name : agents.capabilities().names_of(agent.capabilities))
    member.add_capabilities(std::move(name));
  return add(std::move(member));
}

void Resolver::add_address(const Id& address, std::uint32_t lease_s, const AddressLeases& addresses,
                           const AgentTable& agents,
                           const std::function<bool(std::uint32_t slot)>& is_available) {
  reply_.set_address(text_of(address));
  reply_.set_lease_s(lease_s);
  std::size_t looked_at = 0;
  addresses.for_each_agent(address, serving_, [&](std::uint32_t slot) {
    return ++looked_at <= kMaxMembersSeen && add_agent(agents, slot, is_available);
  });
  complete_ = true;
}

void Resolver::add_agents_of(const AgentTable& agents,
                             const std::function<bool(std::uint32_t slot)>& is_available) {
  std::size_t looked_at = 0;
  const auto visit = [&](std::uint32_t slot) {
    return ++looked_at <= kMaxMembersSeen && add_agent(agents, slot, is_available);
  };
  if (sought_.kind != Sought::Kind::kMembers) {
    if (const auto slot = agents.find(sought_.id); slot != kNoIndex) {
      visit(slot);
      complete_ = true;
    }
  }
  if (sought_.kind != Sought::Kind::kAgent) {
    if (const auto at = agents.capabilities().find(sought_.id); at != kNoIndex) {
      agents.for_each_member(at, serving_, visit);
    }
  }
}

void Resolver::add(const FoundAgents& found) {
  silent_ = found.silent;
  for (const FoundAgent& agent : found.agents) {
    if (!may_know(agent.id, agent.tenant)) continue;
    agent::Member member;
    member.set_id(text_of(agent.id));
    member.set_name(agent.name);
    member.set_tenant(agent.tenant);
    member.set_available(agent.available);
    member.mutable_capabilities()->Add(agent.capabilities.begin(), agent.capabilities.end());
    if (!add(std::move(member))) return;
  }
}

std::string Resolver::reply() const {
  agent::ResolveReply reply = reply_;
  reply.set_status(agent::OK);
  if (sought_.kind == Sought::Kind::kMembers) reply.set_address(text_of(sought_.id));
  // An expression can be an address even if no agent fits it at present.
  if (reply.members().empty() && reply.lease_s() == 0) {
    reply.set_status(silent_.empty() ? agent::NOT_FOUND : agent::NOT_READY);
    reply.set_message("no agent or capability with this name or id is known");
    if (!silent_.empty()) {
      reply.mutable_message()->append(fmt::format("; {} did not answer", names_of(silent_)));
    }
  }
  return reply.SerializeAsString();
}

}  // namespace sluice::controlplane
