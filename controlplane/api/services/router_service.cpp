#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <future>

#include "config/change/lost_agents.hpp"
#include "config/seal.hpp"
#include "controlplane/api/services/convert.hpp"
#include "controlplane/api/services/health_watch.hpp"
#include "controlplane/api/services/kernel_change.hpp"
#include "controlplane/api/services/services.hpp"
#include "controlplane/api/services/trace_hub.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/routing/host/host.hpp"
#include "controlplane/routing/link/link.hpp"
#include "controlplane/state/reload/unsealed_agents.hpp"
#include "sluice/base/names.hpp"
#include "sluice/route/capacity.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::uint32_t kMaxTraceSeconds = 3600;

sluice::Status check_dataplane(const Subsystems& subsystems) {
  if (subsystems.link.status() != nullptr) return {};
  return fail(ErrorCode::kUnavailable,
              "no dataplane has connected yet; check that sluice-dataplane is running",
              ErrorSource::kDataplane, true);
}

Result<std::vector<bool>> wanted_ports(const Subsystems& subsystems,
                                       const std::vector<std::string>& names) {
  std::vector<bool> wanted(port_count(subsystems));
  for (std::uint16_t port = 0; port < wanted.size(); ++port)
    wanted[port] = names.empty() && !subsystems.host.interface(port).empty();
  for (const auto& name : names) {
    const auto port = find_port(subsystems, name);
    if (!port) return std::unexpected(port.error());
    wanted[*port] = true;
  }
  return wanted;
}

// Converts a filter to an id. Empty text gives the nil id, which matches every id.
Result<Id> id_of_filter(const std::string& text) {
  if (text.empty()) return Id{};
  if (const auto id = parse_id(text)) return *id;
  if (auto ok = check_capability_name(text); !ok) return std::unexpected(ok.error());
  return id_of_name(text);
}

void fill_diagnostics(const std::vector<config::Diagnostic>& diagnostics,
                      google::protobuf::RepeatedPtrField<api::Diagnostic>& to) {
  for (const auto& diagnostic : diagnostics) {
    auto* out = to.Add();
    out->set_file(diagnostic.file);
    out->set_line(diagnostic.line);
    out->set_column(diagnostic.column);
    out->set_key(diagnostic.key);
    out->set_message(diagnostic.message);
    out->set_text(config::to_string(diagnostic));
  }
}

void warn_of_agents(const std::string& message,
                    google::protobuf::RepeatedPtrField<api::Diagnostic>& to) {
  auto* out = to.Add();
  out->set_key("agents");
  out->set_message(message);
  out->set_text(message);
}

void warn_of_lost_agents(const config::Config& in_effect, const config::Config& next,
                         google::protobuf::RepeatedPtrField<api::Diagnostic>& to) {
  const auto lost = config::lost_agents(config::agents_in(in_effect), config::agents_in(next));
  if (!lost.empty()) warn_of_agents("a reload would remove most agents: " + lost, to);
}

}  // namespace

grpc::Status RouterService::Status(grpc::ServerContext*, const api::StatusRequest*,
                                   api::StatusReply* reply) {
  subsystems_.health->fill(*reply);
  return grpc::Status::OK;
}

grpc::Status RouterService::Stats(grpc::ServerContext*, const api::StatsRequest* request,
                                  api::StatsReply* reply) {
  const auto done = control_.run([&]() -> sluice::Status {
    if (auto ok = check_dataplane(subsystems_); !ok) return ok;
    const auto wanted =
        wanted_ports(subsystems_, {request->ports().begin(), request->ports().end()});
    if (!wanted) return std::unexpected(wanted.error());
    fill_stats(subsystems_, *wanted, *reply);
    return {};
  });
  return done ? grpc::Status::OK : to_grpc(done.error());
}

grpc::Status RouterService::ClearCounters(grpc::ServerContext*, const api::ClearCountersRequest*,
                                          api::ClearCountersReply*) {
  const auto done = control_.run([&] { return subsystems_.link.clear_counters(); });
  return done ? grpc::Status::OK : to_grpc(done.error());
}

grpc::Status RouterService::Drops(grpc::ServerContext*, const api::DropsRequest* request,
                                  api::DropsReply* reply) {
  const auto done = control_.run([&]() -> sluice::Status {
    if (auto ok = check_dataplane(subsystems_); !ok) return ok;
    std::vector<std::string> names;
    if (!request->port().empty()) names.push_back(request->port());
    const auto wanted = wanted_ports(subsystems_, names);
    if (!wanted) return std::unexpected(wanted.error());
    fill_drops(subsystems_, *wanted, *reply);
    return {};
  });
  return done ? grpc::Status::OK : to_grpc(done.error());
}

grpc::Status RouterService::Trace(grpc::ServerContext* context, const api::TraceRequest* request,
                                  grpc::ServerWriter<api::TraceReply>* writer) {
  using std::chrono::milliseconds;
  const auto source = id_of_filter(request->source());
  if (!source) return to_grpc(source.error());
  const auto destination = id_of_filter(request->destination());
  if (!destination) return to_grpc(destination.error());
  if (request->has_sequence()) {
    return follow(*context, {*source, *destination, request->sequence()}, *writer);
  }
  if (request->count() == 0 || request->count() > kMaxTracedMessages) {
    return {grpc::StatusCode::INVALID_ARGUMENT, "count must be 1 to 10000"};
  }
  if (request->timeout_s() > kMaxTraceSeconds) {
    return {grpc::StatusCode::INVALID_ARGUMENT, "timeout must be 1 to 3600 seconds"};
  }
  std::vector<std::string> names;
  std::string router;
  const auto session = control_.run([&] {
    names = port_names(subsystems_);
    router = subsystems_.runtime.config().router.name;
    return subsystems_.traces.start(*source, *destination, request->count());
  });
  if (!session) return to_grpc(session.error());

  api::TraceReply reply;
  reply.mutable_started()->set_source(bytes_of(*source));
  reply.mutable_started()->set_destination(bytes_of(*destination));
  reply.mutable_started()->set_count(request->count());
  bool open = streams_.write(*context, *writer, reply);
  const auto seconds = request->timeout_s() == 0 ? 60 : request->timeout_s();
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(seconds);
  int turns_after_end = 0;
  while (open && !(*session)->finished() && !context->IsCancelled() && !stopping_.load() &&
         std::chrono::steady_clock::now() < deadline && turns_after_end < 3) {
    const auto record = (*session)->next(milliseconds(100));
    if (!record) {
      turns_after_end += (*session)->complete() ? 1 : 0;
      continue;
    }
    fill_trace(*record, names, *reply.mutable_message());
    reply.mutable_message()->set_router(router);
    control_.run([&] { name_rules(subsystems_.runtime.config(), *reply.mutable_message()); });
    open = streams_.write(*context, *writer, reply);
    reply.Clear();
  }
  control_.run([&] { subsystems_.traces.stop(*session); });
  if ((*session)->cut_short()) {
    return {grpc::StatusCode::UNAVAILABLE, "the dataplane disconnected during the trace"};
  }
  return grpc::Status::OK;
}

grpc::Status RouterService::trace_headers(grpc::ServerContext* context,
                                          const api::TraceRequest* request,
                                          grpc::ServerWriter<api::TraceReply>* writer) {
  const auto source = id_of_filter(request->source());
  if (!source) return to_grpc(source.error());
  return follow(*context, {*source, Id{}, request->sequence(), false}, *writer);
}

grpc::Status RouterService::ShowConfig(grpc::ServerContext*, const api::ShowConfigRequest* request,
                                       api::ShowConfigReply* reply) {
  // Copies the configuration on the control thread and renders the copy on this one, because
  // rendering a large configuration takes long.
  const auto config = control_.run([&] { return subsystems_.runtime.config(); });
  const auto added = added_by_command(control_, subsystems_);
  reply->set_text(request->json() ? config::show_json(config, added)
                                  : config::show_yaml(config, added));
  reply->set_file(subsystems_.runtime.config_file());
  return grpc::Status::OK;
}

grpc::Status RouterService::CheckConfig(grpc::ServerContext*,
                                        const api::CheckConfigRequest* request,
                                        api::CheckConfigReply* reply) {
  const std::string& file =
      request->file().empty() ? subsystems_.runtime.config_file() : request->file();
  const auto seal = request->seal().empty() ? Seal::kOff : config::parse_seal(request->seal());
  if (!seal) return {grpc::StatusCode::INVALID_ARGUMENT, "`seal` must be off, offered or required"};
  const auto checked = config::check_as_sealed(file, *seal);
  reply->set_seal(request->seal());
  reply->set_file(file);
  reply->set_ok(checked.ok());
  reply->set_more(checked.more);
  fill_diagnostics(checked.diagnostics, *reply->mutable_diagnostics());
  fill_diagnostics(checked.warnings, *reply->mutable_warnings());
  if (checked.ok() || *seal != Seal::kOff) {
    const auto notes = control_.run([&] {
      return unsealed_agents(subsystems_.registry, subsystems_.runtime.config(), checked.config,
                             *seal);
    });
    for (const std::string& note : notes)
      warn_of_agents(note, *reply->mutable_warnings());
  }
  if (checked.ok()) {
    const auto in_effect = control_.run([&] { return subsystems_.runtime.config(); });
    warn_of_lost_agents(in_effect, checked.config, *reply->mutable_warnings());
    fill_differences(config::diff(in_effect, checked.config), *reply->mutable_differences());
    reply->set_compared(true);
  }
  return grpc::Status::OK;
}

grpc::Status RouterService::ReloadConfig(grpc::ServerContext*, const api::ReloadConfigRequest*,
                                         api::ReloadConfigReply* reply) {
  // Reopens the log even if the configuration is then refused, because the caller may only want to
  // rotate the log.
  subsystems_.runtime.reopen_log();
  const auto before = kernel_.configured();
  std::promise<Result<std::vector<config::Difference>>> outcome;
  control_.run([&] {
    reply->set_agents_before(config::agents_in(subsystems_.runtime.config()));
    subsystems_.runtime.reload([&outcome](const auto& applied) { outcome.set_value(applied); });
  });
  const auto applied = outcome.get_future().get();
  if (!applied) return to_grpc(applied.error());
  const std::string failure = kernel_.wait(before, applies_nothing(*applied)).failure;
  wait_applied(control_, subsystems_);
  // The configuration is already in effect, so a failure to record the tenants is only reported.
  if (auto durable = wait_durable(control_, subsystems_); !durable) {
    reply->set_not_recorded(durable.error().message());
  }
  if (!failure.empty()) return {grpc::StatusCode::FAILED_PRECONDITION, failure};
  fill_differences(*applied, *reply->mutable_applied());
  reply->set_file(subsystems_.runtime.config_file());
  control_.run([&] { reply->set_agents(config::agents_in(subsystems_.runtime.config())); });
  return grpc::Status::OK;
}

}  // namespace sluice::controlplane
