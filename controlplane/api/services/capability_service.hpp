// The gRPC service for capabilities that are used as message addresses. It checks a request, runs
// it on the control thread and converts the answer. Its methods run on threads of gRPC.
#pragma once

#include <span>

#include "capability.grpc.pb.h"
#include "controlplane/api/services/control_thread.hpp"
#include "controlplane/api/services/stream_watch.hpp"
#include "controlplane/api/services/subsystems.hpp"
#include "controlplane/delivery/capabilities/capability.hpp"

namespace sluice::controlplane {

class CapabilityService final : public api::Capabilities::Service {
 public:
  CapabilityService(ControlThread& control, Subsystems subsystems, StreamWatch& streams)
      : control_(control), subsystems_(subsystems), streams_(streams) {}

  grpc::Status List(grpc::ServerContext*, const api::ListCapabilitiesRequest*,
                    grpc::ServerWriter<api::CapabilityPage>*) override;
  grpc::Status Show(grpc::ServerContext*, const api::ShowCapabilityRequest*,
                    api::ShowCapabilityReply*) override;
  grpc::Status Explain(grpc::ServerContext*, const api::ExplainCapabilityRequest*,
                       api::ExplainCapabilityReply*) override;
  grpc::Status Add(grpc::ServerContext*, const api::AddCapabilityRequest*,
                   api::AddCapabilityReply*) override;
  grpc::Status Delete(grpc::ServerContext*, const api::DeleteCapabilityRequest*,
                      api::DeleteCapabilityReply*) override;
  grpc::Status Drain(grpc::ServerContext*, const api::DrainAgentRequest*,
                     api::DrainAgentReply*) override;

 private:
  void fill(const Id& id, api::CapabilityAddress& to) const;  // control thread
  Result<std::uint16_t> sender_tenant(const api::ExplainCapabilityRequest& request) const;
  void fill_member(const GroupMember& member, const Id& id, api::CapabilityMember& to) const;
  void add_loads(std::span<const std::uint32_t> handles, api::ExplainCapabilityReply& reply);
  void ask_dataplane(const api::ExplainCapabilityRequest& request, const Expression& expression,
                     const Id& source, api::ExplainCapabilityReply& reply);

  ControlThread& control_;
  Subsystems subsystems_;
  StreamWatch& streams_;
};

}  // namespace sluice::controlplane
