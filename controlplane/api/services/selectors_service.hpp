// The gRPC service of selectors. Its methods run on gRPC threads; they read texts from the store,
// and use the control thread in short pieces.
#pragma once

#include <string>
#include <vector>

#include "controlplane/api/services/control_thread.hpp"
#include "controlplane/api/services/stream_watch.hpp"
#include "controlplane/api/services/subsystems.hpp"
#include "controlplane/delivery/selectors/selectors.hpp"
#include "selectors.grpc.pb.h"

namespace sluice::controlplane {

class SelectorsService final : public api::Selectors::Service {
 public:
  SelectorsService(ControlThread& control, Subsystems subsystems, StreamWatch& streams)
      : control_(control), subsystems_(subsystems), streams_(streams) {}

  grpc::Status Change(grpc::ServerContext*, const api::ChangeSelectorsRequest*,
                      api::ChangeSelectorsReply*) override;
  grpc::Status List(grpc::ServerContext*, const api::ListSelectorsRequest*,
                    grpc::ServerWriter<api::SelectorPage>*) override;
  grpc::Status Affected(grpc::ServerContext*, const api::AffectedRequest*,
                        grpc::ServerWriter<api::AffectedPage>*) override;

 private:
  SelectorEdited edit(const SelectorEdit& edit);
  Result<std::vector<std::uint16_t>> reachable_tenants(const api::AffectedRequest& request);

  ControlThread& control_;
  Subsystems subsystems_;
  StreamWatch& streams_;
};

}  // namespace sluice::controlplane
