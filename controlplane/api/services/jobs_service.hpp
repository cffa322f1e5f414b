// The gRPC service that shows durable jobs. Its methods run on threads of gRPC, and wait for this
// router's sluice-jobs.
#pragma once

#include "controlplane/api/services/control_thread.hpp"
#include "controlplane/api/services/subsystems.hpp"
#include "jobs.grpc.pb.h"

namespace sluice::controlplane {

class JobsService final : public api::Jobs::Service {
 public:
  JobsService(ControlThread& control, Subsystems subsystems)
      : control_(control), subsystems_(subsystems) {}

  grpc::Status View(grpc::ServerContext*, const api::ViewJobsRequest*,
                    api::ViewJobsReply*) override;
  grpc::Status Storage(grpc::ServerContext*, const api::JobStorageRequest*,
                       api::JobStorageReply*) override;

 private:
  ControlThread& control_;
  Subsystems subsystems_;
};

}  // namespace sluice::controlplane
