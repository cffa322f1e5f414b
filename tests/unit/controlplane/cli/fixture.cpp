#include "fixture.hpp"

#include <stdlib.h>

#include <fstream>

namespace sluice::cli {
namespace {

std::string described(std::string_view call, const google::protobuf::Message& request) {
  std::string text = request.ShortDebugString();
  return text.empty() ? std::string(call) : std::string(call).append(" ").append(text);
}

}  // namespace

struct FakeControlPlane::Services {
  explicit Services(FakeState& state)
      : router(state),
        agents(state),
        forwarding(state),
        cluster(state),
        store(state),
        capabilities(state),
        calls(state),
        rules(state),
        selectors(state),
        revocations(state),
        configuration(state),
        dead(state) {}

// Unary calls: note the request, give the answer.
#define FAKE(method, request, reply, ...)                                                  \
  grpc::Status method(grpc::ServerContext*, const api::request* asked, api::reply* answer) \
      override {                                                                           \
    s.requests.push_back(described(#method, *asked));                                      \
    if (s.error.ok()) {                                                                    \
      __VA_ARGS__;                                                                         \
    }                                                                                      \
    return s.error;                                                                        \
  }
#define FAKE_STREAM(method, request, reply, list)                        \
  grpc::Status method(grpc::ServerContext*, const api::request* asked,   \
                      grpc::ServerWriter<api::reply>* writer) override { \
    s.requests.push_back(described(#method, *asked));                    \
    for (const auto& item : list)                                        \
      if (s.error.ok()) writer->Write(item);                             \
    return s.error;                                                      \
  }

  struct Router : api::Router::Service {
    explicit Router(FakeState& state) : s(state) {}
    FAKE(Status, StatusRequest, StatusReply, *answer = s.status)
    FAKE(Stats, StatsRequest, StatsReply, *answer = s.stats.at(std::min(at++, s.stats.size() - 1)))
    FAKE(ClearCounters, ClearCountersRequest, ClearCountersReply, answer->Clear())
    FAKE(Drops, DropsRequest, DropsReply, *answer = s.drops)
    FAKE(ShowConfig, ShowConfigRequest, ShowConfigReply, *answer = s.config)
    FAKE(CheckConfig, CheckConfigRequest, CheckConfigReply, *answer = s.check)
    FAKE(ReloadConfig, ReloadConfigRequest, ReloadConfigReply, *answer = s.reload;
         return s.reload_error)
    FAKE(ListTraces, ListTracesRequest, ListTracesReply, *answer = s.traced)
    FAKE_STREAM(Trace, TraceRequest, TraceReply, s.trace)
    FakeState& s;
    std::size_t at = 0;
  };
  struct Agents : api::Agents::Service {
    explicit Agents(FakeState& state) : s(state) {}
    FAKE(Add, AddAgentRequest, AddAgentReply, *answer->mutable_agent() = s.agent)
    FAKE(Delete, DeleteAgentRequest, DeleteAgentReply, *answer->mutable_agent() = s.agent)
    grpc::Status Show(grpc::ServerContext*, const api::ShowAgentRequest* asked,
                      api::Agent* answer) override {
      s.requests.push_back(described("Show", *asked));
      if (asked->agent() != s.agent.name()) {
        return {grpc::NOT_FOUND, "no agent '" + asked->agent() + "'"};
      }
      *answer = s.agent;
      return s.error;
    }
    FAKE(Resolve, ResolveRequest, ResolveReply, *answer = s.resolved)
    FAKE(Token, TokenRequest, TokenReply, *answer = s.token)
    FAKE_STREAM(List, ListAgentsRequest, AgentPage, s.pages)
    FakeState& s;
  };
  struct Forwarding : api::Forwarding::Service {
    explicit Forwarding(FakeState& state) : s(state) {}
    FAKE(LookupRoute, LookupRouteRequest, LookupRouteReply, *answer = s.route)
    FAKE(CountRoutes, CountRoutesRequest, CountRoutesReply, *answer = s.routes)
    FAKE(ListPorts, ListPortsRequest, ListPortsReply, *answer = s.ports)
    FAKE(ListNeighbors, ListNeighborsRequest, ListNeighborsReply, *answer = s.neighbors)
    FAKE(AddPeer, AddPeerRequest, AddPeerReply, *answer->mutable_peer() = s.peer)
    FAKE(DeletePeer, DeletePeerRequest, DeletePeerReply, *answer->mutable_peer() = s.peer)
    FAKE(ListPeers, ListPeersRequest, ListPeersReply, *answer = s.peers)
    FAKE(ListTenants, ListTenantsRequest, ListTenantsReply, *answer = s.tenants)
    FAKE_STREAM(ListAdjacencies, ListAdjacenciesRequest, AdjacencyPage, s.adjacencies)
    FAKE(ListLimits, ListLimitsRequest, ListLimitsReply,
         *answer = s.limits.at(at++ % s.limits.size()))
    FakeState& s;
    std::size_t at = 0;
  };
  struct Cluster : api::Cluster::Service {
    explicit Cluster(FakeState& state) : s(state) {}
    FAKE(ListNodes, ListNodesRequest, ListNodesReply, *answer = s.nodes)
    FAKE(ForceLeave, ForceLeaveRequest, ForceLeaveReply, answer->Clear())
    FAKE(Leave, LeaveRequest, LeaveReply, answer->Clear())
    FAKE(ListKeys, ListKeysRequest, ListKeysReply, *answer = s.keys)
    FAKE(StepKey, StepKeyRequest, StepKeyReply, *answer = s.key_step)
    FAKE(JoinToken, JoinTokenRequest, JoinTokenReply, *answer = s.join_token)
    FAKE(TryJoin, TryJoinRequest, TryJoinReply, *answer = s.try_join)
    FAKE(Check, CheckClusterRequest, CheckClusterReply, *answer = s.cluster_check)
    FAKE_STREAM(Events, ClusterEventsRequest, ClusterEvent, s.cluster_events)
    FAKE_STREAM(Evacuate, EvacuateRequest, EvacuateReply, s.evacuated)
    FakeState& s;
  };
  struct Store : api::Store::Service {
    explicit Store(FakeState& state) : s(state) {}
    grpc::Status Show(grpc::ServerContext*, const api::ShowStoreRequest* asked,
                      api::ShowStoreReply* answer) override {
      s.requests.push_back(described("ShowStore", *asked));
      *answer = s.store;
      return s.error;
    }
    FAKE_STREAM(Verify, VerifyStoreRequest, VerifyStoreReply, s.verified)
    FAKE_STREAM(Backup, BackupStoreRequest, BackupStoreReply, s.backup)
    FAKE_STREAM(Compact, CompactStoreRequest, CompactStoreReply, s.compacted)
    FAKE_STREAM(Migrate, MigrateStoreRequest, MigrateStoreReply, s.migrated)
    FAKE_STREAM(Usage, StoreUsageRequest, StoreUsageReply, s.usage)
    FAKE_STREAM(Export, ExportTenantRequest, ExportTenantReply, s.exported)
    FAKE_STREAM(DeleteTenant, DeleteTenantRequest, DeleteTenantReply, s.deleted)
    FakeState& s;
  };
  struct Capabilities : api::Capabilities::Service {
    explicit Capabilities(FakeState& state) : s(state) {}
    FAKE_STREAM(List, ListCapabilitiesRequest, CapabilityPage, s.capabilities)
    FAKE(Show, ShowCapabilityRequest, ShowCapabilityReply, *answer = s.capability)
    FAKE(Explain, ExplainCapabilityRequest, ExplainCapabilityReply, *answer = s.explained)
    FAKE(Add, AddCapabilityRequest, AddCapabilityReply,
         *answer->mutable_address() = s.capability.address())
    FAKE(Delete, DeleteCapabilityRequest, DeleteCapabilityReply,
         *answer->mutable_address() = s.capability.address())
    FAKE(Drain, DrainAgentRequest, DrainAgentReply, *answer = s.drained)
    FakeState& s;
  };
  struct Calls : api::Calls::Service {
    explicit Calls(FakeState& state) : s(state) {}
    FAKE(List, ListServicesRequest, ListServicesReply, *answer = s.services)
    FAKE(Show, ShowServiceRequest, ShowServiceReply, *answer = s.service)
    FakeState& s;
  };
  struct Rules : api::Rules::Service {
    explicit Rules(FakeState& state) : s(state) {}
    FAKE(List, ListRulesRequest, ListRulesReply, *answer = s.rules)
    FakeState& s;
  };
  struct Selectors : api::Selectors::Service {
    explicit Selectors(FakeState& state) : s(state) {}
    FAKE(Change, ChangeSelectorsRequest, ChangeSelectorsReply, *answer = s.selectors_changed)
    FAKE_STREAM(List, ListSelectorsRequest, SelectorPage, s.selectors)
    FAKE_STREAM(Affected, AffectedRequest, AffectedPage, s.affected)
    FakeState& s;
  };
  struct Revocations : api::Revocations::Service {
    explicit Revocations(FakeState& state) : s(state) {}
    FAKE(Revoke, RevokeRequest, RevokeReply, *answer = s.revoked)
    FAKE_STREAM(List, ListRevocationsRequest, RevocationPage, s.revocations)
    FakeState& s;
  };
  struct Dead : api::DeadLetters::Service {
    explicit Dead(FakeState& state) : s(state) {}
    FAKE(Show, ShowDeadLetterRequest, ShowDeadLetterReply, *answer = s.dead_letter)
    FAKE(Delete, DeleteDeadLettersRequest, DeleteDeadLettersReply, *answer = s.dead_deleted)
    FAKE_STREAM(List, ListDeadLettersRequest, ListDeadLettersReply, s.dead_letters)
    FAKE_STREAM(Replay, ReplayDeadLettersRequest, ReplayDeadLettersReply, s.replayed)
    FakeState& s;
  };
  struct Configuration : api::Configuration::Service {
    explicit Configuration(FakeState& state) : s(state) {}
    FAKE(Commit, CommitConfigRequest, CommitConfigReply, *answer = s.committed)
    FAKE(RollBack, RollBackConfigRequest, CommitConfigReply, *answer = s.committed)
    FAKE(Confirm, ConfirmConfigRequest, ConfirmConfigReply, answer->set_revision(7))
    FAKE(State, ConfigStateRequest, ConfigStateReply, *answer = s.config_state)
    FAKE(AddAgents, AddAgentsRequest, AddAgentsReply, *answer = s.agents_added)
    FakeState& s;
  };
#undef FAKE
#undef FAKE_STREAM

  Router router;
  Agents agents;
  Forwarding forwarding;
  Cluster cluster;
  Store store;
  Capabilities capabilities;
  Calls calls;
  Rules rules;
  Selectors selectors;
  Revocations revocations;
  Configuration configuration;
  Dead dead;
};

FakeControlPlane::FakeControlPlane() : services_(std::make_unique<Services>(state_)) {
  std::string folder = (std::filesystem::temp_directory_path() / "sluice-cli-XXXXXX").string();
  if (::mkdtemp(folder.data()) == nullptr) throw std::runtime_error("no temporary directory");
  folder_ = folder;
  socket_ = folder + "/api.sock";
  grpc::ServerBuilder builder;
  builder.AddListeningPort("unix:" + socket_, grpc::InsecureServerCredentials());
  builder.RegisterService(&services_->router);
  builder.RegisterService(&services_->agents);
  builder.RegisterService(&services_->forwarding);
  builder.RegisterService(&services_->store);
  builder.RegisterService(&services_->cluster);
  builder.RegisterService(&services_->capabilities);
  builder.RegisterService(&services_->calls);
  builder.RegisterService(&services_->rules);
  builder.RegisterService(&services_->selectors);
  builder.RegisterService(&services_->revocations);
  builder.RegisterService(&services_->configuration);
  builder.RegisterService(&services_->dead);
  server_ = builder.BuildAndStart();
}

FakeControlPlane::~FakeControlPlane() {
  server_->Shutdown();
  server_.reset();
  std::filesystem::remove_all(folder_);
}

namespace {

Ran run_in(const std::string& default_config, const std::vector<std::string>& words, bool terminal,
           Broken broken, const std::function<void()>& during_pause = {}) {
  Ran ran;
  Environment environment;
  environment.out = [&](std::string_view text) {
    if (broken.error != 0 && broken.writes-- <= 0) return broken.error;
    ran.out += text;
    return 0;
  };
  environment.err = [&](std::string_view text) { ran.err += text; };
  environment.terminal = terminal;
  environment.release = "1.2.3";
  environment.commit = "0123abcd";
  environment.sleep = [&](std::chrono::nanoseconds) {
    if (during_pause) during_pause();
  };
  environment.edit = [](const std::string& file) {
    std::ofstream(file, std::ios::app) << "log: {level: warn}  # edited\n";
    return 0;
  };
  environment.default_config = default_config;
  environment.default_socket = "/nowhere/api.sock";
  ran.status = run(words, environment);
  return ran;
}

}  // namespace

Ran FakeControlPlane::run(std::vector<std::string> words, bool terminal,
                          const std::function<void()>& during_pause) const {
  words.insert(words.begin(), {"--socket", socket_});
  return run_in("/nowhere/sluice.yaml", words, terminal, {}, during_pause);
}

Ran run_words(std::vector<std::string> words, bool terminal, Broken broken) {
  return run_in("/nowhere/sluice.yaml", words, terminal, broken);
}
Ran run_words_with(const std::string& default_config, std::vector<std::string> words) {
  return run_in(default_config, words, false, {});
}

}  // namespace sluice::cli
