#include "controlplane/api/services/calls.hpp"

#include <tuple>

#include "calls.grpc.pb.h"
#include "capability.grpc.pb.h"
#include "cluster.grpc.pb.h"
#include "configuration.grpc.pb.h"
#include "controlplane/api/services/services.hpp"
#include "dead_letters.grpc.pb.h"
#include "jobs.grpc.pb.h"
#include "load_test.grpc.pb.h"
#include "passes.grpc.pb.h"
#include "revocations.grpc.pb.h"
#include "rules.grpc.pb.h"
#include "selectors.grpc.pb.h"
#include "store.grpc.pb.h"

namespace sluice::controlplane {
namespace call_rows {
namespace {

template <class Method>
struct TypesOf;
template <class Service, class In, class Out>
struct TypesOf<grpc::Status (Service::*)(grpc::ServerContext*, const In*, Out*)> {
  using Request = In;
  using Reply = Out;
};

// A generated service answers all its calls with UNIMPLEMENTED, until a row overrides the method.
template <class Api, class RealService = typename Api::Service>
class Front : public Api::Service {
 public:
  using Generated = typename Api::Service;
  using Real = RealService;
  Front(Real* real, const Gate* gate) : real_(real), gate_(gate) {}
  const std::vector<Call>& rows() const { return rows_; }

 protected:
  Call row(std::string_view method, Effect effect, std::string_view subject) {
    return rows_.emplace_back(Call{Api::service_full_name(), method, effect, subject});
  }
  Real& real() const { return *real_; }
  const Gate& gate() const { return *gate_; }

 private:
  Real* real_;
  const Gate* gate_;
  std::vector<Call> rows_;
};

const google::protobuf::Message* unless_stream(const google::protobuf::Message* reply) {
  return reply;
}
const google::protobuf::Message* unless_stream(const void*) {
  return nullptr;
}

#define SLUICE_CALL(method, effect, subject)                                          \
  const Call row_of_##method = row(#method, Effect::effect, subject);                 \
  grpc::Status method(grpc::ServerContext* context,                                   \
                      const TypesOf<decltype(&Generated::method)>::Request* request,  \
                      TypesOf<decltype(&Generated::method)>::Reply* reply) override { \
    return gate().pass(row_of_##method, *context, *request, unless_stream(reply),     \
                       [&] { return real().method(context, request, reply); });       \
  }

struct Router final : Front<api::Router, RouterService> {
  using Front::Front;
  SLUICE_CALL(Status, kObserves, "")
  SLUICE_CALL(Stats, kObserves, "")
  SLUICE_CALL(Drops, kObserves, "")
  SLUICE_CALL(ListTraces, kObserves, "")
  SLUICE_CALL(ShowConfig, kReads, "")
  SLUICE_CALL(ClearCounters, kChanges, "")
  SLUICE_CALL(ReloadConfig, kChanges, "")

  // A record has the beginning of its payload. Who may not see that can still follow one message,
  // which starts no recording.
  const Call trace = row("Trace", Effect::kSecret, "source destination count sequence");
  grpc::Status Trace(grpc::ServerContext* context, const api::TraceRequest* request,
                     grpc::ServerWriter<api::TraceReply>* writer) override {
    if (request->has_sequence() && !gate().shows_secrets_to(caller_of(*context)))
      return real().trace_headers(context, request, writer);
    return gate().pass(trace, *context, *request, nullptr,
                       [&] { return real().Trace(context, request, writer); });
  }

  // The errors cite the file, which can be any that root can read.
  const Call check = row("CheckConfig", Effect::kSecret, "file");
  grpc::Status CheckConfig(grpc::ServerContext* context, const api::CheckConfigRequest* request,
                           api::CheckConfigReply* reply) override {
    Call call = check;
    if (request->file().empty()) call.effect = Effect::kReads;
    return gate().pass(call, *context, *request, reply,
                       [&] { return real().CheckConfig(context, request, reply); });
  }
};
struct Agents final : Front<api::Agents> {
  using Front::Front;
  SLUICE_CALL(List, kObserves, "")
  SLUICE_CALL(Show, kObserves, "")
  SLUICE_CALL(Resolve, kReads, "")
  SLUICE_CALL(Add, kChanges, "agent tenant endpoint capabilities")
  SLUICE_CALL(Delete, kChanges, "agent")
  SLUICE_CALL(Token, kSecret, "agent tenant")
};
struct Forwarding final : Front<api::Forwarding> {
  using Front::Front;
  SLUICE_CALL(LookupRoute, kObserves, "")
  SLUICE_CALL(ListPorts, kObserves, "")
  SLUICE_CALL(ListPeers, kObserves, "")
  SLUICE_CALL(ListTenants, kObserves, "")
  SLUICE_CALL(ListLimits, kObserves, "")
  SLUICE_CALL(CountRoutes, kReads, "")
  SLUICE_CALL(ListAdjacencies, kReads, "")
  SLUICE_CALL(ListNeighbors, kReads, "")
  SLUICE_CALL(AddPeer, kChanges, "name address")
  SLUICE_CALL(DeletePeer, kChanges, "name")
};
struct Cluster final : Front<api::Cluster> {
  using Front::Front;
  SLUICE_CALL(ListNodes, kObserves, "")
  SLUICE_CALL(Check, kObserves, "")
  SLUICE_CALL(ListKeys, kReads, "")
  SLUICE_CALL(TryJoin, kReads, "")
  SLUICE_CALL(Events, kReads, "")
  SLUICE_CALL(ForceLeave, kChanges, "name")
  SLUICE_CALL(Evacuate, kChanges, "")
  SLUICE_CALL(Leave, kChanges, "")
  SLUICE_CALL(StepKey, kSecret, "step reply.fingerprint")
  SLUICE_CALL(JoinToken, kSecret, "tenants")
};
struct Capabilities final : Front<api::Capabilities> {
  using Front::Front;
  SLUICE_CALL(List, kObserves, "")
  SLUICE_CALL(Show, kObserves, "")
  SLUICE_CALL(Explain, kObserves, "")
  SLUICE_CALL(Add, kChanges, "address tenant policy")
  SLUICE_CALL(Delete, kChanges, "address tenant")
  SLUICE_CALL(Drain, kChanges, "agent stop")
};
struct Calls final : Front<api::Calls> {
  using Front::Front;
  SLUICE_CALL(List, kObserves, "")
  SLUICE_CALL(Show, kObserves, "")
};
struct Jobs final : Front<api::Jobs> {
  using Front::Front;
  SLUICE_CALL(View, kObserves, "")
  SLUICE_CALL(Storage, kReads, "")
};
struct Rules final : Front<api::Rules> {
  using Front::Front;
  SLUICE_CALL(List, kObserves, "")
};
struct Passes final : Front<api::Passes> {
  using Front::Front;
  SLUICE_CALL(List, kObserves, "")
  SLUICE_CALL(Create, kSecret,
              "service tenant lasts_s offer weight instances users tools act_for reply.id")
  SLUICE_CALL(Renew, kSecret, "reply.service reply.tenant lasts_s reply.id")
  SLUICE_CALL(Retire, kChanges, "")
  SLUICE_CALL(IssueJobOperatorPass, kSecret, "tenant")
};
struct LoadTest final : Front<api::LoadTest> {
  using Front::Front;
  SLUICE_CALL(Clean, kChanges, "reply.deleted")
};
struct Selectors final : Front<api::Selectors> {
  using Front::Front;
  SLUICE_CALL(List, kReads, "")
  SLUICE_CALL(Affected, kReads, "")
  SLUICE_CALL(Change, kChanges, "add remove clear")
};
// The service itself decides whether a text needs root (configuration_service.cpp).
struct Configuration final : Front<api::Configuration> {
  using Front::Front;
  SLUICE_CALL(State, kObserves, "")
  SLUICE_CALL(History, kObserves, "")
  SLUICE_CALL(Commit, kChanges, "restart reply.revision")
  SLUICE_CALL(RollBack, kChanges, "revision restart keys")
  SLUICE_CALL(Confirm, kChanges, "reply.revision")
  SLUICE_CALL(CheckKernel, kChanges, "")
  SLUICE_CALL(AddAgents, kChanges, "agents reply.added")
};
struct DeadLetters final : Front<api::DeadLetters> {
  using Front::Front;
  SLUICE_CALL(List, kObserves, "")
  SLUICE_CALL(Replay, kChanges, "chosen to")
  SLUICE_CALL(Delete, kChanges, "chosen")
  SLUICE_CALL(Show, kSecret, "number")
};
struct Revocations final : Front<api::Revocations> {
  using Front::Front;
  SLUICE_CALL(List, kReads, "")

  // Undoing makes a credential valid, as issuing one does.
  const Call revoke = row("Revoke", Effect::kChanges, "tenant what undo");
  grpc::Status Revoke(grpc::ServerContext* context, const api::RevokeRequest* request,
                      api::RevokeReply* reply) override {
    Call call = revoke;
    if (request->undo()) call.effect = Effect::kSecret;
    return gate().pass(call, *context, *request, reply,
                       [&] { return real().Revoke(context, request, reply); });
  }
};
struct Store final : Front<api::Store> {
  using Front::Front;
  SLUICE_CALL(Show, kReads, "")
  SLUICE_CALL(Verify, kReads, "")
  SLUICE_CALL(Usage, kReads, "")
  SLUICE_CALL(Compact, kChanges, "")
  SLUICE_CALL(Migrate, kChanges, "lanes format")
  SLUICE_CALL(DeleteTenant, kChanges, "tenant confirmed")
  SLUICE_CALL(Backup, kSecret, "directory")
  SLUICE_CALL(Export, kSecret, "tenant")
};
#undef SLUICE_CALL

// Calls `visit` with a null pointer to each kind of front.
template <class Visit>
void for_each_front(const Visit& visit) {
  using All = std::tuple<Router*, Agents*, Forwarding*, Cluster*, Capabilities*, Rules*, Passes*,
                         Selectors*, Configuration*, DeadLetters*, Revocations*, Store*, LoadTest*,
                         Calls*, Jobs*>;
  std::apply([&](auto*... kind) { (visit(kind), ...); }, All{});
}

}  // namespace
}  // namespace call_rows

std::vector<std::unique_ptr<grpc::Service>> fronts_of(std::span<grpc::Service* const> real,
                                                      const Gate& gate) {
  std::vector<std::unique_ptr<grpc::Service>> fronts;
  call_rows::for_each_front([&]<class Kind>(Kind*) {
    for (grpc::Service* service : real) {
      if (auto* fitting = dynamic_cast<typename Kind::Real*>(service))
        fronts.push_back(std::make_unique<Kind>(fitting, &gate));
    }
  });
  return fronts;
}

std::vector<Call> all_calls() {
  std::vector<Call> all;
  call_rows::for_each_front([&]<class Kind>(Kind*) {
    const Kind front(nullptr, nullptr);
    all.insert(all.end(), front.rows().begin(), front.rows().end());
  });
  return all;
}

}  // namespace sluice::controlplane
