#include "controlplane/api/jobs/job_link.hpp"

#include "config/os/device.hpp"
#include "config/policy_key.hpp"
#include "sluice/agent/job_protocol.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/expression.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::controlplane {

std::string local_port_socket(const config::Config& config) {
  for (const config::Port& port : config.ports) {
    if (config::is_local_device(port.device) && !port.gateway)
      return config.router.run_dir + "/local/" + port.name;
  }
  return {};
}

JobLink::JobLink(asio::io_context& io, Parts parts)
    : parts_(std::move(parts)),
      monitor_(parts_.calls),
      socket_(io, {.received = std::bind_front(&JobLink::receive, this),
                   .closed = std::bind_front(&JobLink::close, this)}) {}

void JobLink::receive(std::uint64_t connection, std::string_view packet) {
  jobs::link::FromDaemon message;
  if (!message.ParseFromArray(packet.data(), static_cast<int>(packet.size()))) return;
  jobs::link::ToDaemon reply;
  if (message.has_report()) {
    monitor_.take(connection, message.report(), monotonic_ns());
    if (const std::string& id = message.report().database_id(); !id.empty())
      databases_.record(parts_.config.router.state_dir, id, message.report().directory());
    write_settings(*reply.mutable_settings());
  } else if (message.has_pass()) {
    issue_pass(message.pass(), *reply.mutable_pass());
  } else {
    if (message.has_deleted()) finish_deletion(connection, message.deleted());
    if (message.has_view()) finish_view(message.view());
    return;
  }
  socket_.send(connection, reply.SerializeAsString());
}

void JobLink::close(std::uint64_t connection) {
  monitor_.disconnected(connection);
  for (auto& [key, promise] : deletions_) {
    if (key.first == connection)
      promise.set_value(fail(ErrorCode::kUnavailable, "sluice-jobs has stopped"));
  }
  std::erase_if(deletions_,
                [connection](const auto& one) { return one.first.first == connection; });
}

void JobLink::write_settings(jobs::link::Settings& to) const {
  const config::Config& config = parts_.config;
  to.set_router(calls::bytes_of(config::router_id(config)));
  to.set_port(local_port_socket(config));
  for (const config::Tenant& tenant : config.tenants)
    if (tenant.jobs) to.add_tenants(tenant.id);
  constexpr int kMaxPolicies = 5000;
  for (const config::Capability& capability : config.capabilities) {
    if (to.affinities_size() == kMaxPolicies) break;
    const auto address = Expression::parse(capability.address);
    if (!address || !capability.sets_policy) continue;
    const std::uint64_t key = config::policy_key(address->text(), capability.tenant.value_or(0));
    (*to.mutable_affinities())[key] = capability.policy == config::CapabilityPolicy::kHash ||
                                      capability.policy == config::CapabilityPolicy::kRange;
  }
  to.set_directory(config.jobs.directory);
  to.set_database_file(config.jobs.database_file);
  to.set_service_jobs(config.jobs.service_jobs);
  to.set_service_mb(config.jobs.service_mb);
  to.set_tenant_mb(config.jobs.tenant_mb);
  to.set_min_free_mb(config.jobs.min_free_mb);
  to.set_keep_done_s(config.jobs.keep_done_s);
  to.set_keep_failed_s(config.jobs.keep_failed_s);
}

void JobLink::issue_pass(const jobs::link::PassRequest& request, jobs::link::PassReply& to) const {
  *to.mutable_request() = request;
  if (!parts_.knows_revocations()) return;
  const std::uint64_t now_s = realtime_ns() / kNsPerSecond;
  const auto pass = request.claims().empty()
                        ? parts_.passes.for_daemon(request.tenant(), now_s)
                        : parts_.passes.for_job(request.tenant(), request.claims(), now_s);
  if (pass) {
    to.set_pass(*pass);
  } else if (pass.error().code() == ErrorCode::kPermissionDenied) {
    to.set_denial(pass.error().message());
    to.set_revoked(parts_.passes.is_revoked(request.claims()));
  }
}

std::future<Result<std::uint64_t>> JobLink::delete_tenant(std::uint16_t tenant) {
  std::promise<Result<std::uint64_t>> promise;
  auto future = promise.get_future();
  jobs::link::ToDaemon request;
  request.mutable_delete_tenant()->set_tenant(tenant);
  const auto connection = monitor_.connection();
  if (connection && socket_.send(*connection, request.SerializeAsString())) {
    deletions_.emplace(std::pair(*connection, tenant), std::move(promise));
  } else {
    promise.set_value(fail(ErrorCode::kUnavailable, "sluice-jobs is not running on this router"));
  }
  return future;
}

// One reply answers all requests for the tenant, because an earlier reply may have been dropped.
void JobLink::finish_deletion(std::uint64_t connection, const jobs::link::TenantDeletion& reply) {
  Result<std::uint64_t> outcome = reply.jobs();
  if (!reply.error().empty())
    outcome = fail(ErrorCode::kUnavailable, without_controls(reply.error()));
  while (auto waiting = deletions_.extract({connection, reply.tenant()}))
    waiting.mapped().set_value(outcome);
}

std::future<Result<std::string>> JobLink::view(std::uint32_t tenant, const std::string& request) {
  // The socket can drop a reply, so the oldest request makes room.
  constexpr std::size_t kMaxViews = 64;
  if (views_.size() == kMaxViews) {
    views_.begin()->second.set_value(fail(ErrorCode::kUnavailable, "sluice-jobs is overloaded"));
    views_.erase(views_.begin());
  }
  std::promise<Result<std::string>> promise;
  auto future = promise.get_future();
  if (const Status ok = send_view(tenant, request); !ok) {
    promise.set_value(std::unexpected(ok.error()));
  } else {
    views_.emplace(last_view_, std::move(promise));
  }
  return future;
}

Status JobLink::send_view(std::uint32_t tenant, const std::string& request) {
  if (const auto info = parts_.passes.enabled(tenant); !info) return std::unexpected(info.error());
  if (request.size() > jobs::kMaxLineBytes)
    return fail(ErrorCode::kInvalidArgument, "the request can have at most 4 KiB");
  const auto connection = monitor_.connection();
  if (!connection || monitor_.report().role() == jobs::link::Report::STANDBY) {
    return fail(ErrorCode::kUnavailable,
                "the active sluice-jobs is not on this router; use its router, or run `sluice job "
                "list --tenant " +
                    std::to_string(tenant) + '`');
  }
  jobs::link::ToDaemon message;
  jobs::link::ViewRequest& sent = *message.mutable_view();
  sent.set_number(++last_view_);
  sent.set_tenant(tenant);
  sent.set_request(request);
  sent.set_shows_keys(!parts_.config.api.secrets_need_root);
  sent.set_shows_errors(parts_.config.metrics.error_texts);
  if (socket_.send(*connection, message.SerializeAsString())) return {};
  return fail(ErrorCode::kUnavailable, "sluice-jobs is not responding");
}

void JobLink::finish_view(const jobs::link::ViewReply& reply) {
  auto waiting = views_.extract(reply.number());
  if (waiting.empty()) return;
  if (reply.code() == 0) return waiting.mapped().set_value(reply.text());
  ErrorCode code = ErrorCode::kUnavailable;
  if (reply.code() == std::to_underlying(jobs::Code::kNotFound)) code = ErrorCode::kNotFound;
  if (reply.code() == std::to_underlying(jobs::Code::kInvalid)) code = ErrorCode::kInvalidArgument;
  waiting.mapped().set_value(fail(code, without_controls(reply.text())));
}

}  // namespace sluice::controlplane
