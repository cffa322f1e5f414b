// Client of the control plane's API on its Unix socket, with one call() for every request of the
// schema. Connects at the first call; error messages are written for users. One thread at a time.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "calls.pb.h"
#include "capability.pb.h"
#include "cluster.pb.h"
#include "configuration.pb.h"
#include "dead_letters.pb.h"
#include "jobs.pb.h"
#include "load_test.pb.h"
#include "passes.pb.h"
#include "revocations.pb.h"
#include "rules.pb.h"
#include "selectors.pb.h"
#include "sluice.pb.h"
#include "sluice/base/result.hpp"
#include "store.pb.h"

// X(service, method, request, reply)
#define SLUICE_API_CALLS(X)                                                               \
  X(Router, Status, StatusRequest, StatusReply)                                           \
  X(Router, Stats, StatsRequest, StatsReply)                                              \
  X(Router, ClearCounters, ClearCountersRequest, ClearCountersReply)                      \
  X(Router, Drops, DropsRequest, DropsReply)                                              \
  X(Router, ListTraces, ListTracesRequest, ListTracesReply)                               \
  X(Router, ShowConfig, ShowConfigRequest, ShowConfigReply)                               \
  X(Router, CheckConfig, CheckConfigRequest, CheckConfigReply)                            \
  X(Router, ReloadConfig, ReloadConfigRequest, ReloadConfigReply)                         \
  X(Agents, Add, AddAgentRequest, AddAgentReply)                                          \
  X(Agents, Delete, DeleteAgentRequest, DeleteAgentReply)                                 \
  X(Agents, Show, ShowAgentRequest, Agent)                                                \
  X(Agents, Resolve, ResolveRequest, ResolveReply)                                        \
  X(Agents, Token, TokenRequest, TokenReply)                                              \
  X(Forwarding, LookupRoute, LookupRouteRequest, LookupRouteReply)                        \
  X(Forwarding, CountRoutes, CountRoutesRequest, CountRoutesReply)                        \
  X(Forwarding, ListPorts, ListPortsRequest, ListPortsReply)                              \
  X(Forwarding, ListNeighbors, ListNeighborsRequest, ListNeighborsReply)                  \
  X(Forwarding, AddPeer, AddPeerRequest, AddPeerReply)                                    \
  X(Forwarding, DeletePeer, DeletePeerRequest, DeletePeerReply)                           \
  X(Forwarding, ListPeers, ListPeersRequest, ListPeersReply)                              \
  X(Forwarding, ListTenants, ListTenantsRequest, ListTenantsReply)                        \
  X(Forwarding, ListLimits, ListLimitsRequest, ListLimitsReply)                           \
  X(Cluster, ListNodes, ListNodesRequest, ListNodesReply)                                 \
  X(Cluster, ForceLeave, ForceLeaveRequest, ForceLeaveReply)                              \
  X(Cluster, Leave, LeaveRequest, LeaveReply)                                             \
  X(Cluster, ListKeys, ListKeysRequest, ListKeysReply)                                    \
  X(Cluster, StepKey, StepKeyRequest, StepKeyReply)                                       \
  X(Cluster, JoinToken, JoinTokenRequest, JoinTokenReply)                                 \
  X(Cluster, TryJoin, TryJoinRequest, TryJoinReply)                                       \
  X(Cluster, Check, CheckClusterRequest, CheckClusterReply)                               \
  X(Configuration, Commit, CommitConfigRequest, CommitConfigReply)                        \
  X(Configuration, RollBack, RollBackConfigRequest, CommitConfigReply)                    \
  X(Configuration, CheckKernel, CheckKernelRequest, CheckKernelReply)                     \
  X(Configuration, Confirm, ConfirmConfigRequest, ConfirmConfigReply)                     \
  X(Configuration, State, ConfigStateRequest, ConfigStateReply)                           \
  X(Configuration, History, ConfigHistoryRequest, ConfigHistoryReply)                     \
  X(Configuration, AddAgents, AddAgentsRequest, AddAgentsReply)                           \
  X(DeadLetters, Show, ShowDeadLetterRequest, ShowDeadLetterReply)                        \
  X(DeadLetters, Delete, DeleteDeadLettersRequest, DeleteDeadLettersReply)                \
  X(Store, Show, ShowStoreRequest, ShowStoreReply)                                        \
  X(Capabilities, Show, ShowCapabilityRequest, ShowCapabilityReply)                       \
  X(Capabilities, Explain, ExplainCapabilityRequest, ExplainCapabilityReply)              \
  X(Capabilities, Add, AddCapabilityRequest, AddCapabilityReply)                          \
  X(Capabilities, Delete, DeleteCapabilityRequest, DeleteCapabilityReply)                 \
  X(Capabilities, Drain, DrainAgentRequest, DrainAgentReply)                              \
  X(Calls, List, ListServicesRequest, ListServicesReply)                                  \
  X(Calls, Show, ShowServiceRequest, ShowServiceReply)                                    \
  X(Jobs, View, ViewJobsRequest, ViewJobsReply)                                           \
  X(Jobs, Storage, JobStorageRequest, JobStorageReply)                                    \
  X(Revocations, Revoke, RevokeRequest, RevokeReply)                                      \
  X(Passes, Retire, RetirePassRequest, RetirePassReply)                                   \
  X(Passes, Renew, RenewPassRequest, CreatePassReply)                                     \
  X(Passes, Create, CreatePassRequest, CreatePassReply)                                   \
  X(Passes, List, ListPassesRequest, ListPassesReply)                                     \
  X(Passes, IssueJobOperatorPass, IssueJobOperatorPassRequest, IssueJobOperatorPassReply) \
  X(LoadTest, Clean, CleanLoadTestRequest, CleanLoadTestReply)                            \
  X(Rules, List, ListRulesRequest, ListRulesReply)                                        \
  X(Selectors, Change, ChangeSelectorsRequest, ChangeSelectorsReply)
// The calls whose reply is a stream: X(service, method, request, reply)
#define SLUICE_API_STREAMS(X)                                              \
  X(Router, Trace, TraceRequest, TraceReply)                               \
  X(Agents, List, ListAgentsRequest, AgentPage)                            \
  X(Forwarding, ListAdjacencies, ListAdjacenciesRequest, AdjacencyPage)    \
  X(Capabilities, List, ListCapabilitiesRequest, CapabilityPage)           \
  X(Cluster, Events, ClusterEventsRequest, ClusterEvent)                   \
  X(Cluster, Evacuate, EvacuateRequest, EvacuateReply)                     \
  X(DeadLetters, List, ListDeadLettersRequest, ListDeadLettersReply)       \
  X(DeadLetters, Replay, ReplayDeadLettersRequest, ReplayDeadLettersReply) \
  X(Store, Verify, VerifyStoreRequest, VerifyStoreReply)                   \
  X(Store, Backup, BackupStoreRequest, BackupStoreReply)                   \
  X(Store, Compact, CompactStoreRequest, CompactStoreReply)                \
  X(Store, Migrate, MigrateStoreRequest, MigrateStoreReply)                \
  X(Store, Usage, StoreUsageRequest, StoreUsageReply)                      \
  X(Store, Export, ExportTenantRequest, ExportTenantReply)                 \
  X(Store, DeleteTenant, DeleteTenantRequest, DeleteTenantReply)           \
  X(Revocations, List, ListRevocationsRequest, RevocationPage)             \
  X(Selectors, List, ListSelectorsRequest, SelectorPage)                   \
  X(Selectors, Affected, AffectedRequest, AffectedPage)

namespace sluice::cli {

class Client {
 public:
  // `timeout` limits each whole call, streams included; set_timeout() changes that. The connection
  // must always be established within `timeout`.
  Client(std::string socket, std::chrono::nanoseconds timeout);
  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  const std::string& socket() const noexcept { return socket_; }
  void set_timeout(std::chrono::nanoseconds timeout) noexcept { timeout_ = timeout; }

#define SLUICE_X(service, method, request, reply) Result<api::reply> call(const api::request&);
  SLUICE_API_CALLS(SLUICE_X)
#undef SLUICE_X
// `each` is called for every reply until it returns false, which ends the call.
#define SLUICE_X(service, method, request, reply) \
  Status call(const api::request&, const std::function<bool(const api::reply&)>& each);
  SLUICE_API_STREAMS(SLUICE_X)
#undef SLUICE_X

  // Sends further calls to another socket.
  void use_socket(std::string socket);

 private:
  struct Stubs;

  Status connect();

  std::string socket_;
  std::chrono::nanoseconds connect_timeout_;
  std::chrono::nanoseconds timeout_;
  std::unique_ptr<Stubs> stubs_;
};

// Checks that a process listens on this unix socket; if not, the Error says what to do.
Status check_socket(const std::string& path);

}  // namespace sluice::cli
