#include "controlplane/api/services/revocations_service.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <thread>

#include "controlplane/api/services/caller.hpp"
#include "controlplane/api/services/convert.hpp"
#include "controlplane/api/services/services.hpp"
#include "controlplane/cluster/replication/cluster_parts.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/registry/revoked_leases.hpp"
#include "controlplane/registry/tenants.hpp"
#include "controlplane/state/records/stored_revocation.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {
namespace revocations_service {
namespace {

constexpr int kMostAtOnce = 1000;  // in a request, and looked at for a page
constexpr std::uint32_t kLongestWaitMs = 60'000;
constexpr std::chrono::seconds kLongestEffect{20};
constexpr std::chrono::milliseconds kLookAgain{5};

void fill(const Revocations::Record& record, api::Revocation& to) {
  const auto& [key, value] = record;
  to.set_tenant(key.tenant);
  to.set_what(key.what);
  if (const auto revoked = Revoked::parse(key.what))
    to.set_kind(std::string(to_string(revoked->kind)));
  to.set_undone(!value.in_force);
  to.set_time_ns(value.time_ns);
  to.set_user(value.user);
  to.set_ends_ns(value.ends_s * kNsPerSecond);
}

void fill(const replication::Confirmation& router, api::UnconfirmedRouter& to) {
  to.set_name(router.name);
  to.set_reason(router.obstacle);
}

// Returns by how much the clock of another router is ahead at most, in whole seconds.
std::uint64_t most_ahead_s(const Subsystems& subsystems) {
  const auto* const exchange = subsystems.cluster.exchange.load();
  if (exchange == nullptr) return 0;
  std::int64_t most_ns = 0;
  for (const auto& router : exchange->status().routers)
    most_ns = std::max(most_ns, router.clock_ahead_ns);
  return (static_cast<std::uint64_t>(most_ns) + kNsPerSecond / 2) / kNsPerSecond;
}

// The end of a pass that somebody has changed could make its record end too early.
std::optional<agent::PassClaims> genuine_claims(const std::string& text, const TenantInfo& tenant) {
  const auto pass = agent::parse_pass(text);
  if (!pass) return std::nullopt;
  for (const std::string* key : {&tenant.token_key, &tenant.previous_token_key}) {
    const std::span bytes(reinterpret_cast<const std::uint8_t*>(key->data()), key->size());
    if (!key->empty() && agent::sign_claims(bytes, pass->bytes) == text) return pass->claims;
  }
  return std::nullopt;
}

// Revoked for the wrong tenant, a pass would go on working. Only passes in use here are known.
sluice::Status check_owner(const CredentialTable& table, const std::vector<Revoked>& all,
                           std::uint16_t tenant) {
  std::map<std::uint64_t, const Revoked*> passes;
  for (const Revoked& revoked : all)
    if (revoked.kind == Revoked::Kind::kPass) passes.emplace(revoked.pass, &revoked);
  if (passes.empty()) return {};
  std::map<std::uint64_t, std::uint16_t> owners;
  for (const auto& entry : table.passes()) {
    const Credential& pass = table.at(entry.second);
    // Another tenant can give a pass the same id, which must not stand in the way.
    if (passes.contains(pass.pass_id) && owners[pass.pass_id] != tenant)
      owners[pass.pass_id] = pass.tenant;
  }
  for (const auto& [id, owner] : owners) {
    if (owner == tenant) continue;
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("the pass {} is in use by tenant {}, not {}; nothing was revoked",
                            passes[id]->text, owner, tenant));
  }
  return {};
}

// Revoking a name again would also void the passes that were issued for it since.
sluice::Status merge_records(const api::RevokeRequest& request, Revocations& revocations) {
  if (request.undo() || request.records_size() != request.what_size())
    return fail(ErrorCode::kInvalidArgument,
                "the import request must contain one record for each revocation, and cannot undo "
                "revocations");
  std::vector<Revocation> records;
  for (int i = 0; i < request.records_size(); ++i) {
    const std::vector<std::uint8_t> bytes(request.records(i).begin(), request.records(i).end());
    auto record = decode_revocation(request.what(i), bytes);
    if (!record) return std::unexpected(record.error());
    records.push_back(std::move(*record));
  }
  for (int i = 0; i < request.records_size(); ++i) {
    const RevocationKey key{static_cast<std::uint16_t>(request.tenant()), request.what(i)};
    if (auto ok = revocations.merge(key, std::move(records[i]), realtime_ns() / kNsPerSecond); !ok)
      return ok;
  }
  return {};
}

}  // namespace
}  // namespace revocations_service

sluice::Status RevocationsService::change(const api::RevokeRequest& request,
                                          const std::vector<Revoked>& all, const std::string& user,
                                          api::RevokeReply& reply) {
  const auto number = static_cast<std::uint16_t>(request.tenant());
  const auto tenant = subsystems_.tenants.find(number);
  if (tenant == subsystems_.tenants.end())
    return fail(ErrorCode::kNotFound, no_tenant(subsystems_.tenants, number));
  if (!request.records().empty())
    return revocations_service::merge_records(request, subsystems_.registry.revocations);
  const auto is_key = [&](const Revoked& revoked) {
    const std::string_view bytes(reinterpret_cast<const char*>(revoked.agent.bytes.data()),
                                 revoked.agent.bytes.size());
    return bytes == tenant->second.token_key || bytes == tenant->second.previous_token_key;
  };
  if (!request.undo() && std::ranges::any_of(all, is_key)) {
    return fail(ErrorCode::kInvalidArgument,
                "this is the tenant's key, which cannot be revoked; replace it in the "
                "configuration of every router");
  }
  Registry& registry = subsystems_.registry;
  if (!request.undo()) {
    if (auto ok = revocations_service::check_owner(registry.leases.credentials(), all, number); !ok)
      return ok;
  }
  const Revocations::Order order{.tenant = number,
                                 .user = user,
                                 .now_ns = realtime_ns(),
                                 .ahead_s = revocations_service::most_ahead_s(subsystems_)};
  auto done = request.undo() ? registry.revocations.undo(all, order)
                             : registry.revocations.revoke(
                                   all, after_known_passes(order, registry.leases.credentials()));
  if (!done) return done;
  if (const auto claims = revocations_service::genuine_claims(request.pass(), tenant->second))
    registry.revocations.note_end(claims->tenant, claims->id, claims->expires_s);
  for (const Revoked& revoked : all) {
    revocations_service::fill(*registry.revocations.records().find({number, revoked.text}),
                              *reply.add_revocations());
    if (revoked.kind != Revoked::Kind::kAgent || request.undo()) continue;
    const std::uint32_t slot = registry.agents().find(revoked.agent);
    if (slot == kNoIndex) continue;
    const Agent& agent = registry.agents().at(slot);
    if (agent.tenant == number && agent.kind == AgentKind::kStatic)
      reply.add_static_agents(revoked.text);
  }
  return {};
}

sluice::Status RevocationsService::wait_in_effect() {
  const auto done = std::make_shared<std::promise<sluice::Status>>();
  auto effect = done->get_future();
  control_.run([&] {
    subsystems_.registry.revocations.when_in_effect(
        [done](sluice::Status status) { done->set_value(std::move(status)); });
  });
  if (effect.wait_for(revocations_service::kLongestEffect) == std::future_status::ready)
    return effect.get();
  return fail(ErrorCode::kTimeout, "the store's disk or the dataplane is not responding");
}

std::vector<replication::Confirmation> RevocationsService::confirmations(std::uint64_t version) {
  auto* const member = subsystems_.cluster.member.load();
  if (member == nullptr) return {};
  std::vector<replication::Confirmation> all;
  const auto* const exchange = subsystems_.cluster.exchange.load();
  if (exchange != nullptr) all = control_.run([&] { return exchange->confirmations(version); });
  // The exchange does not know routers that have been away since before this one started.
  const auto add = [&all](const std::string& name, const char* obstacle, bool may_follow) {
    if (std::ranges::find(all, name, &replication::Confirmation::name) == all.end())
      all.push_back({name, obstacle, may_follow});
  };
  for (const std::string& name : member->lost())
    add(name, "its control plane is not responding", false);
  if (exchange == nullptr) {
    for (const auto& other : member->members()) {
      if (other.router && !other.self && other.state != membership::MemberState::kLeft)
        add(other.name, "this router does not exchange agents; see cluster.sync-port", false);
    }
  }
  std::ranges::sort(all, {}, &replication::Confirmation::name);
  return all;
}

grpc::Status RevocationsService::Revoke(grpc::ServerContext* context,
                                        const api::RevokeRequest* request,
                                        api::RevokeReply* reply) {
  if (request->tenant() > UINT16_MAX)
    return {grpc::StatusCode::INVALID_ARGUMENT, "a tenant number must be 0 to 65535"};
  if (request->what().empty() || request->what_size() > revocations_service::kMostAtOnce)
    return {grpc::StatusCode::INVALID_ARGUMENT, "a request must name 1 to 1000 passes or names"};
  std::vector<Revoked> all;
  for (const std::string& text : request->what()) {
    auto revoked = Revoked::parse(text);
    if (!revoked) return to_grpc(revoked.error());
    all.push_back(std::move(*revoked));
  }
  const auto until =
      std::chrono::steady_clock::now() +
      std::chrono::milliseconds(std::min(request->wait_ms(), revocations_service::kLongestWaitMs));
  const std::string user = caller_of(*context).name();
  const Registry& registry = subsystems_.registry;
  const auto ended = [&registry] { return registry.sweep.ended()[Denial::kRevoked]; };
  std::uint64_t ended_before = 0;
  std::uint64_t version = 0;
  const auto changed = control_.run([&] {
    ended_before = ended();
    auto done = change(*request, all, user, *reply);
    version = registry.revocations.version();
    return done;
  });
  if (!changed) return to_grpc(changed.error());
  if (const auto effect = wait_in_effect(); !effect) reply->set_error(effect.error().message());
  reply->set_leases_ended(control_.run(ended) - ended_before);

  auto routers = confirmations(version);
  while (std::ranges::any_of(routers, &replication::Confirmation::may_follow) &&
         std::chrono::steady_clock::now() < until && !stopping_.load() && !context->IsCancelled()) {
    std::this_thread::sleep_for(revocations_service::kLookAgain);
    routers = confirmations(version);
  }
  for (const auto& router : routers) {
    if (router.obstacle.empty()) {
      reply->add_confirmed(router.name);
    } else {
      revocations_service::fill(router, *reply->add_unconfirmed());
    }
  }
  return grpc::Status::OK;
}

grpc::Status RevocationsService::List(grpc::ServerContext* context,
                                      const api::ListRevocationsRequest* request,
                                      grpc::ServerWriter<api::RevocationPage>* writer) {
  if (request->tenant() > UINT16_MAX)
    return {grpc::StatusCode::INVALID_ARGUMENT, "a tenant number must be 0 to 65535"};
  const Revocations& revocations = subsystems_.registry.revocations;
  const bool filters = request->filter_tenant();
  const auto tenant = static_cast<std::uint16_t>(filters ? request->tenant() : 0);
  const std::string unknown = control_.run([&] {
    const bool is_known = subsystems_.tenants.contains(tenant) || revocations.in_force(tenant) > 0;
    return filters && !is_known ? no_tenant(subsystems_.tenants, tenant) : std::string();
  });
  if (!unknown.empty()) return {grpc::StatusCode::NOT_FOUND, unknown};
  const std::uint64_t now_s = realtime_ns() / kNsPerSecond;
  const std::uint64_t version =
      control_.run([&] { return revocations.records().empty() ? 0 : revocations.version(); });
  RevocationKey from{tenant, {}};
  for (bool more = true; more;) {
    api::RevocationPage page;
    more = control_.run([&] {
      auto at = revocations.records().lower_bound(from);
      for (int n = 0; at != revocations.records().end(); ++n, ++at) {
        if (filters && at->first.tenant != tenant) break;
        if (n == revocations_service::kMostAtOnce) {
          from = at->first;
          return true;
        }
        if ((at->second.in_force || request->undone()) && !at->second.has_ended(now_s))
          revocations_service::fill(*at, *page.add_revocations());
      }
      return false;
    });
    if (!more && version != 0) {
      for (const auto& router : confirmations(version))
        if (!router.obstacle.empty()) revocations_service::fill(router, *page.add_unconfirmed());
    }
    if (!streams_.write(*context, *writer, page)) break;
  }
  return grpc::Status::OK;
}

}  // namespace sluice::controlplane
