// The gRPC service of the cluster. Its methods run on gRPC threads and query the membership
// protocol, which has its own thread. They use the control thread only to read the configuration.
#pragma once

#include <atomic>

#include "cluster.grpc.pb.h"
#include "controlplane/api/services/control_thread.hpp"
#include "controlplane/api/services/stream_watch.hpp"
#include "controlplane/api/services/subsystems.hpp"
#include "controlplane/cluster/membership/membership.hpp"

namespace sluice::controlplane {

// The error for a request that needs a cluster, if this router is not in one.
grpc::Status no_cluster();

class ClusterService final : public api::Cluster::Service {
 public:
  ClusterService(ControlThread& control, Subsystems subsystems, StreamWatch& streams,
                 const std::atomic<bool>& stopping)
      : control_(control), subsystems_(subsystems), streams_(streams), stopping_(stopping) {}

  grpc::Status ListNodes(grpc::ServerContext*, const api::ListNodesRequest*,
                         api::ListNodesReply*) override;
  grpc::Status ForceLeave(grpc::ServerContext*, const api::ForceLeaveRequest*,
                          api::ForceLeaveReply*) override;
  grpc::Status Evacuate(grpc::ServerContext*, const api::EvacuateRequest*,
                        grpc::ServerWriter<api::EvacuateReply>*) override;
  grpc::Status Leave(grpc::ServerContext*, const api::LeaveRequest*, api::LeaveReply*) override;
  grpc::Status ListKeys(grpc::ServerContext*, const api::ListKeysRequest*,
                        api::ListKeysReply*) override;
  grpc::Status StepKey(grpc::ServerContext*, const api::StepKeyRequest*,
                       api::StepKeyReply*) override;
  grpc::Status JoinToken(grpc::ServerContext*, const api::JoinTokenRequest*,
                         api::JoinTokenReply*) override;
  grpc::Status TryJoin(grpc::ServerContext*, const api::TryJoinRequest*,
                       api::TryJoinReply*) override;
  grpc::Status Check(grpc::ServerContext*, const api::CheckClusterRequest*,
                     api::CheckClusterReply*) override;
  grpc::Status Events(grpc::ServerContext*, const api::ClusterEventsRequest*,
                      grpc::ServerWriter<api::ClusterEvent>*) override;

 private:
  static Result<membership::Key> key_of(membership::Membership& cluster,
                                        const api::StepKeyRequest& request);

  ControlThread& control_;
  Subsystems subsystems_;
  StreamWatch& streams_;
  const std::atomic<bool>& stopping_;
};

}  // namespace sluice::controlplane
