// Findings: what is wrong with this machine or its router, as `sluice doctor` and `sluice status`
// show it, each with its remedy. Plain values; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "config/config.hpp"
#include "controlplane/cli/shell/json.hpp"
#include "passes.pb.h"
#include "sluice.pb.h"

namespace sluice::cli {

enum class Severity : std::uint8_t {
  kStops,  // the router, or a part of it, does not work
  kHarms,  // it works, but loses messages, or is slow or insecure
  kNote,   // may be intended
  kGood,
};

struct Finding {
  Severity severity = Severity::kGood;
  std::string check;
  std::string message;
  std::string remedy;  // the command that fixes it, or what to change; may be empty

  friend bool operator==(const Finding&, const Finding&) = default;
};
using Findings = std::vector<Finding>;

// Returns "FAIL", "WARN", "NOTE" or "PASS", as the daemons' --check prints them.
std::string_view label(Severity severity) noexcept;
// Whether any finding has severity kStops or kHarms.
bool is_wrong(const Findings& findings) noexcept;
// Writes the member "problems": a list with an object for each finding except PASS.
void write_problems(JsonWriter& json, const Findings& findings);

struct Context;
// Whether this user can read the logs and the state: root can, and whoever runs `sluice dev`.
bool may_examine(const Context& c);

// Returns what is wrong with a running router, worst first.
Findings problems_of(const api::StatusReply& status);
// Rewrites the remedies that start a daemon, for a router without the kernel's network.
void advise_for_development(Findings& findings);
// Returns a finding for each of these passes, whose end is near.
Findings ending_passes(const api::ListPassesReply& ending);
// Returns the settings that would keep several tenants apart, but are not used.
Findings unguarded_tenants(const config::Config& config);
// Returns a finding for each configured address that the kernel does not have on the interfaces of
// a running router.
Findings missing_addresses(const config::Config& config, const api::StatusReply& status);

}  // namespace sluice::cli
