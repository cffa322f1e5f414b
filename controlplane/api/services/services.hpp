// The gRPC services for the router, its agents and its forwarding. They check a request, run it on
// the control thread and convert the answer. Their methods run on threads of gRPC.
#pragma once

#include <atomic>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "config/change/added.hpp"
#include "controlplane/api/services/control_thread.hpp"
#include "controlplane/api/services/kernel_change.hpp"
#include "controlplane/api/services/stream_watch.hpp"
#include "controlplane/api/services/subsystems.hpp"
#include "controlplane/registry/selector_finder.hpp"
#include "sluice.grpc.pb.h"
#include "sluice/link/gauge_messages.hpp"

namespace sluice::replication {
struct FoundCalls;
struct FoundFindings;
struct FoundTraces;
struct SoughtCalls;
struct SoughtTraces;
}  // namespace sluice::replication

namespace sluice::controlplane {

class TraceLog;

class RouterService final : public api::Router::Service {
 public:
  RouterService(ControlThread& control, Subsystems subsystems, StreamWatch& streams,
                const std::atomic<bool>& stopping, KernelChanges& kernel)
      : control_(control),
        subsystems_(subsystems),
        streams_(streams),
        stopping_(stopping),
        kernel_(kernel) {}

  grpc::Status Status(grpc::ServerContext*, const api::StatusRequest*, api::StatusReply*) override;
  grpc::Status Stats(grpc::ServerContext*, const api::StatsRequest*, api::StatsReply*) override;
  grpc::Status ClearCounters(grpc::ServerContext*, const api::ClearCountersRequest*,
                             api::ClearCountersReply*) override;
  grpc::Status Drops(grpc::ServerContext*, const api::DropsRequest*, api::DropsReply*) override;
  grpc::Status Trace(grpc::ServerContext*, const api::TraceRequest*,
                     grpc::ServerWriter<api::TraceReply>*) override;
  // Like Trace() with a sequence number, but the recorded frames end before their payloads.
  grpc::Status trace_headers(grpc::ServerContext*, const api::TraceRequest*,
                             grpc::ServerWriter<api::TraceReply>*);
  grpc::Status ListTraces(grpc::ServerContext*, const api::ListTracesRequest*,
                          api::ListTracesReply*) override;
  grpc::Status ShowConfig(grpc::ServerContext*, const api::ShowConfigRequest*,
                          api::ShowConfigReply*) override;
  grpc::Status CheckConfig(grpc::ServerContext*, const api::CheckConfigRequest*,
                           api::CheckConfigReply*) override;
  grpc::Status ReloadConfig(grpc::ServerContext*, const api::ReloadConfigRequest*,
                            api::ReloadConfigReply*) override;

 private:
  struct Message {
    Id source;
    Id destination;  // nil: not given
    std::uint32_t sequence = 0;
    bool with_payload = true;
  };
  grpc::Status follow(grpc::ServerContext& context, const Message& message,
                      grpc::ServerWriter<api::TraceReply>& writer);

  ControlThread& control_;
  Subsystems subsystems_;
  StreamWatch& streams_;
  const std::atomic<bool>& stopping_;
  KernelChanges& kernel_;
};

class AgentsService final : public api::Agents::Service {
 public:
  AgentsService(ControlThread& control, Subsystems subsystems, StreamWatch& streams)
      : control_(control), subsystems_(subsystems), streams_(streams) {}

  grpc::Status Add(grpc::ServerContext*, const api::AddAgentRequest*, api::AddAgentReply*) override;
  grpc::Status Delete(grpc::ServerContext*, const api::DeleteAgentRequest*,
                      api::DeleteAgentReply*) override;
  grpc::Status List(grpc::ServerContext*, const api::ListAgentsRequest*,
                    grpc::ServerWriter<api::AgentPage>*) override;
  grpc::Status Show(grpc::ServerContext*, const api::ShowAgentRequest*, api::Agent*) override;
  grpc::Status Resolve(grpc::ServerContext*, const api::ResolveRequest*,
                       api::ResolveReply*) override;
  grpc::Status Token(grpc::ServerContext*, const api::TokenRequest*, api::TokenReply*) override;

 private:
  Result<std::vector<Id>> collect(const grpc::ServerContext& context,
                                  const api::ListAgentsRequest& request);
  bool resolve_here(const Id& id, api::ResolveReply& reply);  // control thread

  ControlThread& control_;
  Subsystems subsystems_;
  StreamWatch& streams_;
};

class ForwardingService final : public api::Forwarding::Service {
 public:
  ForwardingService(ControlThread& control, Subsystems subsystems, StreamWatch& streams)
      : control_(control), subsystems_(subsystems), streams_(streams) {}

  grpc::Status LookupRoute(grpc::ServerContext*, const api::LookupRouteRequest*,
                           api::LookupRouteReply*) override;
  grpc::Status CountRoutes(grpc::ServerContext*, const api::CountRoutesRequest*,
                           api::CountRoutesReply*) override;
  grpc::Status ListAdjacencies(grpc::ServerContext*, const api::ListAdjacenciesRequest*,
                               grpc::ServerWriter<api::AdjacencyPage>*) override;
  grpc::Status ListPorts(grpc::ServerContext*, const api::ListPortsRequest*,
                         api::ListPortsReply*) override;
  grpc::Status ListNeighbors(grpc::ServerContext*, const api::ListNeighborsRequest*,
                             api::ListNeighborsReply*) override;
  grpc::Status AddPeer(grpc::ServerContext*, const api::AddPeerRequest*,
                       api::AddPeerReply*) override;
  grpc::Status DeletePeer(grpc::ServerContext*, const api::DeletePeerRequest*,
                          api::DeletePeerReply*) override;
  grpc::Status ListPeers(grpc::ServerContext*, const api::ListPeersRequest*,
                         api::ListPeersReply*) override;
  grpc::Status ListTenants(grpc::ServerContext*, const api::ListTenantsRequest*,
                           api::ListTenantsReply*) override;
  grpc::Status ListLimits(grpc::ServerContext*, const api::ListLimitsRequest*,
                          api::ListLimitsReply*) override;

 private:
  ControlThread& control_;
  Subsystems subsystems_;
  StreamWatch& streams_;
};

// Adds one agent at an operator's request; returns its slot. Control thread.
Result<std::uint32_t> add_agent(const Subsystems& subsystems, const api::AddAgentRequest& request);
// Returns the agents and peers that were added with a command. Any thread but the control thread.
config::AddedByCommand added_by_command(ControlThread& control, const Subsystems& subsystems);

// Returns "; did you mean 'a'?" for an unknown name of an agent or capability, or nothing. Searches
// in pieces, so that it never blocks the control thread for long. Any thread but the control
// thread.
std::string suggest_agents(ControlThread& control, const Subsystems& subsystems,
                           const std::string& wanted);
std::string suggest_capabilities(ControlThread& control, const Subsystems& subsystems,
                                 const std::string& wanted);
// Returns an error text such as "no tenant 9; there are 1 (one), 2 (two)"; if there are many
// tenants, the text names the command that lists them. Any thread.
std::string no_tenant(const Tenants& tenants, std::uint32_t wanted);
std::string no_peer(const Peers& peers, const std::string& wanted);

// Asks the other routers of the cluster for agents, and waits for the answers. Finds nothing if
// this router does not exchange agents. Any thread but the control thread.
FoundAgents find_elsewhere(ControlThread& control, const Subsystems& subsystems,
                           const Sought& sought);
// Asks the other routers for agents with certain selectors.
FoundSelectors find_selectors_elsewhere(ControlThread& control, const Subsystems& subsystems,
                                        const SoughtSelectors& sought);
// Asks the other routers for the records of a message.
replication::FoundTraces find_traces_elsewhere(ControlThread& control, const Subsystems& subsystems,
                                               const replication::SoughtTraces& sought);
// Asks the other routers about the calls of their agents.
replication::FoundCalls find_calls_elsewhere(ControlThread& control, const Subsystems& subsystems,
                                             const replication::SoughtCalls& sought);
replication::FoundFindings find_findings_elsewhere(ControlThread& control,
                                                   const Subsystems& subsystems);
// Returns this router's records of the messages from `source` with this sequence number. Control
// thread.
std::vector<api::TraceMessage> kept_traces(const TraceLog& log, const config::Config& config,
                                           const std::vector<std::string>& ports, const Id& source,
                                           std::uint32_t sequence);

// Asks the dataplane for a value of each member or tenant. nullopt: there is no such value, or the
// dataplane is away or too old. Any thread but the control thread.
std::vector<std::optional<std::uint64_t>> read_gauges(ControlThread& control,
                                                      const Subsystems& subsystems,
                                                      link::Gauge gauge,
                                                      std::span<const std::uint32_t> of);

// Waits until earlier changes have taken effect in the dataplane, so that a script can send
// messages right after the command. Returns after a limited time even when there is no dataplane,
// when it is slow, or when the kernel does not answer. Any thread but the control thread.
void wait_applied(ControlThread& control, const Subsystems& subsystems);
// Waits until earlier changes are durable, so that they survive a restart. On an error the caller
// undoes its change. Any thread but the control thread.
Status wait_durable(ControlThread& control, const Subsystems& subsystems);

}  // namespace sluice::controlplane
