// peer add, delete, list; tenant list
#include <fmt/format.h>

#include <algorithm>

#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/idempotent.hpp"
#include "sluice/wire/flow_port.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::cli {
namespace {

std::string render_peers(const api::ListPeersReply& r, const Paint& paint) {
  Table table({"PEER", "ADDRESS", "STATE", "PORT", ">AGENTS"});
  std::string remarks;
  for (const auto& p : r.peers()) {
    if (!p.unusable().empty()) {
      remarks += fmt::format("{}: {} is stored, but not used: {}\n", paint.warn("warning"),
                             printable(p.name()), printable(p.unusable()));
    }
    if (p.flow_ports() == "blocked") {
      remarks += fmt::format(
          "note: the flow ports to {} are blocked, so all messages to it use one receive queue; "
          "allow UDP from source ports {} to {}, and set 'routers: true' on its port\n",
          printable(p.name()), kFirstFlowPort, kFirstFlowPort + kFlowPorts - 1);
    }
    table.row({printable(p.name()), p.address(), reach_text(p.reachability(), paint),
               p.port().empty() ? "-" : printable(p.port()), with_commas(p.agents())});
  }
  return table.text(paint) + remarks;
}

std::string render_added(const api::AddPeerReply& r, const Paint&) {
  return fmt::format("added {} at {}\n", printable(r.peer().name()), r.peer().address());
}

std::string render_deleted(const api::DeletePeerReply& r, const Paint&) {
  return fmt::format("deleted {}, which had {}\n", printable(r.peer().name()),
                     counted(r.peer().agents(), "agent"));
}

Outcome confirm_peer(Context& c, const api::AddPeerRequest& wanted, const Error& exists) {
  const auto status = c.client.call(api::StatusRequest{});
  if (!status) return std::unexpected(status.error());
  const auto peers = c.client.call(api::ListPeersRequest{});
  if (!peers) return std::unexpected(peers.error());
  const auto port = static_cast<std::uint16_t>(status->message_port());
  for (const api::Peer& peer : peers->peers()) {
    if (peer.name() != wanted.name() ||
        parse_endpoint(peer.address(), port) != parse_endpoint(wanted.address(), port))
      continue;
    api::AddPeerReply reply;
    *reply.mutable_peer() = peer;
    return show_change(c, Result<api::AddPeerReply>(reply), render_added, false);
  }
  return already_exists(c, exists);
}

// While a key is changed, says how many agents still depend on the previous one.
std::string keys_text(const api::Tenant& t) {
  if (t.previous_key().empty()) return {};
  const std::string key = t.key().empty() ? "no key" : "key " + printable(t.key());
  return fmt::format("tenant {}: {} with {}, {} with the previous key {}\n", t.id(),
                     counted(t.key_agents(), "agent"), key, with_commas(t.previous_key_agents()),
                     printable(t.previous_key()));
}

std::string seal_text(const api::Tenant& t) {
  if (t.seal().empty()) return "off";  // a control plane of an earlier release
  return printable(t.seal()) + (t.seal_readable() && t.seal() != "off" ? ", readable" : "");
}

std::string unsealed_text(const api::Tenant& t) {
  if (t.seal().empty()) return "?";
  return with_commas(t.cannot_seal()) +
         (t.seal_unknown() == 0 ? "" : fmt::format(", {} unknown", with_commas(t.seal_unknown())));
}

std::string render_tenants(const api::ListTenantsReply& r, const Paint& paint) {
  Table table({">TENANT", "NAME", ">AGENTS", ">RATE", ">BURST", "KEY", "ENCRYPTION",
               ">CANNOT ENCRYPT", "MAY ADDRESS"});
  std::string keys;
  for (const auto& t : r.tenants()) {
    keys += keys_text(t);
    table.row({std::to_string(t.id()), t.name().empty() ? "-" : printable(t.name()),
               with_commas(t.agents()), t.rate() == 0 ? "-" : with_commas(t.rate()) + "/s",
               t.burst() == 0 ? "-" : with_commas(t.burst()),
               yes_no(t.has_key()) + (t.only_passes() ? ", only passes" : ""), seal_text(t),
               unsealed_text(t),
               t.allow().empty() ? "itself" : fmt::format("itself {}", fmt::join(t.allow(), " "))});
  }
  const auto has_unsealed = [](const api::Tenant& t) {
    return t.seal() != "off" && t.cannot_seal() != 0;
  };
  if (std::ranges::any_of(r.tenants(), has_unsealed))
    keys +=
        "to see the agents that do not support encryption: sluice agent list --cannot-encrypt\n";
  return table.text(paint) + (keys.empty() ? "" : "\n") + keys;
}

}  // namespace

Outcome peer_add(Context& c) {
  api::AddPeerRequest request;
  request.set_name(c.args.text("PEER"));
  request.set_address(c.args.text("ADDRESS"));
  const auto reply = c.client.call(request);
  if (!is_refused_as(reply, ErrorCode::kAlreadyExists)) return show_change(c, reply, render_added);
  return is_idempotent(c) ? confirm_peer(c, request, reply.error())
                          : already_exists(c, reply.error());
}

Outcome peer_delete(Context& c) {
  api::DeletePeerRequest request;
  request.set_name(c.args.text("PEER"));
  return show_deletion(c, c.client.call(request), render_deleted);
}

Outcome peer_list(Context& c) {
  return show(c, c.client.call(api::ListPeersRequest{}), render_peers);
}

Outcome tenant_list(Context& c) {
  return show(c, c.client.call(api::ListTenantsRequest{}), render_tenants);
}

}  // namespace sluice::cli
