// The questions of agents: for names, for expressions, for the agents that a record concerns, for
// the list of capabilities, and for vouchers.
#include <algorithm>

#include "agent.pb.h"
#include "controlplane/registry/inband_request.hpp"
#include "controlplane/registry/name_list.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

InBand::Outcome InBand::do_resolve(const Request& request) {
  agent::Resolve body;
  if (!request.read_body(body) || body.what_case() == agent::Resolve::WHAT_NOT_SET ||
      (body.has_id() && body.id().size() != 16)) {
    return refuse(request, agent::BAD_REQUEST,
                  "the request body does not contain a valid name or id to resolve");
  }
  if (const auto denied = credentials_.check_resolve(request.proof, request.envelope.source)) {
    return refuse(request, *denied);
  }
  if (auto ok = registry_.leases.note_request(request.who(), request.now); !ok) {
    return refuse(request, ok.error());
  }
  if (body.has_trust()) return do_trust(request, body.trust());
  if (body.has_bindings()) return do_bindings(request, body.bindings());
  if (body.has_record()) return do_select(request, body.record());
  if (body.has_names()) return do_list(request, body.names());
  Resolver resolver(body, tenants_, request.envelope.tenant.get());
  if (body.has_capability()) {
    if (auto refused = lease_address(request, body.capability(), resolver)) {
      return *std::move(refused);
    }
  }
  if (const auto name = router_name(resolver.id()); !name.empty()) resolver.add_router(name);
  if (!resolver.is_complete()) resolver.add_agents_of(registry_.agents(), is_available_);
  if (finder_ == nullptr || resolver.is_complete()) return resolved(request, resolver);
  Outcome outcome;
  outcome.search = std::make_shared<Search>(Search{request, std::move(resolver)});
  return outcome;
}

// Allows an agent to use an address. A name can be used at once. An expression gets its members
// only after an agent has asked for it.
std::optional<InBand::Outcome> InBand::lease_address(const Request& request,
                                                     const std::string& text, Resolver& resolver) {
  const auto expression = Expression::parse(text);
  if (!expression) return refuse(request, agent::BAD_REQUEST, expression.error().message());
  if (expression->is_name()) return std::nullopt;
  const std::uint16_t tenant = request.envelope.tenant.get();
  const Id& asker = request.envelope.source;
  const Id holder = registry_.agents().find(asker) == kNoIndex ? Id{} : asker;
  Result<std::uint32_t> lease_s;
  registry_.directory.admission().shares().time.run(tenant, [&] {
    lease_s = addresses_.lease(*expression, tenant, request.now.monotonic_ns, holder);
    if (!lease_s) return;
    resolver.add_address(expression->id(), *lease_s, addresses_, registry_.agents(), is_available_);
  });
  if (!lease_s) return refuse(request, lease_s.error());
  return std::nullopt;
}

// A router applies rules to the messages of its own agents, so no other router is asked.
InBand::Outcome InBand::do_bindings(const Request& request, const std::string& ids) {
  if (ids.size() % sizeof(Id) != 0 || ids.size() > agent::kMaxBindingsPerQuery * sizeof(Id))
    return refuse(request, agent::BAD_REQUEST, "the request must contain up to 32 ids");
  const std::uint16_t asker = request.envelope.tenant.get();
  const TenantInfo& tenant = tenants_.at(asker);
  agent::ResolveReply reply;
  for (std::size_t offset = 0; offset < ids.size(); offset += sizeof(Id)) {
    const auto id = load<Id>(ids.data() + offset);
    const auto has_policy = [&](std::uint16_t owner) { return addresses_.has_policy(id, owner); };
    auto binding = agent::Binding::kFree;
    if (has_policy(asker) || std::ranges::any_of(tenant.allow, has_policy))
      binding = agent::Binding::kBound;
    for (const Id& destination : {id, Id{}}) {
      if (const auto rule = tenant.bindings.find(destination); rule != tenant.bindings.end())
        binding = std::max(binding, rule->second);
    }
    reply.mutable_bindings()->push_back(static_cast<char>(binding));
  }
  ++counters_.accepted;
  return {reply_to(request, MessageType::kResolveReply, reply.SerializeAsString()), {}, false};
}

InBand::Outcome InBand::do_trust(const Request& request, std::uint32_t tenant) {
  const auto reply = vouchers_.answer(request.proof, request.parts, tenant,
                                      request.now.realtime_ns / kNsPerSecond);
  if (!reply) return refuse(request, reply.error());
  ++counters_.accepted;
  return {reply_to(request, MessageType::kResolveReply, *reply), {}, false};
}

InBand::Outcome InBand::do_select(const Request& request, const agent::RecordQuery& record) {
  if (record.released() != 0) {
    ++counters_.accepted;
    selectors_.release(request.envelope.source, record.released());
    return {};
  }
  Outcome outcome;
  outcome.selectors =
      std::make_shared<SelectorRequest>(SelectorRequest{request, std::nullopt, record});
  return outcome;
}

InBand::Outcome InBand::do_list(const Request& request, const agent::NameQuery& query) {
  const std::uint16_t tenant = request.envelope.tenant.get();
  WorkTime& time = registry_.directory.admission().shares().time;
  if (auto ok = check_list_query(query.pattern(), query.after()); !ok) {
    return refuse(request, agent::BAD_REQUEST, ok.error().message());
  }
  if (auto ok = time.check(tenant); !ok) return refuse(request, ok.error());
  SoughtNames sought{query.pattern(), query.after(), {tenant}};
  for (const std::uint16_t other : tenants_.at(tenant).allow)
    if (std::ranges::count(sought.tenants, other) == 0) sought.tenants.push_back(other);
  FoundNames found;
  time.run(tenant, [&] { found = first_names(registry_.agents().capabilities(), sought, true); });
  Outcome outcome;
  outcome.names =
      std::make_shared<NameSearch>(NameSearch{request, std::move(sought), std::move(found)});
  return finder_ == nullptr ? complete_names(outcome, {}) : outcome;
}

InBand::Outcome InBand::complete_names(const Outcome& partial, FoundNames found) {
  NameSearch& search = *partial.names;
  const std::uint16_t tenant = search.sought.tenants.front();
  std::string reply;
  registry_.directory.admission().shares().time.run(tenant, [&] {
    add_names(found, std::move(search.found));
    std::erase_if(found.names, [&](const FoundNames::Name& one) {
      return hides(tenants_, one.tenant, one.name, search.sought.pattern);
    });
    reply = reply_with_names(found, tenants_, tenant);
  });
  ++counters_.accepted;
  return {reply_to(search.request, MessageType::kResolveReply, reply), {}, false};
}

std::string InBand::router_name(const Id& id) const {
  if (id == options_.router_id) return options_.router_name;
  return finder_ == nullptr ? std::string() : finder_->router_name(id);
}

InBand::Outcome InBand::resolved(const Request& request, const Resolver& resolver) {
  ++counters_.accepted;
  return {reply_to(request, MessageType::kResolveReply, resolver.reply()), {}, false};
}

InBand::Outcome InBand::complete(const Outcome& partial, const FoundAgents& found) {
  Search& search = *partial.search;
  search.resolver.add(found);
  return resolved(search.request, search.resolver);
}

}  // namespace sluice::controlplane
