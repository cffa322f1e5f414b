// How lists of ports name a port's device, which for a bond is made of its members.
// Any thread; no state.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "controlplane/cli/shell/text.hpp"
#include "sluice.pb.h"

namespace sluice::cli {

inline bool is_usable(const api::BondMember& member) {
  return member.state() == "active" || member.state() == "standby";
}

std::string link_text(const auto& port, const Paint& paint) {
  if (port.disabled()) return paint.warn("disabled");
  return port.link_up() ? paint.good("up") : paint.bad("down");
}

// The driver is unknown until a dataplane has connected.
inline bool has_old_dataplane(const api::Port& port) {
  return !port.driver().empty() && !port.has_losses();
}

// Explains why a router from release 0.4.0 or earlier lacks a feature.
inline std::string needs_newer_dataplane(const std::string& feature) {
  return fmt::format(
      "the running dataplane is too old to {}, and needs a restart; run: sluice dataplane replace",
      feature);
}

// A router without the kernel's network has none.
inline bool has_host_interface(const api::Port& port) {
  return !port.host_interface().empty();
}

// Safe to print. For a bond: "lacp, 1 of 2 members".
inline std::string device_text(const api::Port& port) {
  if (!port.has_bond()) return printable(port.device());
  const auto& members = port.bond().members();
  return fmt::format("{}, {} of {}", printable(port.bond().mode()),
                     std::count_if(members.begin(), members.end(), is_usable),
                     counted(static_cast<std::uint64_t>(members.size()), "member"));
}

}  // namespace sluice::cli
