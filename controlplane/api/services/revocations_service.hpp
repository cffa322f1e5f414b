// The gRPC service that revokes passes and tokens, and lists what is revoked. Its methods run on
// gRPC threads and do their work on the control thread, in short steps.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "controlplane/api/services/control_thread.hpp"
#include "controlplane/api/services/stream_watch.hpp"
#include "controlplane/api/services/subsystems.hpp"
#include "controlplane/cluster/replication/protocol/fleet_status.hpp"
#include "controlplane/registry/revocations.hpp"
#include "revocations.grpc.pb.h"

namespace sluice::controlplane {

class RevocationsService final : public api::Revocations::Service {
 public:
  RevocationsService(ControlThread& control, Subsystems subsystems, StreamWatch& streams,
                     const std::atomic<bool>& stopping)
      : control_(control), subsystems_(subsystems), streams_(streams), stopping_(stopping) {}

  grpc::Status Revoke(grpc::ServerContext* context, const api::RevokeRequest* request,
                      api::RevokeReply* reply) override;
  grpc::Status List(grpc::ServerContext* context, const api::ListRevocationsRequest* request,
                    grpc::ServerWriter<api::RevocationPage>* writer) override;

 private:
  // Control thread.
  sluice::Status change(const api::RevokeRequest& request, const std::vector<Revoked>& all,
                        const std::string& user, api::RevokeReply& reply);
  sluice::Status wait_in_effect();
  std::vector<replication::Confirmation> confirmations(std::uint64_t version);

  ControlThread& control_;
  Subsystems subsystems_;
  StreamWatch& streams_;
  const std::atomic<bool>& stopping_;
};

}  // namespace sluice::controlplane
