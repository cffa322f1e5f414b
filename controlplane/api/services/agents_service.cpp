#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "controlplane/api/services/convert.hpp"
#include "controlplane/api/services/services.hpp"
#include "controlplane/cluster/replication/cluster_parts.hpp"
#include "controlplane/registry/lowest_ids.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/registry/tenants.hpp"
#include "controlplane/routing/tables/peers.hpp"
#include "sluice/agent/auth.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/name_search.hpp"
#include "sluice/base/names.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::uint32_t kSlotsAtOnce = 8192;  // less than a millisecond of the control thread
constexpr std::size_t kAgentsPerPage = 512;
constexpr std::size_t kMaxMembers = 10'000;  // of a capability

Time now() {
  return {monotonic_ns(), realtime_ns()};
}

std::string no_agent(const std::string& who) {
  return fmt::format("this router has no agent '{}'", who);
}

// The first words of errors about missing agents: they name this router, or the whole cluster.
std::string_view nobody(const Subsystems& subsystems) {
  return subsystems.cluster.exchange.load() == nullptr ? "this router has no" : "no router has an";
}

// Returns a text for errors such as "; router-b may have it, but is not responding".
std::string silent_text(const FoundAgents& found) {
  if (found.silent.empty()) return {};
  return fmt::format("; {} may have it, but {} not responding", fmt::join(found.silent, ", "),
                     found.silent.size() == 1 ? "is" : "are");
}

bool cannot_seal(const Registry& registry, const Agent& agent) {
  const Lease* lease = registry.leases.find(agent);
  return lease != nullptr ? lease->seals == Seals::kNo : agent.kind == AgentKind::kStatic;
}

bool matches(const Registry& registry, const Peers& peers, std::uint32_t slot,
             const api::ListAgentsRequest& request, std::uint32_t capability) {
  const Agent& agent = registry.agents().at(slot);
  if (request.origin() != api::ORIGIN_ANY && static_cast<int>(agent.kind) != request.origin())
    return false;
  if (request.filter_tenant() && agent.tenant != request.tenant()) return false;
  if (!request.name_prefix().empty() && !agent.name_view().starts_with(request.name_prefix()))
    return false;
  if (request.only_standbys() && !agent.standby) return false;
  if (request.cannot_seal() && !cannot_seal(registry, agent)) return false;
  if (!request.name_part().empty() && !name_has(agent.name_view(), request.name_part()))
    return false;
  if (!request.peer().empty() &&
      (agent.peer == kNoIndex || peers.at(agent.peer).name != request.peer()))
    return false;
  return request.capability().empty() ||
         registry.agents().capabilities().contains(agent.capabilities, capability);
}

Status check_tenant(const Tenants& tenants, std::uint32_t tenant) {
  if (tenant <= UINT16_MAX && tenants.contains(static_cast<std::uint16_t>(tenant))) return {};
  return fail(ErrorCode::kInvalidArgument, no_tenant(tenants, tenant));
}

// Accepts a tenant that is configured or that still has agents on this router.
Status check_known(const Subsystems& subsystems, std::uint32_t tenant) {
  const bool agents = tenant <= UINT16_MAX && subsystems.registry.agents().counts().of(
                                                  static_cast<std::uint16_t>(tenant)) != 0;
  return agents ? Status{} : check_tenant(subsystems.tenants, tenant);
}

// Checks the filters of a request. An unknown tenant or peer is an error, not an empty list. An
// unknown capability is not an error, because capabilities come and go with the agents that offer
// them.
Status check_filters(const Subsystems& subsystems, const api::ListAgentsRequest& request) {
  if (request.name_part().size() > kMaxNameBytes) {
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("a name can have at most {} bytes; use a shorter search string",
                            kMaxNameBytes));
  }
  if (request.filter_tenant()) {
    if (auto ok = check_known(subsystems, request.tenant()); !ok) return ok;
  }
  const std::string& peer = request.peer();
  if (peer.empty() || subsystems.peers.find(peer) != kNoIndex) return {};
  return fail(ErrorCode::kNotFound, no_peer(subsystems.peers, peer));
}

}  // namespace

Result<std::uint32_t> add_agent(const Subsystems& subsystems, const api::AddAgentRequest& request) {
  const auto id = parse_agent(request.agent());
  if (!id) return std::unexpected(id.error());
  if (auto ok = check_tenant(subsystems.tenants, request.tenant()); !ok)
    return std::unexpected(ok.error());
  if (subsystems.tenants.at(static_cast<std::uint16_t>(request.tenant())).seal == Seal::kRequired) {
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("tenant {} has 'seal: required', and a static agent cannot "
                            "encrypt its calls; give static agents a tenant of their own",
                            request.tenant()));
  }
  const auto endpoint =
      parse_endpoint(request.endpoint(), subsystems.runtime.config().router.message_port);
  if (!endpoint) {
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("'{}' is not a valid endpoint; expected an address such as "
                            "10.0.0.1:7600 or [fd00::1]:7600",
                            request.endpoint()));
  }
  const std::vector<std::string> capabilities(request.capabilities().begin(),
                                              request.capabilities().end());
  const bool named = !parse_id(request.agent());
  return subsystems.registry.add(
      {.id = *id,
       .name = named ? std::string_view(request.agent()) : std::string_view(),
       .tenant = static_cast<std::uint16_t>(request.tenant()),
       .kind = AgentKind::kStatic,
       .endpoint = *endpoint,
       .capabilities = capabilities},
      now());
}

grpc::Status AgentsService::Add(grpc::ServerContext*, const api::AddAgentRequest* request,
                                api::AddAgentReply* reply) {
  Id id;
  const auto done = control_.run([&]() -> sluice::Status {
    const auto slot = add_agent(subsystems_, *request);
    if (!slot) return std::unexpected(slot.error());
    id = subsystems_.registry.agents().at(*slot).id;
    fill_agent(subsystems_, *slot, *reply->mutable_agent());
    return {};
  });
  if (!done) return to_grpc(done.error());
  if (auto durable = wait_durable(control_, subsystems_); !durable) {
    control_.run([&] { return subsystems_.registry.directory.remove(id); });
    return to_grpc(fail(std::move(durable.error()), "the agent was not added").error());
  }
  wait_applied(control_, subsystems_);
  return grpc::Status::OK;
}

grpc::Status AgentsService::Delete(grpc::ServerContext*, const api::DeleteAgentRequest* request,
                                   api::DeleteAgentReply* reply) {
  const auto id = parse_agent(request->agent());
  if (!id) return to_grpc(id.error());
  const auto done = control_.run([&]() -> sluice::Status {
    const auto slot = subsystems_.registry.agents().find(*id);
    if (slot == kNoIndex) {
      const auto tenant = subsystems_.registry.unusable.tenant_of(*id);
      if (!tenant) return fail(ErrorCode::kNotFound, no_agent(request->agent()));
      reply->mutable_agent()->set_id(bytes_of(*id));
      reply->mutable_agent()->set_tenant(*tenant);
      subsystems_.registry.directory.record_changed(*id, *tenant);
      return {};
    }
    if (subsystems_.registry.agents().at(slot).generation != 0) {
      return fail(ErrorCode::kInvalidArgument,
                  fmt::format("agent '{}' is in the configuration; remove it from {} and run "
                              "`sluice config reload`",
                              request->agent(), subsystems_.runtime.config_file()));
    }
    fill_agent(subsystems_, slot, *reply->mutable_agent());
    return subsystems_.registry.remove(*id, now());
  });
  if (done) {
    wait_applied(control_, subsystems_);
    const auto durable = wait_durable(control_, subsystems_);
    if (durable) return grpc::Status::OK;
    return to_grpc(fail(durable.error(),
                        "the agent was deleted, but will reappear after a restart unless the store "
                        "recovers before then")
                       .error());
  }
  if (done.error().code() != ErrorCode::kNotFound) return to_grpc(done.error());
  return {grpc::StatusCode::NOT_FOUND,
          done.error().message() + suggest_agents(control_, subsystems_, request->agent())};
}

grpc::Status AgentsService::Show(grpc::ServerContext*, const api::ShowAgentRequest* request,
                                 api::Agent* reply) {
  const auto id = parse_agent(request->agent());
  if (!id) return to_grpc(id.error());
  const bool found = control_.run([&] {
    const auto slot = subsystems_.registry.agents().find(*id);
    if (slot == kNoIndex) return false;
    fill_agent(subsystems_, slot, *reply);
    return true;
  });
  if (found) return grpc::Status::OK;
  const auto elsewhere =
      find_elsewhere(control_, subsystems_, {.id = *id, .kind = Sought::Kind::kAgent});
  if (!elsewhere.agents.empty()) {
    fill_agent(elsewhere.agents.front(), *reply);
    return grpc::Status::OK;
  }
  if (!elsewhere.silent.empty()) {
    return {grpc::StatusCode::UNAVAILABLE,
            fmt::format("agent '{}' is at router {}, which is not responding", request->agent(),
                        elsewhere.silent.front())};
  }
  return {grpc::StatusCode::NOT_FOUND,
          fmt::format("{} agent '{}'{}", nobody(subsystems_), request->agent(),
                      suggest_agents(control_, subsystems_, request->agent()))};
}

// Adds the agent with this id, or the members of the capability, that this router has. Returns
// false if it has neither.
bool AgentsService::resolve_here(const Id& id, api::ResolveReply& reply) {
  const AgentTable& agents = subsystems_.registry.agents();
  if (const auto slot = agents.find(id); slot != kNoIndex) {
    fill_agent(subsystems_, slot, *reply.add_members());
    return true;
  }
  const auto capability = agents.capabilities().find(id);
  if (capability == kNoIndex) return false;
  reply.set_capability(true);
  std::vector<std::uint32_t> slots;
  agents.for_each_member(capability, [&](std::uint32_t slot) {
    slots.push_back(slot);
    return slots.size() < kMaxMembers;
  });
  reply.set_more(slots.size() >= kMaxMembers);
  std::ranges::sort(slots);
  const auto twice = std::ranges::unique(slots);
  slots.erase(twice.begin(), twice.end());
  for (const auto slot : slots)
    fill_agent(subsystems_, slot, *reply.add_members());
  return true;
}

grpc::Status AgentsService::Resolve(grpc::ServerContext*, const api::ResolveRequest* request,
                                    api::ResolveReply* reply) {
  const std::string& what = request->what();
  const auto given = parse_id(what);
  if (!given) {
    if (auto ok = check_capability_name(what); !ok) return to_grpc(ok.error());
  }
  const Id id = given ? *given : id_of_name(what);
  reply->set_id(bytes_of(id));
  const bool found = control_.run([&] { return resolve_here(id, *reply); });
  if (found && !reply->capability()) return grpc::Status::OK;

  const Sought sought{.id = id, .kind = found ? Sought::Kind::kMembers : Sought::Kind::kAny};
  const auto elsewhere = find_elsewhere(control_, subsystems_, sought);
  for (const FoundAgent& agent : elsewhere.agents) {
    reply->set_capability(reply->capability() || agent.id != id);
    fill_agent(agent, *reply->add_members());
  }
  reply->mutable_silent_routers()->Add(elsewhere.silent.begin(), elsewhere.silent.end());
  reply->set_more(reply->more() || elsewhere.more);
  if (found || !elsewhere.agents.empty()) return grpc::Status::OK;
  auto near = suggest_capabilities(control_, subsystems_, what);
  if (near.empty()) near = suggest_agents(control_, subsystems_, what);
  return {elsewhere.silent.empty() ? grpc::StatusCode::NOT_FOUND : grpc::StatusCode::UNAVAILABLE,
          fmt::format("{} agent or capability '{}'{}{}", nobody(subsystems_), what,
                      silent_text(elsewhere), near)};
}

grpc::Status AgentsService::Token(grpc::ServerContext*, const api::TokenRequest* request,
                                  api::TokenReply* reply) {
  const auto id = parse_agent(request->agent());
  if (!id) return to_grpc(id.error());
  const auto done = control_.run([&]() -> sluice::Status {
    if (auto ok = check_tenant(subsystems_.tenants, request->tenant()); !ok) return ok;
    const auto tenant = static_cast<std::uint16_t>(request->tenant());
    const std::string& key = subsystems_.tenants.at(tenant).token_key;
    if (key.empty()) {
      return fail(ErrorCode::kInvalidArgument,
                  fmt::format("tenant {} has no token-key in the configuration", tenant));
    }
    if (const TenantInfo& info = subsystems_.tenants.at(tenant);
        !info.tokens || info.seal == Seal::kRequired) {
      return fail(ErrorCode::kInvalidArgument,
                  fmt::format("tenant {} accepts only passes; see 'sluice pass create'", tenant));
    }
    const auto token = agent::make_token(
        std::span(reinterpret_cast<const std::uint8_t*>(key.data()), key.size()), tenant, *id);
    reply->set_agent_id(bytes_of(*id));
    reply->set_token(std::string(token.begin(), token.end()));
    reply->set_required(subsystems_.runtime.config().registration.require_token);
    return {};
  });
  return done ? grpc::Status::OK : to_grpc(done.error());
}

// Returns the ids of the matching agents, sorted; with a limit, at most one more than that. The
// control thread scans the agents in pieces, because there may be millions; the calling thread
// sorts them.
Result<std::vector<Id>> AgentsService::collect(const grpc::ServerContext& context,
                                               const api::ListAgentsRequest& request) {
  Id after;
  if (!request.after().empty()) {
    if (request.after().size() != after.bytes.size()) {
      return fail(ErrorCode::kInvalidArgument, "`after` is not a valid id");
    }
    std::copy_n(request.after().begin(), after.bytes.size(),
                reinterpret_cast<char*>(after.bytes.data()));
  }
  const Id capability_id = id_of_name(request.capability());
  LowestIds lowest(after, request.limit() == 0 ? 0 : std::size_t{request.limit()} + 1);
  std::vector<Id> piece;
  bool more = true;
  for (std::uint32_t first = 0; more; first += kSlotsAtOnce) {
    if (context.IsCancelled()) return fail(ErrorCode::kUnavailable, "the caller has disconnected");
    piece.clear();
    more = control_.run([&] {
      const Registry& registry = subsystems_.registry;
      const std::uint32_t last = std::min(registry.agents().slots_end(), first + kSlotsAtOnce);
      const auto capability = registry.agents().capabilities().find(capability_id);
      for (std::uint32_t slot = first; slot < last; ++slot) {
        const Agent& agent = registry.agents().at(slot);
        if (agent.is_used() && lowest.wants(agent.id) &&
            matches(registry, subsystems_.peers, slot, request, capability)) {
          piece.push_back(agent.id);
        }
      }
      return last < registry.agents().slots_end();
    });
    lowest.add(piece);
  }
  return lowest.take();
}

grpc::Status AgentsService::List(grpc::ServerContext* context,
                                 const api::ListAgentsRequest* request,
                                 grpc::ServerWriter<api::AgentPage>* writer) {
  if (auto ok = control_.run([&] { return check_filters(subsystems_, *request); }); !ok) {
    return to_grpc(ok.error());
  }
  auto ids = collect(*context, *request);
  if (!ids) return to_grpc(ids.error());
  const bool limited = request->limit() != 0 && request->limit() < ids->size();
  if (limited) ids->resize(request->limit());
  for (std::size_t first = 0; first < ids->size(); first += kAgentsPerPage) {
    const std::size_t last = std::min(first + kAgentsPerPage, ids->size());
    api::AgentPage page;
    control_.run([&] {
      for (std::size_t i = first; i < last; ++i) {
        const auto slot = subsystems_.registry.agents().find((*ids)[i]);
        if (slot != kNoIndex) fill_agent(subsystems_, slot, *page.add_agents());
      }
    });
    if (limited && last == ids->size()) page.set_next(bytes_of(ids->back()));
    if (context->IsCancelled() || !streams_.write(*context, *writer, page))
      return grpc::Status::CANCELLED;
  }
  return grpc::Status::OK;
}

}  // namespace sluice::controlplane
