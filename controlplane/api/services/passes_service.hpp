// The gRPC service that creates and renews passes, and lists those that are in use. Its methods
// run on gRPC threads.
#pragma once

#include "controlplane/api/services/control_thread.hpp"
#include "controlplane/api/services/subsystems.hpp"
#include "passes.grpc.pb.h"

namespace sluice::controlplane {

// Lists the passes that expire soon, those that matter most at the front. Control thread only.
void list_ending_passes(const Registry& registry, const Tenants& tenants, std::uint64_t now_s,
                        api::ListPassesReply& reply);

class PassesService final : public api::Passes::Service {
 public:
  PassesService(ControlThread& control, Subsystems subsystems)
      : control_(control), subsystems_(subsystems) {}

  grpc::Status Create(grpc::ServerContext*, const api::CreatePassRequest*,
                      api::CreatePassReply*) override;
  grpc::Status Renew(grpc::ServerContext*, const api::RenewPassRequest*,
                     api::CreatePassReply*) override;
  grpc::Status Retire(grpc::ServerContext*, const api::RetirePassRequest*,
                      api::RetirePassReply*) override;
  grpc::Status List(grpc::ServerContext*, const api::ListPassesRequest*,
                    api::ListPassesReply*) override;
  grpc::Status IssueJobOperatorPass(grpc::ServerContext*, const api::IssueJobOperatorPassRequest*,
                                    api::IssueJobOperatorPassReply*) override;

 private:
  ControlThread& control_;
  Subsystems subsystems_;
};

}  // namespace sluice::controlplane
