// node list, show, leave, force-leave
#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/progress.hpp"

namespace sluice::cli {
namespace {

std::string state_text(api::NodeState state, const Paint& paint) {
  switch (state) {
    case api::NODE_ALIVE:
      return paint.good("alive");
    case api::NODE_SUSPECT:
      return paint.warn("suspect");
    case api::NODE_DEAD:
      return paint.bad("dead");
    default:
      return paint.faint("left");
  }
}

std::string kind_text(const api::Node& n) {
  if (n.self()) return "this router";
  return n.router() ? "router" : "other";
}

std::string tag_of(const api::Node& n, std::string_view key) {
  for (const auto& tag : n.tags())
    if (tag.key() == key) return printable(tag.value());
  return "-";
}

std::string render_nodes(const api::ListNodesReply& r, const Paint& paint) {
  Table table({"NODE", "ADDRESS", "STATE", "SINCE", "KIND", "ZONE", ">INCARNATION"});
  for (const auto& n : r.nodes()) {
    table.row({printable(n.name()), n.address(), state_text(n.state(), paint),
               duration_text(n.state_age_ns()), kind_text(n), tag_of(n, "zone"),
               with_commas(n.incarnation())});
  }
  const auto& c = r.cluster();
  std::string text = table.text(paint);
  text +=
      fmt::format("{} alive, {} suspect, {} dead, {} left; trying to reconnect to {}\n", c.alive(),
                  c.suspect(), c.dead(), c.left(), counted(c.lost_peers(), "lost node"));
  if (!c.encrypted()) text += paint.warn("not encrypted") + "\n";
  if (c.health() > 0) {
    text +=
        paint.warn(fmt::format("few recent probes by this router were answered (health {}): other "
                               "nodes have failed, or this router or its network is slow",
                               c.health())) +
        "\n";
  }
  for (const auto& obstacle : r.obstacles())
    text += paint.warn(printable(obstacle)) + "\n";
  return text;
}

std::string render_node(const api::ListNodesReply& r, const Paint& paint) {
  const auto& n = r.nodes(0);
  Fields fields;
  fields.add("node", printable(n.name()));
  fields.add("address", n.address());
  fields.add("state", state_text(n.state(), paint) + " for " + duration_text(n.state_age_ns()));
  fields.add("kind", kind_text(n));
  fields.add("answered",
             n.answered_age_ns() == 0 ? "never" : duration_text(n.answered_age_ns()) + " ago");
  fields.add("incarnation", with_commas(n.incarnation()));
  fields.add("protocol", fmt::format("{}, supports {} to {}", n.protocol_current(),
                                     n.protocol_min(), n.protocol_max()));
  for (const auto& tag : n.tags())
    fields.add("tag " + printable(tag.key()), printable(tag.value()));
  return fields.text(paint);
}

std::string render_evacuation(const api::EvacuateReply& r, const Paint& paint) {
  std::string text;
  if (r.moved() > 0) text += counted(r.moved(), "agent") + " went to other routers\n";
  if (r.staying() == 0) return text;
  text += paint.warn(counted(r.staying(), "agent has", "agents have") +
                     " no standby router; the other routers no longer reach") +
          (r.staying() == 1 ? " it:\n" : " them:\n");
  for (const auto& name : r.names())
    text += "  " + printable(name) + "\n";
  const auto named = static_cast<std::uint64_t>(r.names_size());
  if (named < r.staying()) text += fmt::format("  and {} more\n", with_commas(r.staying() - named));
  return text;
}

// Waits until the agents have gone to other routers, or the time is over. Returns the last report.
Result<api::EvacuateReply> evacuate(Context& c, std::chrono::nanoseconds within,
                                    std::chrono::nanoseconds timeout) {
  api::EvacuateRequest request;
  request.set_within_ns(static_cast<std::uint64_t>(within.count()));
  c.client.set_timeout(within + timeout);
  ProgressLine progress(c, "waiting for agents to move to other routers");
  api::EvacuateReply last;
  const auto done = c.client.call(request, [&](const api::EvacuateReply& reply) {
    last = reply;
    progress.say(counted(reply.left(), "agent") + " left");
    return true;
  });
  // An older control plane cannot ask its agents to leave.
  if (!done && done.error().code() != ErrorCode::kUnsupported) return std::unexpected(done.error());
  return last;
}

}  // namespace

Outcome node_list(Context& c) {
  return show(c, c.client.call(api::ListNodesRequest{}), render_nodes);
}

Outcome node_show(Context& c) {
  api::ListNodesRequest request;
  request.set_name(c.args.text("NODE"));
  return show(c, c.client.call(request), render_node);
}

Outcome node_leave(Context& c) {
  // Leaving takes longer than other calls, because the router first informs the other members.
  constexpr std::chrono::nanoseconds kLeast = std::chrono::seconds(30);
  const std::chrono::nanoseconds timeout = std::max(c.args.duration("timeout"), kLeast);
  const std::chrono::nanoseconds within = c.args.duration("within");
  const auto evacuated = evacuate(c, within, timeout);
  if (!evacuated) return std::unexpected(evacuated.error());
  if (!c.json) {
    c.print(render_evacuation(*evacuated, c.paint));
    c.print("leaving the cluster; interrupting this command no longer stops that\n");
  }
  c.client.set_timeout(timeout);
  const auto reply = c.client.call(api::LeaveRequest{});
  if (!reply) return std::unexpected(reply.error());
  c.print(c.json ? JsonWriter().value(*evacuated).take()
                 : "left the cluster; restart the control plane to join it again\n");
  return kDone;
}

Outcome node_force_leave(Context& c) {
  api::ForceLeaveRequest request;
  request.set_name(c.args.text("NODE"));
  const auto reply = c.client.call(request);
  if (!reply) return std::unexpected(reply.error());
  c.print(c.json ? "{}\n"
                 : fmt::format("{} is now marked as having left the cluster\n",
                               printable(request.name())));
  return kDone;
}

}  // namespace sluice::cli
