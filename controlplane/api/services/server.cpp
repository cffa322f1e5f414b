#include "controlplane/api/services/server.hpp"

#include <grpc/grpc.h>
#include <grpcpp/resource_quota.h>
#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>
#include <pwd.h>
#include <spdlog/spdlog.h>

#include <chrono>
#include <optional>
#include <vector>

#include "config/load/read_socket.hpp"
#include "config/process/log.hpp"
#include "controlplane/api/services/calls.hpp"
#include "controlplane/api/services/calls_service.hpp"
#include "controlplane/api/services/capability_service.hpp"
#include "controlplane/api/services/cluster_service.hpp"
#include "controlplane/api/services/configuration_service.hpp"
#include "controlplane/api/services/dead_letters_service.hpp"
#include "controlplane/api/services/jobs_service.hpp"
#include "controlplane/api/services/listener.hpp"
#include "controlplane/api/services/load_test_service.hpp"
#include "controlplane/api/services/passes_service.hpp"
#include "controlplane/api/services/revocations_service.hpp"
#include "controlplane/api/services/rules_service.hpp"
#include "controlplane/api/services/selectors_service.hpp"
#include "controlplane/api/services/services.hpp"
#include "controlplane/api/services/store_service.hpp"

namespace sluice::controlplane {

namespace {

constexpr int kMaxThreads = 32;
constexpr std::chrono::seconds kClientTakes{30};
constexpr int kMaxRequestBytes = 1 << 20;
constexpr const char* kConsoleUser = "sluice-console";  // of the unit with this name

std::optional<uid_t> find_user(const char* name) {
  std::vector<char> buffer(16384);
  passwd entry{};
  passwd* found = nullptr;
  ::getpwnam_r(name, &entry, buffer.data(), buffer.size(), &found);
  return found != nullptr ? std::optional(entry.pw_uid) : std::nullopt;
}

// One socket with its own server, so that callers of the other one cannot use up its threads.
class Entrance {
 public:
  Entrance(Gate::Socket kind, ControlThread& control, const Runtime& runtime)
      : gate_(kind, [&control, &runtime] {
          return control.run([&] { return runtime.config().api.secrets_need_root; });
        }) {}

  Status open(const Listener::Options& options, std::span<grpc::Service* const> services) {
    grpc::ServerBuilder builder;
    fronts_ = fronts_of(services, gate_);
    for (const auto& front : fronts_)
      builder.RegisterService(front.get());
    grpc::ResourceQuota quota("sluice-api");
    quota.SetMaxThreads(kMaxThreads);
    builder.SetResourceQuota(quota);
    builder.SetMaxReceiveMessageSize(kMaxRequestBytes);
    builder.SetSyncServerOption(grpc::ServerBuilder::NUM_CQS, 1);
    server_ = builder.BuildAndStart();
    if (server_ == nullptr) return fail(ErrorCode::kUnavailable, "cannot start the API server");
    auto listener = Listener::create(options, *server_);
    if (!listener) {
      close(std::chrono::system_clock::now());
      return std::unexpected(listener.error());
    }
    listener_ = std::move(*listener);
    return {};
  }

  void close(std::chrono::system_clock::time_point deadline) {
    if (server_ == nullptr) return;
    listener_.reset();
    server_->Shutdown(deadline);
    server_->Wait();
    server_.reset();
  }

 private:
  const Gate gate_;
  std::vector<std::unique_ptr<grpc::Service>> fronts_;
  std::unique_ptr<grpc::Server> server_;
  std::unique_ptr<Listener> listener_;
};

}  // namespace

struct ApiServer::Impl {
  Impl(asio::io_context& io, const Subsystems& subsystems)
      : control(io),
        kernel(control, subsystems.host),
        router(control, subsystems, streams, stopping, kernel),
        agents(control, subsystems, streams),
        forwarding(control, subsystems, streams),
        cluster(control, subsystems, streams, stopping),
        store(control, subsystems, streams, stopping),
        capabilities(control, subsystems, streams),
        calls(control, subsystems),
        jobs(control, subsystems),
        rules(control, subsystems),
        passes(control, subsystems),
        load_test(control, subsystems),
        configuration(control, subsystems, kernel),
        selectors(control, subsystems, streams),
        dead_letters(control, subsystems, streams, stopping),
        revocations(control, subsystems, streams, stopping),
        full(Gate::Socket::kFull, control, subsystems.runtime),
        read_only(Gate::Socket::kReadOnly, control, subsystems.runtime) {}

  std::atomic<bool> stopping{false};
  ControlThread control;
  StreamWatch streams{kClientTakes};
  KernelChanges kernel;
  RouterService router;
  AgentsService agents;
  ForwardingService forwarding;
  ClusterService cluster;
  StoreService store;
  CapabilityService capabilities;
  CallsService calls;
  JobsService jobs;
  RulesService rules;
  PassesService passes;
  LoadTestService load_test;
  ConfigurationService configuration;
  SelectorsService selectors;
  DeadLettersService dead_letters;
  RevocationsService revocations;
  Entrance full;
  Entrance read_only;
};

ApiServer::ApiServer(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
ApiServer::~ApiServer() {
  shutdown();
}

Result<std::unique_ptr<ApiServer>> ApiServer::create(const ApiOptions& options,
                                                     asio::io_context& control,
                                                     const Subsystems& subsystems) {
  // This reference is never given back. Otherwise the last server would shut gRPC down, which takes
  // up to 10 s after a reply has had to wait for its reader.
  ::grpc_init();
  auto impl = std::make_unique<Impl>(control, subsystems);
  const std::vector<grpc::Service*> services{
      &impl->router,    &impl->agents,        &impl->forwarding,   &impl->cluster,
      &impl->store,     &impl->capabilities,  &impl->rules,        &impl->passes,
      &impl->selectors, &impl->configuration, &impl->dead_letters, &impl->revocations,
      &impl->load_test, &impl->calls,         &impl->jobs};
  if (auto ok = impl->full.open({options.socket, options.group, std::nullopt}, services); !ok)
    return std::unexpected(ok.error());
  // The router works without this socket, so a failure is only logged.
  const auto reading = impl->read_only.open(
      {config::read_socket_of(options.socket), options.group, find_user(kConsoleUser)}, services);
  if (!reading) {
    spdlog::warn("event=read_socket_failed error={} effect=\"sluice console does not work\"",
                 quoted_value(reading.error().message()));
  }
  return std::unique_ptr<ApiServer>(new ApiServer(std::move(impl)));
}

void ApiServer::shutdown() {
  impl_->stopping.store(true);
  const auto deadline = std::chrono::system_clock::now() + std::chrono::seconds(1);
  impl_->full.close(deadline);
  impl_->read_only.close(deadline);
}

}  // namespace sluice::controlplane
