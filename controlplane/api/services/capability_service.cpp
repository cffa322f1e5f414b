#include "controlplane/api/services/capability_service.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <map>
#include <memory>
#include <optional>

#include "controlplane/api/services/calls_service.hpp"
#include "controlplane/api/services/convert.hpp"
#include "controlplane/api/services/services.hpp"
#include "controlplane/cluster/replication/cluster_parts.hpp"
#include "controlplane/delivery/capabilities/capability.hpp"
#include "controlplane/delivery/capabilities/explain.hpp"
#include "controlplane/delivery/capabilities/senders.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/registry/tenants.hpp"
#include "controlplane/routing/link/link.hpp"
#include "controlplane/routing/tables/forwarding.hpp"
#include "controlplane/routing/tables/peers.hpp"
#include "controlplane/routing/tables/programmer.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/traits.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::size_t kAddressesPerPage = 512;
constexpr std::uint32_t kUsualCandidates = 100;
constexpr std::uint32_t kMaxCandidates = 10'000;
constexpr std::chrono::seconds kDataplaneAnswers{2};

constexpr std::string_view kOldDataplane =
    "the dataplane is older than the control plane, so it supports only capability names and the "
    "policies 'turn' and 'hash'; restart sluice-dataplane";

template <class To, class From>
To same(From value) {  // the enumerations have the same numbers
  return static_cast<To>(value);
}
static_assert(static_cast<int>(api::POLICY_HASH) == static_cast<int>(GroupPolicy::kHash) &&
              static_cast<int>(api::POLICY_LEAST) == static_cast<int>(GroupPolicy::kLeast) &&
              static_cast<int>(api::POLICY_RANGE) == static_cast<int>(GroupPolicy::kRange));
static_assert(static_cast<int>(api::PREFER_ZONE) == static_cast<int>(Nearness::kZone));
static_assert(static_cast<int>(api::BY_ROUTER) == static_cast<int>(AddressOrigin::kRouter));

void fill_use(const AddressUse& use, std::uint64_t now_ns, api::CapabilityUse& to) {
  to.set_tenant(use.tenant);
  to.set_origin(same<api::CapabilityOrigin>(use.origin));
  to.set_policy(same<api::CapabilityPolicy>(use.settings.policy));
  to.set_prefer(same<api::CapabilityPreference>(use.settings.prefer));
  to.set_drain_s(use.settings.drain_s);
  if (use.expires_ns > now_ns) to.set_left_ns(use.expires_ns - now_ns);
}

constexpr std::string_view kNoRoomInShare =
    "its tenant has used up its share of the groups, and the rest is reserved for other tenants; "
    "raise dataplane.groups, dataplane.group-memory-mb or dataplane.routes, or lower "
    "limits.reserved-percent";

std::string why_refused(link::RefusedReason reason) {
  if (reason == link::RefusedReason::kTableFull) {
    return "the dataplane has no room for this address; raise dataplane.groups or "
           "dataplane.group-memory-mb, and restart sluice-dataplane";
  }
  return fmt::format("the dataplane rejected this address (reason {})",
                     static_cast<unsigned>(reason));
}

std::string who_calls(const calls::AskRouters& routers, const std::string& address) {
  api::ListServicesRequest request;
  request.set_prefix(address);
  const api::ListServicesReply list = calls::list_services(routers, request);
  for (const api::ServiceRow& service : list.services()) {
    if (service.name() != address || service.callers().empty()) continue;
    return fmt::format("but {}{} it, as `sluice service list` shows", service.callers(0).name(),
                       service.callers_size() == 1 ? " calls" : " and others call");
  }
  return "and nobody uses it as an address";
}

Status check_sender(const Tenants& tenants, std::uint32_t tenant) {
  if (tenant == 0 || (tenant <= UINT16_MAX && tenants.contains(static_cast<std::uint16_t>(tenant))))
    return {};
  return fail(ErrorCode::kInvalidArgument, no_tenant(tenants, tenant));
}

}  // namespace

void CapabilityService::fill(const Id& id, api::CapabilityAddress& to) const {
  const auto& capabilities = subsystems_.capabilities;
  const AgentTable& agents = subsystems_.registry.agents();
  to.set_id(bytes_of(id));
  const auto known = agents.capabilities().find(id);
  if (known != kNoIndex) {
    to.set_address(agents.capabilities().at(known).name);
    to.set_agents(agents.capabilities().at(known).agents);
  }
  if (const Address* address = capabilities.any_size().find(id)) {
    if (!address->text.empty()) to.set_address(address->text);
    to.set_agents(address->agents);
    to.set_reachable(address->placed);
    std::uint64_t elsewhere = 0;
    for (const FarMember& far : address->far)
      elsewhere += far.agents;
    to.set_elsewhere(elsewhere);
  }
  if (const BookedAddress* booked = capabilities.book().find(id)) {
    to.set_address(booked->expression.text());
    const std::uint64_t now_ns = monotonic_ns();
    for (const AddressUse& use : booked->uses)
      if (use.sets_policy || booked->uses.size() == 1) fill_use(use, now_ns, *to.add_uses());
  }
}

// The control thread collects the ids and names, and later the details of one page at a time.
grpc::Status CapabilityService::List(grpc::ServerContext* context,
                                     const api::ListCapabilitiesRequest* request,
                                     grpc::ServerWriter<api::CapabilityPage>* writer) {
  std::map<std::string, Id> found;
  const auto offer = [&](const std::string& text, const Id& id) {
    if (text.starts_with(request->prefix())) found.emplace(text, id);
  };
  const auto is_wanted = [&](const AddressUse& use) {
    return !request->filter_tenant() || use.tenant == request->tenant() ||
           use.tenant == AddressUse::kAllTenants;
  };
  const auto known = control_.run([&]() -> sluice::Status {
    if (auto ok = check_sender(subsystems_.tenants, request->tenant()); !ok) return ok;
    const Senders senders(subsystems_.tenants);
    const auto may_use = [&](const Id& capability) {
      const Address* address = subsystems_.capabilities.any_size().find(capability);
      return !request->filter_tenant() || request->tenant() == 0 || address == nullptr ||
             !senders
                  .visible(static_cast<std::uint16_t>(request->tenant()), address->text,
                           address->tenants)
                  .empty();
    };
    const Capabilities& offered = subsystems_.registry.agents().capabilities();
    for (std::uint32_t i = 0; i < offered.end(); ++i) {
      const Capability& each = offered.at(i);
      if (each.agents > 0 && may_use(each.id)) offer(each.name, each.id);
    }
    for (const auto& [id, booked] : subsystems_.capabilities.book().all())
      if (std::ranges::any_of(booked.uses, is_wanted)) offer(booked.expression.text(), id);
    return {};
  });
  if (!known) return to_grpc(known.error());
  const std::size_t limit = request->limit() == 0 ? found.size() : request->limit();
  auto next = found.begin();
  for (std::size_t sent = 0; next != found.end() && sent < limit;) {
    api::CapabilityPage page;
    control_.run([&] {
      for (std::size_t i = 0; i < kAddressesPerPage && next != found.end() && sent < limit;
           ++i, ++sent, ++next) {
        api::CapabilityAddress& to = *page.add_addresses();
        to.set_address(next->first);  // it may be gone by now
        fill(next->second, to);
      }
    });
    page.set_more(next != found.end() && sent >= limit);
    if (context->IsCancelled() || !streams_.write(*context, *writer, page))
      return grpc::Status::CANCELLED;
  }
  return grpc::Status::OK;
}

grpc::Status CapabilityService::Show(grpc::ServerContext*,
                                     const api::ShowCapabilityRequest* request,
                                     api::ShowCapabilityReply* reply) {
  const auto expression = Expression::parse(request->address());
  if (!expression) return to_grpc(expression.error());
  const auto given = parse_id(request->address());
  const bool found = control_.run([&] {
    const auto& capabilities = subsystems_.capabilities;
    const bool is_id = given && capabilities.any_size().find(*given) != nullptr;
    const Id id = is_id ? *given : expression->id();
    const Address* address = capabilities.any_size().find(id);
    fill(id, *reply->mutable_address());
    if (!capabilities.is_any_size()) reply->set_problem(std::string(kOldDataplane));
    if (address == nullptr) return !reply->address().address().empty();
    std::map<const AddressGroup*, std::vector<std::uint16_t>> followed;  // for whom it comes second
    for (const AddressGroup& group : address->groups)
      if (!group.others.empty())
        followed[&address->groups[group.follower]].push_back(group.made_for);
    for (const AddressGroup& group : address->groups) {
      auto& to = *reply->add_groups();
      std::vector<std::uint16_t> senders = group.senders;
      if (const auto first = followed.find(&group); first != followed.end())
        senders.insert(senders.end(), first->second.begin(), first->second.end());
      std::ranges::sort(senders);
      to.mutable_senders()->Add(senders.begin(), senders.end());
      to.mutable_tenants()->Add(group.visible.begin(), group.visible.end());
      to.set_policy(same<api::CapabilityPolicy>(group.settings.policy));
      to.set_members(capabilities.any_size().writer().members(group).size());
      to.set_routers(group.far.size());
      if (group.crowded) to.set_problem(std::string(kNoRoomInShare));
      if (group.local == kNoIndex) continue;
      const std::uint32_t first = group.edge.empty() ? group.local : group.edge.front();
      to.set_slots(subsystems_.programmer.groups().slots(first).size());
      if (const auto refusal = subsystems_.programmer.groups().refusal(first)) {
        to.set_problem(why_refused(*refusal));
      }
    }
    if (reply->groups().empty()) {
      reply->set_problem(address->agents == 0 && address->far.empty()
                             ? "no agent matches this address at present"
                             : "no member can be reached yet");
    }
    return true;
  });
  if (found) return grpc::Status::OK;
  return {grpc::StatusCode::NOT_FOUND,
          fmt::format("no agent offers '{}', {}{}", expression->text(),
                      who_calls(all_routers(control_, subsystems_), expression->text()),
                      suggest_capabilities(control_, subsystems_, expression->text()))};
}

// ---- explain -----------------------------------------------------------------------------------

Result<std::uint16_t> CapabilityService::sender_tenant(
    const api::ExplainCapabilityRequest& request) const {
  if (request.tenant() != 0) {
    if (auto ok = check_sender(subsystems_.tenants, request.tenant()); !ok) {
      return std::unexpected(ok.error());
    }
    return static_cast<std::uint16_t>(request.tenant());
  }
  if (!request.source().empty()) {
    const auto id = parse_agent(request.source());
    const auto slot = id ? subsystems_.registry.agents().find(*id) : kNoIndex;
    if (slot != kNoIndex) return subsystems_.registry.agents().at(slot).tenant;
  }
  if (subsystems_.tenants.size() == 1) return subsystems_.tenants.begin()->first;
  return fail(
      ErrorCode::kInvalidArgument,
      fmt::format(
          "the capability's replicas depend on the sender's tenant; specify it with --tenant{}",
          request.loads() ? "" : " or --source"));
}

void CapabilityService::fill_member(const GroupMember& member, const Id& id,
                                    api::CapabilityMember& to) const {
  to.set_id(bytes_of(id));
  to.set_tenant(member.tenant);
  to.set_weight(member.weight);
  if (member.peer != kNoIndex) {
    to.set_name(subsystems_.peers.at(member.peer).name);
    to.set_agents(member.weight);
  } else if (member.router != kNoIndex) {
    auto* exchange = subsystems_.cluster.exchange.load();
    if (exchange != nullptr) to.set_name(exchange->finder().router_name(id));
    to.set_agents(member.weight);
  } else if (member.agent != kNoIndex) {
    const Agent& agent = subsystems_.registry.agents().at(member.agent);
    to.set_name(std::string(agent.name_view()));
    to.set_endpoint(to_string(agent.endpoint));
  }
}

grpc::Status CapabilityService::Explain(grpc::ServerContext*,
                                        const api::ExplainCapabilityRequest* request,
                                        api::ExplainCapabilityReply* reply) {
  const auto expression = Expression::parse(request->address());
  if (!expression) return to_grpc(expression.error());
  Id source;
  if (!request->source().empty()) {
    const auto id = parse_agent(request->source());
    if (!id) return to_grpc(id.error());
    source = *id;
  }
  if (request->limit() > kMaxCandidates) {
    return {grpc::StatusCode::INVALID_ARGUMENT,
            fmt::format("the limit must not exceed {}", kMaxCandidates)};
  }
  const std::uint32_t limit = request->limit() == 0 ? kUsualCandidates : request->limit();
  std::vector<std::uint32_t> handles;  // of the candidates in the reply
  const auto done = control_.run([&]() -> sluice::Status {
    const auto tenant = sender_tenant(*request);
    if (!tenant) return std::unexpected(tenant.error());
    const AgentTable& agents = subsystems_.registry.agents();
    const ExplainParts parts{subsystems_.capabilities, agents, subsystems_.forwarding,
                             subsystems_.programmer, subsystems_.tenants};
    const Explanation explanation = explain(parts, *expression, *tenant, source);
    reply->set_address(expression->text());
    reply->set_tenant(*tenant);
    reply->set_policy(same<api::CapabilityPolicy>(explanation.settings.policy));
    reply->set_slots(explanation.slots);
    reply->set_members(explanation.candidates.size());
    for (const Candidate& candidate : explanation.candidates) {
      if (candidate.state == Candidacy::kUsable) reply->set_usable(reply->usable() + 1);
      if (handles.size() >= limit) continue;
      handles.push_back(subsystems_.capabilities.any_size().member_of(candidate.member.agent));
      auto& to = *reply->add_candidates();
      fill_member(candidate.member, candidate.id, to);
      to.set_state(std::string(to_string(candidate.state)));
      to.set_share(candidate.share);
      to.set_ejected(candidate.ejected);
    }
    if (explanation.candidates.empty()) reply->set_problem("no agent matches this address");
    if (request->why().empty()) return {};
    const auto id = parse_agent(request->why());
    if (!id) return std::unexpected(id.error());
    const auto slot = agents.find(*id);
    if (slot == kNoIndex) {
      return fail(ErrorCode::kNotFound,
                  fmt::format("this router has no agent '{}'", request->why()));
    }
    reply->set_why(std::string(to_string(explain_one(parts, *expression, *tenant, source, slot))));
    return {};
  });
  if (!done) return to_grpc(done.error());
  if (request->has_key()) ask_dataplane(*request, *expression, source, *reply);
  if (request->loads()) add_loads(handles, *reply);
  return grpc::Status::OK;
}

void CapabilityService::add_loads(std::span<const std::uint32_t> handles,
                                  api::ExplainCapabilityReply& reply) {
  const auto loads = read_gauges(control_, subsystems_, link::Gauge::kMemberLoad, handles);
  for (int i = 0; i < reply.candidates_size(); ++i) {
    if (const auto load = loads[static_cast<std::size_t>(i)])
      reply.mutable_candidates(i)->set_load(static_cast<std::uint32_t>(*load));
  }
}

// Asks the dataplane which member gets a message with this routing key. Only the dataplane knows
// this, because it skips members that it cannot use. If the members take turns, the routing key
// does not determine the member.
void CapabilityService::ask_dataplane(const api::ExplainCapabilityRequest& request,
                                      const Expression& expression, const Id& source,
                                      api::ExplainCapabilityReply& reply) {
  if (reply.policy() != api::POLICY_HASH && reply.policy() != api::POLICY_RANGE) {
    reply.set_problem(
        "with this policy, the members are chosen round robin, regardless of the routing key");
    return;
  }
  if (reply.slots() == 0) return;
  const auto answered = std::make_shared<std::promise<Result<link::Explained>>>();
  auto answer = answered->get_future();
  control_.run([&] {
    const link::Explain question{.key = subsystems_.capabilities.any_size().writer().edge_key(
                                     expression.id(), static_cast<std::uint16_t>(reply.tenant())),
                                 .source = source,
                                 .routing_key = request.key(),
                                 .token = 0};
    subsystems_.link.explain(question, [answered](const Result<link::Explained>& result) {
      answered->set_value(result);
    });
  });
  if (answer.wait_for(kDataplaneAnswers) != std::future_status::ready) {
    reply.set_problem("the dataplane is not responding");
    return;
  }
  const auto explained = answer.get();
  if (!explained) {
    reply.set_problem(explained.error().message());
    return;
  }
  control_.run([&] {
    const MemberGroups& groups = subsystems_.capabilities.any_size();
    const auto show = [&](std::uint32_t handle, api::CapabilityMember& to) {
      const auto shown = groups.shown(handle);
      if (shown) fill_member(shown->member, shown->spec.id, to);
    };
    reply.set_slot(explained->slot);
    reply.set_load(explained->load);
    if (explained->member == kNoIndex) {
      reply.set_problem("no member is reachable at the moment");
    } else {
      show(explained->member, *reply.mutable_chosen());
    }
    if (explained->without != kNoIndex) show(explained->without, *reply.mutable_next());
  });
}

// ---- changes -----------------------------------------------------------------------------------

grpc::Status CapabilityService::Add(grpc::ServerContext*, const api::AddCapabilityRequest* request,
                                    api::AddCapabilityReply* reply) {
  const auto expression = Expression::parse(request->address());
  if (!expression) return to_grpc(expression.error());
  const auto tenant = static_cast<std::uint16_t>(request->tenant());
  AddressBook& book = subsystems_.capabilities.book();
  std::optional<AddressUse> before;
  const auto done = control_.run([&]() -> sluice::Status {
    if (auto ok = check_sender(subsystems_.tenants, request->tenant()); !ok) return ok;
    if (!api::CapabilityPolicy_IsValid(request->policy()) ||
        !api::CapabilityPreference_IsValid(request->prefer())) {
      return fail(
          ErrorCode::kInvalidArgument,
          "this control plane does not support the requested load-balancing policy or preference");
    }
    const auto* known = book.find(expression->id(), tenant, AddressOrigin::kCommand);
    if (known != nullptr) before = *known;
    return book.put(*expression, {.tenant = tenant,
                                  .origin = AddressOrigin::kCommand,
                                  .settings = {.policy = same<GroupPolicy>(request->policy()),
                                               .prefer = same<Nearness>(request->prefer()),
                                               .drain_s = request->drain_s()},
                                  .expires_ns = 0});
  });
  if (!done) return to_grpc(done.error());
  if (auto durable = wait_durable(control_, subsystems_); !durable) {
    control_.run([&] {
      return before ? book.put(*expression, *before)
                    : book.remove(expression->id(), tenant, AddressOrigin::kCommand);
    });
    const char* const what =
        before ? "the address keeps its settings" : "the address was not added";
    return to_grpc(fail(std::move(durable.error()), what).error());
  }
  wait_applied(control_, subsystems_);
  control_.run([&] { fill(expression->id(), *reply->mutable_address()); });
  return grpc::Status::OK;
}

grpc::Status CapabilityService::Delete(grpc::ServerContext*,
                                       const api::DeleteCapabilityRequest* request,
                                       api::DeleteCapabilityReply* reply) {
  const auto expression = Expression::parse(request->address());
  if (!expression) return to_grpc(expression.error());
  const auto tenant = static_cast<std::uint16_t>(request->tenant());
  const auto done = control_.run([&]() -> sluice::Status {
    fill(expression->id(), *reply->mutable_address());
    auto removed =
        subsystems_.capabilities.book().remove(expression->id(), tenant, AddressOrigin::kCommand);
    if (removed) return removed;
    const auto& uses = reply->address().uses();
    const bool configured = std::ranges::any_of(
        uses, [](const api::CapabilityUse& use) { return use.origin() == api::BY_CONFIGURATION; });
    return fail(ErrorCode::kNotFound,
                configured ? fmt::format("'{}' is in the configuration; remove it from {} and run "
                                         "`sluice config reload`",
                                         expression->text(), subsystems_.runtime.config_file())
                           : fmt::format("'{}' was not added for {} with `sluice capability add`",
                                         expression->text(),
                                         tenant == 0 ? std::string("all tenants")
                                                     : fmt::format("tenant {}", tenant)));
  });
  if (!done) return to_grpc(done.error());
  const auto durable = wait_durable(control_, subsystems_);
  if (durable) return grpc::Status::OK;
  return to_grpc(fail(durable.error(),
                      "the address was deleted, but will reappear after a restart unless the store "
                      "recovers before then")
                     .error());
}

grpc::Status CapabilityService::Drain(grpc::ServerContext*, const api::DrainAgentRequest* request,
                                      api::DrainAgentReply* reply) {
  const auto id = parse_agent(request->agent());
  if (!id) return to_grpc(id.error());
  const auto done = control_.run([&]() -> sluice::Status {
    const AgentTable& agents = subsystems_.registry.agents();
    const auto slot = agents.find(*id);
    if (slot == kNoIndex) {
      return fail(ErrorCode::kNotFound,
                  fmt::format("this router has no agent '{}'", request->agent()));
    }
    const auto changed = subsystems_.registry.directory.set_capability(
        slot, std::string(kDrainingName), !request->stop());
    if (!changed) return std::unexpected(changed.error());
    subsystems_.registry.inherited_drains.confirm(*id);
    reply->set_id(bytes_of(*id));
    reply->set_name(std::string(agents.at(slot).name_view()));
    reply->set_draining(!request->stop());
    reply->set_changed(*changed);
    return {};
  });
  if (!done) return to_grpc(done.error());
  if (auto durable = wait_durable(control_, subsystems_); !durable) {
    return to_grpc(fail(durable.error(),
                        "the agent is being drained, but only until the control plane restarts")
                       .error());
  }
  wait_applied(control_, subsystems_);
  return grpc::Status::OK;
}

}  // namespace sluice::controlplane
