// The gRPC service for calls by service. Its methods run on threads of gRPC, and wait for the
// other routers.
#pragma once

#include "calls.grpc.pb.h"
#include "controlplane/api/calls/call_survey.hpp"
#include "controlplane/api/services/control_thread.hpp"
#include "controlplane/api/services/subsystems.hpp"

namespace sluice::controlplane {

// The result refers to both arguments. Call it on any thread but the control thread.
calls::AskRouters all_routers(ControlThread& control, const Subsystems& subsystems);

class CallsService final : public api::Calls::Service {
 public:
  CallsService(ControlThread& control, Subsystems subsystems)
      : control_(control), subsystems_(subsystems) {}

  grpc::Status List(grpc::ServerContext*, const api::ListServicesRequest*,
                    api::ListServicesReply*) override;
  grpc::Status Show(grpc::ServerContext*, const api::ShowServiceRequest*,
                    api::ShowServiceReply*) override;

 private:
  template <class Request>
  grpc::Status check_tenant(const Request& request);

  ControlThread& control_;
  Subsystems subsystems_;
};

}  // namespace sluice::controlplane
