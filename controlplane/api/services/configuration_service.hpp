// The gRPC service for configuration revisions and for adding agents in bulk. Its methods run on
// gRPC threads.
#pragma once

#include "configuration.grpc.pb.h"
#include "controlplane/api/services/control_thread.hpp"
#include "controlplane/api/services/kernel_change.hpp"
#include "controlplane/api/services/subsystems.hpp"
#include "controlplane/state/reload/committer.hpp"

namespace sluice::controlplane {

class ConfigurationService final : public api::Configuration::Service {
 public:
  ConfigurationService(ControlThread& control, Subsystems subsystems, KernelChanges& kernel)
      : control_(control), subsystems_(subsystems), kernel_(kernel) {}

  grpc::Status Commit(grpc::ServerContext*, const api::CommitConfigRequest*,
                      api::CommitConfigReply*) override;
  grpc::Status RollBack(grpc::ServerContext*, const api::RollBackConfigRequest*,
                        api::CommitConfigReply*) override;
  grpc::Status Confirm(grpc::ServerContext*, const api::ConfirmConfigRequest*,
                       api::ConfirmConfigReply*) override;
  grpc::Status CheckKernel(grpc::ServerContext*, const api::CheckKernelRequest*,
                           api::CheckKernelReply*) override;
  grpc::Status State(grpc::ServerContext*, const api::ConfigStateRequest*,
                     api::ConfigStateReply*) override;
  grpc::Status History(grpc::ServerContext*, const api::ConfigHistoryRequest*,
                       api::ConfigHistoryReply*) override;
  grpc::Status AddAgents(grpc::ServerContext*, const api::AddAgentsRequest*,
                         api::AddAgentsReply*) override;

 private:
  grpc::Status answer(const Result<Committer::Done>& done, const KernelChanges::Names& before,
                      api::CommitConfigReply& reply);

  ControlThread& control_;
  Subsystems subsystems_;
  KernelChanges& kernel_;
};

}  // namespace sluice::controlplane
