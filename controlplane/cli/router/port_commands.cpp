// port list, port show, neighbor list
#include <fmt/format.h>

#include <algorithm>
#include "controlplane/cli/router/nic_text.hpp"
#include "controlplane/cli/router/port_text.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"

namespace sluice::cli {
namespace {

std::string speed_text(std::uint32_t mbps) {
  if (mbps == 0 || mbps == UINT32_MAX) return "-";
  return mbps >= 1000 ? fmt::format("{:g} Gbit/s", mbps / 1000.0) : fmt::format("{} Mbit/s", mbps);
}

std::string joined(const auto& list) {
  return list.empty() ? "-" : printable(fmt::format("{}", fmt::join(list, " ")));
}

std::string render_list(const api::ListPortsReply& r, const Paint& paint) {
  Table table({"PORT", "ROLE", "LINK", ">SPEED", "DEVICE", "HOST INTERFACE", "ADDRESSES", ">QUEUES",
               "WORKERS"});
  for (const auto& p : r.ports()) {
    table.row({printable(p.name()), p.role(), link_text(p, paint), speed_text(p.speed_mbps()),
               device_text(p), printable(p.host_interface()), joined(p.addresses()),
               fmt::format("{}/{}", p.rx_queues(), p.tx_queues()), joined(p.workers())});
  }
  table.drop_if_empty("HOST INTERFACE");
  return table.text(paint);
}

std::string partner_text(const api::BondMember& member) {
  if (!member.has_partner()) return "-";
  const auto& partner = member.partner();
  return fmt::format("{}, key {}, port {}", printable(partner.system()), partner.key(),
                     partner.port());
}

std::string render_members(const api::Bond& bond, const Paint& paint) {
  Table table({"MEMBER", "STATE", ">SPEED", ">RECEIVED", ">SENT", ">FAILURES", "PARTNER"});
  for (const auto& m : bond.members()) {
    const auto state = printable(m.state());
    table.row({printable(m.device()), is_usable(m) ? paint.good(state) : paint.bad(state),
               speed_text(m.speed_mbps()), with_commas(m.received_frames()),
               with_commas(m.sent_frames()), with_commas(m.failures()), partner_text(m)});
  }
  return table.text(paint);
}

std::string render_port(const api::ListPortsReply& r, const Paint& paint) {
  std::string text;
  for (const auto& p : r.ports()) {
    Fields fields;
    fields.add("port", fmt::format("{} ({}), index {}", printable(p.name()), p.role(), p.index()));
    fields.add("link",
               link_text(p, paint) + (p.disabled() ? "" : ", " + speed_text(p.speed_mbps())));
    fields.add("device",
               device_text(p) + (p.driver().empty() ? "" : ", driver " + printable(p.driver())));
    if (p.has_device_error()) fields.add("not open", paint.bad(printable(p.device_error())));
    if (!p.bond().lacp_rate().empty()) fields.add("LACP rate", printable(p.bond().lacp_rate()));
    fields.add("mac", p.mac());
    if (has_host_interface(p)) {
      fields.add("host interface",
                 fmt::format("{}, index {}", printable(p.host_interface()), p.host_ifindex()));
    }
    fields.add("addresses", joined(p.addresses()));
    fields.add("mtu", fmt::format("{} bytes", p.mtu()));
    fields.add("vlan", p.vlan() == 0 ? "untagged" : std::to_string(p.vlan()));
    fields.add("source guard", yes_no(p.source_guard()));
    fields.add("queues", fmt::format("{} receive, {} transmit{}", p.rx_queues(), p.tx_queues(),
                                     p.dispatch() ? ", software dispatch" : ""));
    fields.add("workers", joined(p.workers()));
    fields.add("NUMA node", p.socket() < 0 ? "unknown" : std::to_string(p.socket()));
    fields.add("missed", with_commas(p.missed()));
    if (p.has_losses()) {
      fields.add("  overflows", with_commas(p.losses().rx_overflows()));
      fields.add("  receive errors", with_commas(p.losses().rx_errors()));
      fields.add("transmit errors", with_commas(p.losses().tx_errors()));
    }
    fields.add("lacked buffers", with_commas(p.rx_nombuf()));
    fields.add("resets", with_commas(p.resets()));
    text += fields.text(paint);
    if (p.has_bond()) text += '\n' + render_members(p.bond(), paint);
    for (const auto& nic : p.nics())
      text += '\n' + nic_text(nic, paint);
  }
  return text;
}

std::string render_neighbors(const api::ListNeighborsReply& r, const Paint& paint) {
  Table table({"ADDRESS", "PORT", "MAC", "STATE", ">ADJACENCIES"});
  for (const auto& n : r.neighbors()) {
    table.row({printable(n.address()), printable(n.port()), n.mac().empty() ? "-" : n.mac(),
               printable(n.state()), std::to_string(n.adjacencies())});
  }
  return table.text(paint);
}

}  // namespace

Outcome port_list(Context& c) {
  return show(c, c.client.call(api::ListPortsRequest{}), render_list);
}

Outcome port_show(Context& c) {
  api::ListPortsRequest request;
  request.set_port(c.args.text("PORT"));
  const auto reply = c.client.call(request);
  auto shown = show(c, reply, render_port);
  if (reply && std::ranges::any_of(reply->ports(), has_old_dataplane))
    c.environment.err("note: " + needs_newer_dataplane("report driver counters and link details") +
                      '\n');
  return shown;
}

Outcome neighbor_list(Context& c) {
  api::ListNeighborsRequest request;
  request.set_port(c.args.text("port"));
  return show(c, c.client.call(request), render_neighbors);
}

}  // namespace sluice::cli
