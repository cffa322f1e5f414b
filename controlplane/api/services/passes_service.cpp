#include "controlplane/api/services/passes_service.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <vector>

#include "config/jobs.hpp"
#include "config/pass_renewal.hpp"
#include "config/tool_passes.hpp"
#include "controlplane/api/jobs/job_link.hpp"
#include "controlplane/api/services/convert.hpp"
#include "controlplane/registry/credentials/ending_passes.hpp"
#include "controlplane/registry/credentials/job_passes.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/registry/tenants.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/selector.hpp"

namespace sluice::controlplane {
namespace pass_calls {
namespace {

constexpr std::uint64_t kLongestS = std::uint64_t{config::kLongestPassDays} * 86'400;
constexpr std::uint32_t kInstancesOfUsers = 10'000;

std::unexpected<Error> wrong(std::string why) {
  return fail(ErrorCode::kInvalidArgument, std::move(why));
}

Status check_want(const std::string& pattern) {
  constexpr std::size_t kMostBytes = 180;  // written as an offer, it must be as short as a name
  if (pattern.size() > kMostBytes) return wrong("a selector pattern can have at most 180 bytes");
  const std::size_t star = pattern.find('*');
  if (pattern.contains('=') ? star < pattern.find('=') || pattern.ends_with("=*")
                            : star != std::string::npos && star + 1 != pattern.size()) {
    return wrong(
        "a subscription pattern in a pass must be FIELD=VALUE, a field name or a field prefix, "
        "such as 'order.customer=4711', 'order.customer', 'order.*' or '*'");
  }
  return check_selector(pattern.contains('=') ? pattern : pattern + "=VALUE");
}

Status check_lifetime(std::uint64_t lasts_s) {
  if (lasts_s != 0 && lasts_s <= kLongestS) return {};
  return wrong(fmt::format("the lifetime of a pass must be at least one second and at most {} days",
                           config::kLongestPassDays));
}

std::span<const std::uint8_t> key_bytes(const std::string& key) {
  return {reinterpret_cast<const std::uint8_t*>(key.data()), key.size()};
}

// Returns the claims without their dates.
Result<agent::PassClaims> claims_of(const api::CreatePassRequest& request) {
  if (auto ok = check_lifetime(request.lasts_s()); !ok) return std::unexpected(ok.error());
  for (const std::string& offer : request.offer()) {
    if (offer.starts_with("weight:"))
      return wrong("--offer does not accept a weight; use --weight");
    if (offer.starts_with("shard:") && is_pattern(offer))
      return wrong("shards cannot be given as a pattern; to allow all shards, use --offer shard");
  }
  for (const std::string& want : request.want())
    if (auto ok = check_want(want); !ok) return std::unexpected(ok.error());
  const std::uint32_t usual = request.users() ? kInstancesOfUsers : agent::kDefaultInstances;
  return agent::PassClaims{
      .tenant = static_cast<std::uint16_t>(request.tenant()),
      .service = request.service(),
      .id = std::max<std::uint64_t>(load<std::uint64_t>(random_bytes<8>().data()), 1),
      .offer = {request.offer().begin(), request.offer().end()},
      .weight = std::max(request.weight(), 1U),
      .instances = request.instances() == 0 ? usual : request.instances(),
      .call = {request.call().begin(), request.call().end()},
      .want = std::vector<std::string>(request.want().begin(), request.want().end()),
      .users = request.users(),
      .tools = {request.tools().begin(), request.tools().end()},
      .act_for = {request.act_for().begin(), request.act_for().end()}};
}

Result<const TenantInfo*> issuing_tenant(const Tenants& tenants, std::uint32_t number) {
  const auto tenant = tenants.find(static_cast<std::uint16_t>(number));
  if (tenant == tenants.end() || tenant->first != number) {
    return fail(ErrorCode::kNotFound,
                fmt::format("there is no tenant {}; see 'sluice tenant list'", number));
  }
  if (tenant->second.token_key.empty())
    return wrong(fmt::format("tenant {} has no token-key in the configuration", number));
  return &tenant->second;
}

// Returns the revocation that applies to the holder with this name, or else to all holders.
const Revocations::Record* revocation_of(const Registry& registry, const agent::PassClaims& claims,
                                         const std::string& holder = {}) {
  const std::string name = holder.empty() ? claims.service + "/*" : holder;
  const Presented presented{.tenant = claims.tenant,
                            .id = holder.empty() ? Id{} : id_of_name(holder),
                            .name = name,
                            .pass = claims.id,
                            .issued_s = claims.issued_s};
  return registry.revocations.check(presented).record;
}

Status check_not_reserved(const TenantInfo& tenant, const agent::PassClaims& claims) {
  if (config::is_internal_pass(claims.offer))
    return wrong("the internal passes of durable jobs cannot be renewed");
  std::string error = config::reserved_name_error(claims.service, claims.offer);
  if (tenant.jobs && !error.empty()) return wrong(std::move(error));
  return {};
}

// Sets the dates of a new pass, and checks that agents could register with it.
Status date_and_check(Registry& registry, agent::PassClaims& claims, std::uint64_t lasts_s) {
  claims.issued_s = static_cast<std::uint32_t>(
      registry.revocations.issue_time_s(claims.tenant, realtime_ns() / kNsPerSecond));
  claims.expires_s =
      static_cast<std::uint32_t>(std::min<std::uint64_t>(claims.issued_s + lasts_s, UINT32_MAX));
  if (auto ok = agent::check_claims(claims); !ok) return ok;
  if (const auto* revocation = revocation_of(registry, claims)) {
    return wrong(
        fmt::format("the revocation of {0} was made with a clock that was ahead, and would "
                    "invalidate this pass. Run `sluice revoke --undo --tenant {1} '{0}'`, revoke "
                    "it again, and then create the pass",
                    revocation->first.what, claims.tenant));
  }
  const Admission& admission = registry.directory.admission();
  if (auto ok = admission.check_name(claims.tenant, claims.service + "/INSTANCE"); !ok) {
    return wrong("no agent could register with this pass: " + ok.error().message());
  }
  return {};
}

Result<std::string> create(const Subsystems& subsystems, const api::CreatePassRequest& request) {
  auto claims = claims_of(request);
  if (!claims) return std::unexpected(claims.error());
  const auto found = issuing_tenant(subsystems.tenants, request.tenant());
  if (!found) return std::unexpected(found.error());
  const TenantInfo& tenant = **found;
  if (auto ok = check_not_reserved(tenant, *claims); !ok) return std::unexpected(ok.error());
  if (!claims->tools.empty() && claims->call.empty()) claims->call.emplace_back(config::kNoCall);
  if (request.any_selector()) claims->want.reset();
  claims->sealed = tenant.seal == Seal::kRequired;
  if (auto ok = date_and_check(subsystems.registry, *claims, request.lasts_s()); !ok)
    return std::unexpected(ok.error());
  if (const std::uint32_t most = tenant.agents; most != 0 && claims->instances > most) {
    if (request.instances() != 0) {
      return wrong(fmt::format("tenant {} may have only {} agents at a router (tenants[].agents)",
                               claims->tenant, most));
    }
    claims->instances = most;
  }
  if (!JobPasses::fits(*claims))
    return wrong("the pass would be too long; give --act-for fewer services");
  return agent::make_pass(key_bytes(tenant.token_key), std::move(*claims));
}

// The file may come from an agent's host, so its claims count only if the signature is valid.
Status check_renewable(const Registry& registry, const TenantInfo& tenant, const agent::Pass& pass,
                       const std::string& holder) {
  if (!config::is_signed_by(pass, key_bytes(tenant.token_key)) &&
      !config::is_signed_by(pass, key_bytes(tenant.previous_token_key))) {
    return wrong(
        fmt::format("the pass was altered, or signed with a key that tenant {} does not have at "
                    "this router; use 'sluice pass create'",
                    pass.claims.tenant));
  }
  if (pass.claims.has_unknown)
    return wrong("the pass has a claim that this router's release does not know");
  const auto* revocation = revocation_of(registry, pass.claims);
  if (revocation == nullptr) revocation = revocation_of(registry, pass.claims, holder);
  if (revocation == nullptr) {
    const PassHistory& history = registry.leases.credentials().history();
    if (!history.was_revoked(pass.claims.tenant, pass.claims.id)) return {};
    return wrong("the pass was revoked; to grant access again, use 'sluice pass create'");
  }
  return wrong(
      fmt::format("the pass is revoked (see {} in 'sluice revoked'); to grant access again, use "
                  "'sluice pass create'",
                  revocation->first.what));
}

Result<std::string> renew(const Subsystems& subsystems, const api::RenewPassRequest& request) {
  const auto old = agent::parse_pass(request.pass());
  if (!old) return std::unexpected(old.error());
  agent::PassClaims claims = old->claims;
  const auto tenant = issuing_tenant(subsystems.tenants, claims.tenant);
  if (!tenant) return std::unexpected(tenant.error());
  const std::uint64_t lasts_s =
      request.lasts_s() != 0 ? request.lasts_s() : claims.expires_s - claims.issued_s;
  Status ok = check_renewable(subsystems.registry, **tenant, *old, request.name());
  if (ok) ok = check_not_reserved(**tenant, claims);
  if (ok) ok = check_lifetime(lasts_s);
  if (ok) ok = date_and_check(subsystems.registry, claims, lasts_s);
  if (!ok) return std::unexpected(ok.error());
  return config::renewed_pass(*old, key_bytes((*tenant)->token_key), claims.issued_s,
                              claims.expires_s);
}

grpc::Status reply_with(const Result<std::string>& text, api::CreatePassReply& reply) {
  if (!text) return to_grpc(text.error());
  reply.set_pass(*text);
  if (const auto pass = agent::parse_pass(*text)) {
    reply.set_id(agent::pass_id_text(pass->claims.id));
    reply.set_service(pass->claims.service);
    reply.set_tenant(pass->claims.tenant);
  }
  return grpc::Status::OK;
}

constexpr std::uint32_t kMostListed = 1000;

// Returns up to `query.most` passes with agents, the one that expires first at the front.
std::vector<ListedPass> passes_in_use(const CredentialTable& table, const EndingQuery& query) {
  std::vector<ListedPass> listed;
  for (const auto& [expires_s, number] : table.passes()) {
    if (listed.size() == query.most) break;
    const Credential& pass = table.at(number);
    if (!pass.is_internal && (query.tenant == 0 || pass.tenant == query.tenant))
      listed.push_back({pass, table.leases(number), 0});
  }
  return listed;
}

void add_rows(const std::vector<ListedPass>& listed, std::uint64_t now_s,
              api::ListPassesReply& reply) {
  for (const auto& [pass, agents, idle_s] : listed) {
    api::PassInUse& row = *reply.add_passes();
    row.set_id(agent::pass_id_text(pass.pass_id));
    row.set_tenant(pass.tenant);
    row.set_service(std::string(pass.service));
    row.set_issued_s(pass.issued_s);
    row.set_expires_s(pass.expires_s);
    row.set_key(agent::key_id_text(pass.key));
    row.set_agents(agents);
    row.set_ending(is_ending(pass, now_s));
    if (agents == 0) row.set_idle_s(idle_s);
  }
}

void list(const Subsystems& subsystems, const api::ListPassesRequest& request,
          api::ListPassesReply& reply) {
  if (request.tenant() > UINT16_MAX) return;
  const std::size_t most =
      request.limit() == 0 ? kMostListed : std::min(request.limit(), kMostListed);
  const EndingQuery query{.tenant = static_cast<std::uint16_t>(request.tenant()),
                          .now_s = realtime_ns() / kNsPerSecond,
                          .most = most + 1};
  auto listed = request.ending() ? ending_passes(subsystems.registry, subsystems.tenants, query)
                                 : passes_in_use(subsystems.registry.leases.credentials(), query);
  reply.set_more(listed.size() > most);
  listed.resize(std::min(listed.size(), most));
  std::ranges::stable_sort(listed, {}, [](const ListedPass& one) { return one.pass.expires_s; });
  add_rows(listed, query.now_s, reply);
}

}  // namespace
}  // namespace pass_calls

void list_ending_passes(const Registry& registry, const Tenants& tenants, std::uint64_t now_s,
                        api::ListPassesReply& reply) {
  const EndingQuery query{.now_s = now_s, .most = pass_calls::kMostListed};
  pass_calls::add_rows(ending_passes(registry, tenants, query), now_s, reply);
}

grpc::Status PassesService::Create(grpc::ServerContext*, const api::CreatePassRequest* request,
                                   api::CreatePassReply* reply) {
  const auto text = control_.run([&] { return pass_calls::create(subsystems_, *request); });
  return pass_calls::reply_with(text, *reply);
}

grpc::Status PassesService::Renew(grpc::ServerContext*, const api::RenewPassRequest* request,
                                  api::CreatePassReply* reply) {
  const auto text = control_.run([&] { return pass_calls::renew(subsystems_, *request); });
  return pass_calls::reply_with(text, *reply);
}

grpc::Status PassesService::Retire(grpc::ServerContext*, const api::RetirePassRequest* request,
                                   api::RetirePassReply*) {
  const auto pass = agent::parse_pass(request->pass());
  if (!pass) return to_grpc(pass.error());
  const agent::PassClaims& claims = pass->claims;
  control_.run([&] {
    subsystems_.registry.leases.credentials().history().forget(
        {claims.tenant, claims.service, claims.expires_s, claims.id});
  });
  return grpc::Status::OK;
}

grpc::Status PassesService::List(grpc::ServerContext*, const api::ListPassesRequest* request,
                                 api::ListPassesReply* reply) {
  control_.run([&] { pass_calls::list(subsystems_, *request, *reply); });
  return grpc::Status::OK;
}

grpc::Status PassesService::IssueJobOperatorPass(grpc::ServerContext*,
                                                 const api::IssueJobOperatorPassRequest* request,
                                                 api::IssueJobOperatorPassReply* reply) {
  return control_.run([&]() -> grpc::Status {
    JobPasses passes(subsystems_.tenants, subsystems_.registry.revocations);
    const auto pass = passes.for_operator(request->tenant(), realtime_ns() / kNsPerSecond);
    if (!pass) return to_grpc(pass.error());
    reply->set_port(local_port_socket(subsystems_.runtime.config()));
    if (reply->port().empty()) {
      return {
          grpc::StatusCode::FAILED_PRECONDITION,
          "this router has no local port for agents; run the command on a router with sluice-jobs"};
    }
    reply->set_pass(*pass);
    return grpc::Status::OK;
  });
}

}  // namespace sluice::controlplane
