#include "controlplane/api/services/passes_service.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "config/tool_passes.hpp"
#include "controlplane/api/services/convert.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/registry/tenants.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/selector.hpp"

namespace sluice::controlplane {
namespace pass_calls {
namespace {

constexpr std::uint64_t kLongestDays = 3650;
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

// Returns the claims without their dates.
Result<agent::PassClaims> claims_of(const api::CreatePassRequest& request) {
  if (request.lasts_s() == 0 || request.lasts_s() > kLongestDays * 86'400) {
    return wrong(fmt::format(
        "the lifetime of a pass must be at least one second and at most {} days", kLongestDays));
  }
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
      .tools = {request.tools().begin(), request.tools().end()}};
}

Result<std::string> create(const Subsystems& subsystems, const api::CreatePassRequest& request) {
  auto claims = claims_of(request);
  if (!claims) return std::unexpected(claims.error());
  const auto tenant = subsystems.tenants.find(claims->tenant);
  if (tenant == subsystems.tenants.end() || tenant->first != request.tenant()) {
    return fail(ErrorCode::kNotFound,
                fmt::format("there is no tenant {}; see 'sluice tenant list'", request.tenant()));
  }
  const std::string& key = tenant->second.token_key;
  if (key.empty()) {
    return wrong(fmt::format("tenant {} has no token-key in the configuration", tenant->first));
  }
  if (!claims->tools.empty() && claims->call.empty()) claims->call.emplace_back(config::kNoCall);
  claims->sealed = tenant->second.seal == Seal::kRequired;
  claims->issued_s = static_cast<std::uint32_t>(
      subsystems.registry.revocations.issue_time_s(claims->tenant, realtime_ns() / kNsPerSecond));
  claims->expires_s = static_cast<std::uint32_t>(
      std::min<std::uint64_t>(claims->issued_s + request.lasts_s(), UINT32_MAX));
  if (auto ok = agent::check_claims(*claims); !ok) return std::unexpected(ok.error());
  const std::string sample = claims->service + "/*";
  const auto voided = subsystems.registry.revocations.check({.tenant = claims->tenant,
                                                             .id = {},
                                                             .name = sample,
                                                             .pass = claims->id,
                                                             .issued_s = claims->issued_s});
  if (voided.record != nullptr) {
    return wrong(
        fmt::format("the revocation of {0} was made with a clock that was ahead, and would "
                    "invalidate this pass. Run `sluice revoke --undo --tenant {1} '{0}'`, revoke "
                    "it again, and then create the pass",
                    voided.record->first.what, claims->tenant));
  }
  const Admission& admission = subsystems.registry.directory.admission();
  if (auto ok = admission.check_name(claims->tenant, claims->service + "/INSTANCE"); !ok) {
    return wrong("no agent could register with this pass: " + ok.error().message());
  }
  if (const std::uint32_t most = tenant->second.agents; most != 0 && claims->instances > most) {
    if (request.instances() != 0) {
      return wrong(fmt::format("tenant {} may have only {} agents at a router (tenants[].agents)",
                               tenant->first, most));
    }
    claims->instances = most;
  }
  return agent::make_pass({reinterpret_cast<const std::uint8_t*>(key.data()), key.size()},
                          std::move(*claims));
}

}  // namespace
}  // namespace pass_calls

void list_passes(const CredentialTable& table, const api::ListPassesRequest& request,
                 api::ListPassesReply& reply) {
  constexpr std::uint32_t kMostListed = 1000;
  const std::uint64_t now_s = realtime_ns() / kNsPerSecond;
  const auto most =
      static_cast<int>(request.limit() == 0 ? kMostListed : std::min(request.limit(), kMostListed));
  for (const auto& [expires_s, number] : table.passes()) {
    if (request.ending() && expires_s > now_s + agent::kLongestPassWarningS) break;
    const Credential& pass = table.at(number);
    const bool is_ending = now_s >= agent::pass_warning_s(pass.issued_s, expires_s);
    if (request.tenant() != 0 && pass.tenant != request.tenant()) continue;
    if (request.ending() && !is_ending) continue;
    if (reply.passes_size() == most) return reply.set_more(true);
    api::PassInUse& row = *reply.add_passes();
    row.set_id(agent::pass_id_text(pass.pass_id));
    row.set_tenant(pass.tenant);
    row.set_service(std::string(pass.service));
    row.set_issued_s(pass.issued_s);
    row.set_expires_s(expires_s);
    row.set_key(agent::key_id_text(pass.key));
    row.set_agents(table.leases(number));
    row.set_ending(is_ending);
  }
}

grpc::Status PassesService::Create(grpc::ServerContext*, const api::CreatePassRequest* request,
                                   api::CreatePassReply* reply) {
  const auto text = control_.run([&] { return pass_calls::create(subsystems_, *request); });
  if (!text) return to_grpc(text.error());
  reply->set_pass(*text);
  if (const auto pass = agent::parse_pass(*text))
    reply->set_id(agent::pass_id_text(pass->claims.id));
  return grpc::Status::OK;
}

grpc::Status PassesService::List(grpc::ServerContext*, const api::ListPassesRequest* request,
                                 api::ListPassesReply* reply) {
  control_.run([&] { list_passes(subsystems_.registry.leases.credentials(), *request, *reply); });
  return grpc::Status::OK;
}

}  // namespace sluice::controlplane
