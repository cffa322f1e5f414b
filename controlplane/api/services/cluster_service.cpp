#include "controlplane/api/services/cluster_service.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "controlplane/api/services/cluster_view.hpp"
#include "controlplane/api/services/convert.hpp"
#include "controlplane/cluster/membership/membership.hpp"
#include "controlplane/cluster/replication/cluster_parts.hpp"
#include "controlplane/routing/link/link.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {
namespace {

using membership::Membership;

constexpr std::uint64_t kEventWaitNs = 200'000'000;
constexpr std::uint64_t kMaxEvacuationNs = 24 * 3600 * kNsPerSecond;
constexpr std::uint64_t kLeaveFollowsNs = 10 * kNsPerSecond;
constexpr std::size_t kMaxStayingNames = 20;
constexpr auto kEvacuationLook = std::chrono::milliseconds(200);
// Time that the other routers have to forget this router's agents before its membership ends.
constexpr auto kFarewell = std::chrono::milliseconds(200);

void fill_node(const membership::ClusterMember& member, api::Node& to) {
  to.set_name(member.name);
  to.set_address(to_string(member.address));
  to.set_state(static_cast<api::NodeState>(member.state));
  to.set_incarnation(member.incarnation);
  to.set_state_age_ns(member.state_age_ns);
  to.set_answered_age_ns(member.answered_age_ns == UINT64_MAX ? 0 : member.answered_age_ns);
  to.set_self(member.self);
  to.set_router(member.router);
  for (const auto& [key, value] : member.tags) {
    auto* tag = to.add_tags();
    tag->set_key(key);
    tag->set_value(value);
  }
  to.set_protocol_min(member.vsn.protocol_min);
  to.set_protocol_max(member.vsn.protocol_max);
  to.set_protocol_current(member.vsn.protocol_current);
}

void fill_summary(const membership::ClusterStatus& status, api::ClusterSummary& to) {
  const auto count = [&](membership::MemberState state) {
    return static_cast<std::uint32_t>(status.members[static_cast<std::size_t>(state)]);
  };
  to.set_name(status.name);
  to.set_bind(to_string(status.bind));
  to.set_advertise(to_string(status.advertise));
  to.set_label(status.label);
  to.set_encrypted(status.encrypted);
  to.set_health(static_cast<std::uint32_t>(status.health));
  to.set_alive(count(membership::MemberState::kAlive));
  to.set_suspect(count(membership::MemberState::kSuspect));
  to.set_dead(count(membership::MemberState::kDead));
  to.set_left(count(membership::MemberState::kLeft));
  to.set_lost_peers(static_cast<std::uint32_t>(status.lost_peers));
}

void fill_router(const replication::FleetRouterStatus& status, api::FleetRouter& to) {
  to.set_name(status.router.name);
  to.set_up(status.router.up);
  to.set_connected(status.connected);
  to.set_complete(status.complete);
  to.set_agents(status.agents);
  to.set_missing(status.missing);
  to.set_repaired(status.repaired);
  to.set_behind(status.behind);
  to.set_obstacle(status.obstacle);
  to.set_down_ns(status.down_ns);
  to.set_behind_ns(status.behind_ns);
  to.set_repaired_age_ns(status.repaired_age_ns);
  to.set_silent(status.silent);
}

}  // namespace

grpc::Status no_cluster() {
  return {
      grpc::StatusCode::FAILED_PRECONDITION,
      "this router is not in a cluster; create one with 'sluice cluster init', or join one with "
      "'sluice cluster join TOKEN'"};
}

grpc::Status ClusterService::ListNodes(grpc::ServerContext*, const api::ListNodesRequest* request,
                                       api::ListNodesReply* reply) {
  auto* cluster = subsystems_.cluster.member.load();
  if (cluster == nullptr) return no_cluster();
  for (const auto& member : cluster->members()) {
    if (request->name().empty() || member.name == request->name()) {
      fill_node(member, *reply->add_nodes());
    }
  }
  if (!request->name().empty() && reply->nodes().empty()) {
    return {
        grpc::StatusCode::NOT_FOUND,
        fmt::format("there is no node '{}'; `sluice node list` shows all nodes", request->name())};
  }
  fill_summary(cluster->status(), *reply->mutable_cluster());
  for (const auto& why : why_alone(control_, subsystems_, *cluster))
    reply->add_obstacles(why);
  return grpc::Status::OK;
}

grpc::Status ClusterService::ForceLeave(grpc::ServerContext*, const api::ForceLeaveRequest* request,
                                        api::ForceLeaveReply*) {
  auto* cluster = subsystems_.cluster.member.load();
  if (cluster == nullptr) return no_cluster();
  const auto done = cluster->force_leave(request->name());
  auto* exchange = subsystems_.cluster.exchange.load();
  if (done && exchange != nullptr) {
    control_.run([&] { exchange->forget(request->name()); });
  }
  return done ? grpc::Status::OK : to_grpc(done.error());
}

grpc::Status ClusterService::Evacuate(grpc::ServerContext* context,
                                      const api::EvacuateRequest* request,
                                      grpc::ServerWriter<api::EvacuateReply>* writer) {
  if (subsystems_.cluster.member.load() == nullptr) return no_cluster();
  auto* exchange = subsystems_.cluster.exchange.load();
  if (exchange == nullptr) return grpc::Status::OK;  // nobody would take the agents
  auto& evacuation = exchange->evacuation();
  const std::uint64_t began_ns = monotonic_ns();
  const std::uint64_t end_ns = began_ns + std::min(request->within_ns(), kMaxEvacuationNs);
  const auto has_connection = [](const auto& router) { return router.connected; };
  std::uint64_t before = 0;
  const bool has_others = control_.run([&] {
    evacuation.begin(began_ns, end_ns + kLeaveFollowsNs);
    before = evacuation.left();
    return std::ranges::any_of(exchange->status().routers, has_connection);
  });
  for (bool over = false; !over;) {
    api::EvacuateReply reply;
    while (has_others && control_.run([&] { return evacuation.look_further(); })) {
    }
    control_.run([&] {
      over = !has_others || monotonic_ns() >= end_ns || evacuation.is_over();
      reply.set_left(evacuation.left());
      reply.set_moved(before - std::min(before, reply.left()));
    });
    replication::Evacuation::Staying staying;
    while (over && control_.run([&] { return evacuation.count(staying, kMaxStayingNames); })) {
    }
    reply.set_staying(staying.count);
    reply.mutable_names()->Add(staying.first.begin(), staying.first.end());
    if (context->IsCancelled() || stopping_.load() || !streams_.write(*context, *writer, reply)) {
      control_.run([&] { evacuation.cancel(); });
      return grpc::Status::CANCELLED;
    }
    if (!over) std::this_thread::sleep_for(kEvacuationLook);
  }
  return grpc::Status::OK;
}

grpc::Status ClusterService::Leave(grpc::ServerContext*, const api::LeaveRequest*,
                                   api::LeaveReply*) {
  auto* cluster = subsystems_.cluster.member.load();
  if (cluster == nullptr) return no_cluster();
  if (auto* exchange = subsystems_.cluster.exchange.load()) {
    control_.run([&] { exchange->evacuation().finish(); });
    std::this_thread::sleep_for(kFarewell);
  }
  cluster->leave();
  return grpc::Status::OK;
}

grpc::Status ClusterService::ListKeys(grpc::ServerContext*, const api::ListKeysRequest*,
                                      api::ListKeysReply* reply) {
  auto* cluster = subsystems_.cluster.member.load();
  if (cluster == nullptr) return no_cluster();
  const auto all = cluster->keys();
  reply->set_routers(static_cast<std::uint32_t>(all.routers));
  reply->set_others(static_cast<std::uint32_t>(all.others));
  for (const auto& key : all.keys) {
    auto* to = reply->add_keys();
    to->set_fingerprint(key.fingerprint);
    to->set_here(key.here);
    to->set_primary_here(key.primary_here);
    to->set_routers(static_cast<std::uint32_t>(key.routers));
    to->set_primary(static_cast<std::uint32_t>(key.primary));
  }
  return grpc::Status::OK;
}

Result<membership::Key> ClusterService::key_of(Membership& cluster,
                                               const api::StepKeyRequest& request) {
  const auto step = static_cast<membership::KeyStep>(request.step());
  if (request.step() != api::KEY_ADD) return cluster.find_key(request.key(), step);
  if (request.key().empty()) return membership::Key::random();
  // A key that this router already has can be distributed again.
  if (auto key = cluster.find_key(request.key(), step)) return key;
  return membership::Key::from_base64(request.key());
}

grpc::Status ClusterService::StepKey(grpc::ServerContext*, const api::StepKeyRequest* request,
                                     api::StepKeyReply* reply) {
  auto* cluster = subsystems_.cluster.member.load();
  if (cluster == nullptr) return no_cluster();
  if (request->step() < api::KEY_ADD || request->step() > api::KEY_REMOVE) {
    return {grpc::StatusCode::INVALID_ARGUMENT, "step must be add, use or remove"};
  }
  const auto key = key_of(*cluster, *request);
  if (!key) return to_grpc(key.error());
  const auto step = static_cast<membership::KeyStep>(request->step());
  if (auto done = cluster->key_step(step, *key, request->others_done()); !done) {
    return to_grpc(done.error());
  }
  reply->set_fingerprint(key->fingerprint());
  reply->set_routers(static_cast<std::uint32_t>(cluster->keys().routers));
  return grpc::Status::OK;
}

grpc::Status ClusterService::Check(grpc::ServerContext*, const api::CheckClusterRequest* request,
                                   api::CheckClusterReply* reply) {
  auto view = view_cluster(control_, subsystems_);
  if (!view) return no_cluster();
  if (request->all_routers()) add_other_routers(control_, subsystems_, *view);
  reply->set_agents(view->fleet.agents);
  for (const auto& status : view->fleet.routers)
    fill_router(status, *reply->add_routers());
  for (const auto& finding : view->findings)
    reply->add_findings(finding);
  if (!control_.run([this] { return subsystems_.link.info().is_live(); })) {
    reply->add_notes(
        "this router's own dataplane is not working, so healthy routers may seem to be silent; "
        "run `sluice status` first");
  }
  reply->mutable_notes()->Add(view->notes.begin(), view->notes.end());
  return grpc::Status::OK;
}

grpc::Status ClusterService::Events(grpc::ServerContext* context,
                                    const api::ClusterEventsRequest* request,
                                    grpc::ServerWriter<api::ClusterEvent>* writer) {
  auto* cluster = subsystems_.cluster.member.load();
  if (cluster == nullptr) return no_cluster();
  using clock = std::chrono::steady_clock;
  const auto end = request->timeout_s() == 0
                       ? clock::time_point::max()
                       : clock::now() + std::chrono::seconds(request->timeout_s());
  std::uint64_t last = request->from_start() ? 0 : cluster->last_event();
  std::uint32_t sent = 0;
  while (!context->IsCancelled() && !stopping_.load() && clock::now() < end) {
    for (const auto& [sequence, time_ns, event] : cluster->events_after(last, kEventWaitNs)) {
      api::ClusterEvent to;
      to.set_sequence(sequence);
      to.set_time_ns(time_ns);
      to.set_kind(std::string(to_string(event.kind)));
      to.set_node(event.name);
      if (event.address.port != 0) to.set_address(to_string(event.address));
      to.set_incarnation(event.incarnation);
      to.set_from(event.from);
      to.set_reason(event.reason);
      if (!streams_.write(*context, *writer, to)) return grpc::Status::OK;
      last = sequence;
      if (++sent == request->count()) return grpc::Status::OK;
    }
  }
  return grpc::Status::OK;
}

}  // namespace sluice::controlplane
