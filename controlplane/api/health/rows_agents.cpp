// Rows for agents: the limits that follow from their number, their passes, and sealing.
#include <fmt/format.h>

#include <algorithm>

#include "controlplane/api/health/facts.hpp"
#include "controlplane/api/health/table.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/quantities.hpp"

namespace sluice::health {
namespace fleet {
namespace {

using quantities::counted;
using quantities::percent_text;
using quantities::with_commas;

constexpr std::uint64_t kNearAgentLimitPercent = 95;
constexpr std::string_view kMoreAgents =
    "raise store.agents; `sluice store estimate` shows the memory and disk space that this needs";

Use agents_of(const Facts& facts) {
  return {"agents", facts.status.registry().agents(), facts.status.registry().agents_limit()};
}

void agents_full(const Facts& facts, Found& found) {
  const Use agents = agents_of(facts);
  if (!agents.reaches(100)) return;
  found.add("agents", fmt::format("the limit of {} is reached: new agents are rejected",
                                  with_commas(agents.limit)));
}

void near_limit(const Facts& facts, Found& found) {
  const auto add = [&](const Use& use, std::uint64_t percent, std::string_view unit,
                       std::string_view remedy) {
    if (!use.reaches(percent)) return;
    found.add(use.name,
              fmt::format("at {} of the limit: {} of {}{}", percent_text(use.used, use.limit),
                          with_commas(use.used), with_commas(use.limit), unit),
              std::string(remedy));
  };
  if (const Use agents = agents_of(facts); !agents.reaches(100))
    add(agents, kNearAgentLimitPercent, "", kMoreAgents);
  const auto& load = facts.status.renewals();
  add({"heartbeats", load.heartbeats(), load.heartbeats_limit()}, 80, " a second",
      "raise leases.default-s and leases.min-s, or raise limits.heartbeats-per-second");
  add({"requests", load.requests(), load.requests_limit()}, 80, " a second",
      "if this persists, upgrade the agents to a library that sends short heartbeats, or raise "
      "limits.punts-per-second");
}

void near_capacity(const Facts& facts, Found& found) {
  const auto add = [&](const Use& use, std::string_view owner, std::string_view remedy) {
    if (!use.reaches(80)) return;
    found
        .add(use.name,
             fmt::format("{} is at {} of its limit: {} of {}", owner,
                         percent_text(use.used, use.limit), with_commas(use.used),
                         with_commas(use.limit)),
             std::string(remedy))
        .labels = {{"table", use.name}};
  };
  for (const Capacity& one : facts.capacities) {
    add({std::string(one.table), one.used, one.limit},
        one.tenant == 0 ? "the router" : "tenant " + one.tenant_name, one.remedy);
  }
  // Other problems take over when these tables are fuller.
  if (const Use agents = agents_of(facts); !agents.reaches(kNearAgentLimitPercent))
    add({"store.agents", agents.used, agents.limit}, "the router", kMoreAgents);
  for (const Use& table : dataplane_tables(facts)) {
    if (table.reaches(kTableFillingPercent)) continue;
    add({"dataplane." + table.name, table.used, table.limit}, "the router",
        remedy_for_table(table));
  }
}

void drain_inherited(const Facts& facts, Found& found) {
  if (facts.inherited_drains.empty()) return;
  const std::string& name = facts.inherited_drains.front();
  const std::size_t others = facts.inherited_drains.size() - 1;
  found.add("drain",
            fmt::format("{} has restarted and is still drained, so it gets no new requests{}", name,
                        others == 0 ? "" : fmt::format(" (and {} more)", others)),
            fmt::format("sluice agent drain --stop {0}; or, to keep the drain: sluice agent drain "
                        "{0}",
                        name));
}

void overload(const Facts& facts, Found& found) {
  const std::uint64_t dropped = facts.status.renewals().dropped();
  if (dropped == 0) return;
  found.add("overload",
            fmt::format("{} requests and heartbeats per second are dropped because of overload: "
                        "new agents must wait, and dead agents are detected late",
                        with_commas(dropped)));
}

// Whether a pass without agents is unlikely to be needed again: even a monthly job would have used
// it by now, or it was issued for a single short task.
bool seems_abandoned(const api::PassInUse& pass) {
  constexpr std::uint64_t kDayS = 86'400;
  return pass.has_idle_s() &&
         (pass.idle_s() > 35 * kDayS || pass.expires_s() - pass.issued_s() <= kDayS);
}

void add_expiring_passes(const Facts& facts, bool abandoned, Found& found) {
  constexpr unsigned kMostNamed = 10;
  unsigned named = 0;
  for (const auto& pass : facts.ending_passes.passes()) {
    if (seems_abandoned(pass) != abandoned) continue;
    if (named++ == kMostNamed) {
      found.add("passes", "more passes expire soon", "sluice pass list --ending");
      return;
    }
    std::string message =
        fmt::format("the validity of pass {} of {} ends at {}", pass.id(), pass.service(),
                    agent::pass_date_text(static_cast<std::uint32_t>(pass.expires_s())));
    std::string remedy = "sluice pass renew FILE";
    if (pass.has_idle_s()) {
      message += fmt::format("; it was last used {} ago",
                             quantities::duration_text(pass.idle_s() * kNsPerSecond));
      remedy += fmt::format(
          "; if the pass has been replaced or is no longer needed: sluice revoke --tenant {} {}",
          pass.tenant(), pass.id());
    } else {
      message += ", and so do the leases of " + counted(pass.agents(), "agent");
    }
    found.add("passes", std::move(message), std::move(remedy));
  }
}

void pass_ends(const Facts& facts, Found& found) {
  add_expiring_passes(facts, false, found);
}

void unused_pass_expires(const Facts& facts, Found& found) {
  add_expiring_passes(facts, true, found);
}

// With a wrong clock, good passes seem to have ended.
void pass_ended(const Facts& facts, Found& found) {
  if (facts.recent["ended_passes"].growth == 0 || facts.recent["wrong_times"].growth != 0) return;
  found.add("passes", "agents are rejected because their pass has expired");
}

void seal_needed(const Facts& facts, Found& found) {
  if (facts.recent["unsealed"].growth != 0)
    found.add("sealing", "agents are rejected because they cannot seal (encrypt) their calls");
}

void payloads_readable(const Facts& facts, Found& found) {
  for (const std::string& tenant : facts.readable_for_rules) {
    found.add("sealing",
              fmt::format("tenant {}: its payloads are authenticated but not encrypted, because a "
                          "content rule reads them",
                          tenant),
              fmt::format("remove the rules with a payload pattern, or confirm this with: sluice "
                          "config set tenants.{}.seal-readable true",
                          tenant));
  }
}

// Names the next step of the first tenant that has one.
void calls_in_clear(const Facts& facts, Found& found) {
  const auto has_step = [](const api::Tenant& tenant) {
    if (!tenant.has_key() || tenant.can_seal() + tenant.cannot_seal() + tenant.seal_unknown() == 0)
      return false;
    // Those that are unknown are being asked.
    return tenant.seal() == "off" || tenant.seal_readable() ||
           (tenant.seal() == "offered" && tenant.seal_unknown() == 0);
  };
  const auto& tenants = facts.tenants.tenants();
  const auto first = std::ranges::find_if(tenants, has_step);
  if (first == tenants.end()) return;
  const auto others = std::count_if(first + 1, tenants.end(), has_step);
  const auto add = [&](const std::string& state, std::string remedy) {
    found.add(
        "sealing",
        fmt::format("tenant {}: {}{}", first->name(), state,
                    others == 0 ? "" : fmt::format(" ({} more can be made stricter)", others)),
        std::move(remedy));
  };
  const auto step_to = [&](std::string_view seal) {
    return fmt::format(
        "sluice config check --seal {0}; then, on all routers: sluice config set "
        "tenants.{1}.seal {0}",
        seal, first->name());
  };
  if (first->seal() == "off") {
    add("its calls are not encrypted", step_to("offered"));
  } else if (first->seal() == "required" ||
             (first->seal_readable() && first->seal_unknown() != 0)) {
    add("its payloads are authenticated but not encrypted",
        fmt::format("unless its content rules must read payloads: sluice config set "
                    "tenants.{}.seal-readable false",
                    first->name()));
  } else if (first->cannot_seal() == 0) {
    add("all its agents on this router support encryption, but plaintext calls are still accepted",
        step_to("required"));
  } else {
    add(counted(first->cannot_seal(), "agent") + " cannot seal",
        fmt::format("give a pass and the current library to the agents listed by: sluice agent "
                    "list --tenant {} --cannot-seal",
                    first->id()));
  }
}

constexpr Alert kNearLimits{.name = "SluiceNearAgentLimits", .after = "15m", .bridges_gaps = true};
constexpr Alert kNearCapacity{
    .name = "SluiceNearCapacity", .after = "15m", .labels = "table", .bridges_gaps = true};
constexpr Alert kDeadAgentsStay{.name = "SluiceDeadAgentsStay",
                                .after = "15m",
                                .also = "increase(sluice_lease_excuses_total[5m]) > 0",
                                .also_when = "lease expiry is suspended at least every 5 minutes"};

// clang-format off
constexpr Row kRows[] = {
    {"agents_full", Severity::kHarms, kNearLimits,
     "The router has reached its agent limit and rejects new agents",
     kMoreAgents, agents_full},
    {"near_limit", Severity::kNote, kNearLimits,
     "Agents are at 95 % of their limit, or heartbeats or requests at 80 %",
     "raise the limit", near_limit},
    {"near_capacity", Severity::kNote, kNearCapacity,
     "A tenant or the router needs 80 % of a quota or of a table",
     "`sluice status` names the table and the remedy", near_capacity},
    {"drain_inherited", Severity::kNote, {"SluiceDrainInherited", "15m"},
     "A new process has taken the name of a drained replica, and is drained too",
     "end the drain with `sluice agent drain --stop AGENT`, or confirm it without --stop",
     drain_inherited},
    {"overload", Severity::kHarms, kDeadAgentsStay,
     "Requests and heartbeats are dropped because the control plane is overloaded",
     "no action is needed if many agents have just started; otherwise `sluice drops` names the "
     "port, and `sluice status` the limit that is reached", overload},
    {"pass_ends", Severity::kHarms, {"SluicePassEnds", "10m"},
     "A pass in use is in the last fifth of its lifetime and expires within 14 days",
     "renew it with `sluice pass renew FILE`", pass_ends},
    {"unused_pass_expires", Severity::kNote, {},
     "A pass without agents expires soon, and either has been idle for 35 days or was issued for "
     "at most one day",
     "if it is still needed, renew it with `sluice pass renew FILE`", unused_pass_expires},
    {"pass_ended", Severity::kHarms, {"SluicePassEnded", "1m"},
     "Agents are rejected because their pass has expired",
     "the log names the pass; renew it with `sluice pass renew FILE`", pass_ended},
    {"seal_needed", Severity::kHarms, {"SluiceSealNeeded", "1m"},
     "Agents are rejected because their tenant or pass requires sealing (end-to-end encryption), "
     "which they do not support",
     "the log names the agents in event=request_refused; give them a pass and the current library",
     seal_needed},
    {"payloads_readable", Severity::kNote, {},
     "A tenant's payloads are authenticated but not encrypted, because a content rule reads them",
     "remove the rule, or set tenants[].seal-readable to confirm this", payloads_readable},
    {"calls_in_clear", Severity::kNote, {},
     "A tenant with agents does not require sealed (encrypted) calls, or leaves payloads "
     "readable; only `sluice doctor` reports this",
     "take the next step towards `seal: required`", calls_in_clear},
};
// clang-format on

}  // namespace
}  // namespace fleet

std::span<const Row> agent_rows() {
  return fleet::kRows;
}

}  // namespace sluice::health
