// Adds or deletes many agents with one request. One wait for the disk and the dataplane serves all
// of them.
#include <algorithm>
#include <vector>

#include "controlplane/api/services/configuration_service.hpp"
#include "controlplane/api/services/convert.hpp"
#include "controlplane/api/services/load_test_service.hpp"
#include "controlplane/api/services/services.hpp"
#include "controlplane/registry/registry.hpp"
#include "sluice/base/names.hpp"
#include "sluice/loadtest/fleet.hpp"

namespace sluice::controlplane {

namespace {

constexpr int kAgentsAtOnce = 500;  // on the control thread

// Whether the router already has this agent with the same data, for example because an interrupted
// import is repeated.
bool is_there(const Subsystems& subsystems, const api::AddAgentRequest& wanted) {
  const auto id = parse_agent(wanted.agent());
  const auto slot = id ? subsystems.registry.agents().find(*id) : kNoIndex;
  if (slot == kNoIndex) return false;
  const Agent& agent = subsystems.registry.agents().at(slot);
  const auto port = subsystems.runtime.config().router.message_port;
  const auto endpoint = parse_endpoint(wanted.endpoint(), port);
  auto offered = subsystems.registry.agents().capabilities().names_of(agent.capabilities);
  std::vector<std::string> capabilities(wanted.capabilities().begin(), wanted.capabilities().end());
  std::ranges::sort(offered);
  std::ranges::sort(capabilities);
  return agent.kind == AgentKind::kStatic && agent.tenant == wanted.tenant() && endpoint &&
         agent.endpoint == *endpoint && offered == capabilities;
}

}  // namespace

grpc::Status ConfigurationService::AddAgents(grpc::ServerContext*,
                                             const api::AddAgentsRequest* request,
                                             api::AddAgentsReply* reply) {
  std::vector<Id> added;
  for (int first = 0; first < request->agents_size(); first += kAgentsAtOnce) {
    control_.run([&] {
      const int last = std::min(first + kAgentsAtOnce, request->agents_size());
      for (int i = first; i < last; ++i) {
        const auto slot = add_agent(subsystems_, request->agents(i));
        if (slot) {
          added.push_back(subsystems_.registry.agents().at(*slot).id);
        } else if (!is_there(subsystems_, request->agents(i))) {
          auto& refused = *reply->add_refused();
          refused.set_index(static_cast<std::uint32_t>(i));
          refused.set_reason(slot.error().message());
        }
      }
    });
  }
  if (auto durable = wait_durable(control_, subsystems_); !durable) {
    control_.run([&] {
      for (const Id& id : added) [[maybe_unused]]
        const auto removed = subsystems_.registry.directory.remove(id);
    });
    return to_grpc(fail(std::move(durable.error()), "the agents were not added").error());
  }
  if (!request->more()) wait_applied(control_, subsystems_);
  reply->set_added(added.size());
  return grpc::Status::OK;
}

grpc::Status LoadTestService::Clean(grpc::ServerContext*, const api::CleanLoadTestRequest*,
                                    api::CleanLoadTestReply* reply) {
  constexpr std::uint32_t kSlotsPerStep = 100'000;
  std::uint64_t deleted = 0;
  std::uint32_t slot = 0;
  const auto step = [&] {
    const auto& agents = subsystems_.registry.agents();
    const std::uint32_t end = std::min(agents.slots_end(), slot + kSlotsPerStep);
    for (const std::uint64_t most = deleted + kAgentsAtOnce; slot < end && deleted < most; ++slot) {
      const Agent& agent = agents.at(slot);
      const Id id = agent.id;
      if (agent.kind == AgentKind::kStatic && !agent.is_configured() && loadtest::is_passing(id))
        deleted += subsystems_.registry.directory.remove(id) ? 1 : 0;
    }
    return slot < agents.slots_end();
  };
  while (control_.run(step)) {
  }
  reply->set_deleted(deleted);
  if (deleted == 0) return grpc::Status::OK;
  wait_applied(control_, subsystems_);
  auto durable = wait_durable(control_, subsystems_);
  if (durable) return grpc::Status::OK;
  return to_grpc(fail(std::move(durable.error()), "they will reappear after a restart").error());
}

}  // namespace sluice::controlplane
