#include "controlplane/api/services/calls_service.hpp"

#include <string>
#include <utility>

#include "controlplane/api/services/convert.hpp"
#include "controlplane/api/services/services.hpp"
#include "controlplane/delivery/calls/call_stats.hpp"
#include "controlplane/registry/tenants.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

calls::AskRouters all_routers(ControlThread& control, const Subsystems& subsystems) {
  return [&control, &subsystems](const replication::SoughtCalls& sought) {
    replication::FoundCalls found = find_calls_elsewhere(control, subsystems, sought);
    if (subsystems.calls == nullptr) return found;
    control.run([&] {
      found.answers.emplace(found.answers.begin(), subsystems.runtime.config().router.name,
                            subsystems.calls->answer(sought.question, monotonic_ns()));
    });
    return found;
  };
}

template <class Request>
grpc::Status CallsService::check_tenant(const Request& request) {
  if (!request.filter_tenant()) return grpc::Status::OK;
  return control_.run([&]() -> grpc::Status {
    const std::uint32_t tenant = request.tenant();
    if (tenant <= UINT16_MAX && subsystems_.tenants.contains(static_cast<std::uint16_t>(tenant)))
      return grpc::Status::OK;
    return {grpc::StatusCode::INVALID_ARGUMENT, no_tenant(subsystems_.tenants, tenant)};
  });
}

grpc::Status CallsService::List(grpc::ServerContext*, const api::ListServicesRequest* request,
                                api::ListServicesReply* reply) {
  if (auto known = check_tenant(*request); !known.ok()) return known;
  *reply = calls::list_services(all_routers(control_, subsystems_), *request);
  return grpc::Status::OK;
}

grpc::Status CallsService::Show(grpc::ServerContext*, const api::ShowServiceRequest* request,
                                api::ShowServiceReply* reply) {
  if (auto known = check_tenant(*request); !known.ok()) return known;
  auto shown = calls::show_service(all_routers(control_, subsystems_), *request, realtime_ns());
  if (!shown) return to_grpc(shown.error());
  *reply = std::move(*shown);
  return grpc::Status::OK;
}

}  // namespace sluice::controlplane
