// The cluster as an operator sees it: the other routers, and explanations of what prevents this
// router from exchanging agents or messages with them. Called on API threads; waits for the control
// thread and for the thread of the cluster member.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/api/services/control_thread.hpp"
#include "controlplane/api/services/subsystems.hpp"
#include "controlplane/cluster/replication/cluster_parts.hpp"

namespace sluice::controlplane {

struct ClusterView {
  replication::FleetStatus fleet;
  std::vector<std::string> findings;  // problems, each with its remedy
  std::vector<std::string> notes;     // what is under way and does no harm
};
// Returns the state of the cluster. nullopt: this router is not in a cluster.
std::optional<ClusterView> view_cluster(ControlThread& control, const Subsystems& subsystems);
// Adds the findings that only other routers have, such as a broken link between two of them.
void add_other_routers(ControlThread& control, const Subsystems& subsystems, ClusterView& view);

// Why this router has not found any of the others that cluster.join names; empty if it has found
// one, or if none is named.
std::vector<std::string> why_alone(ControlThread& control, const Subsystems& subsystems,
                                   membership::Membership& cluster);

// Explains why a member could not be joined; `why` is the reason that its connection failed.
std::string why_not_joined(const std::string& endpoint, std::string_view why);

}  // namespace sluice::controlplane
