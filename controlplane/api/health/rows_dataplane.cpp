// Rows for the dataplane: its process and workers, its tables, and what it drops.
#include <fmt/format.h>

#include <algorithm>

#include "controlplane/api/health/facts.hpp"
#include "controlplane/api/health/stuck_ports.hpp"
#include "controlplane/api/health/table.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/quantities.hpp"

namespace sluice::health {
namespace forwarder {
namespace {

using quantities::counted;
using quantities::duration_text;
using quantities::percent_text;
using quantities::with_commas;

constexpr unsigned kHangsSeconds = 5;

void dataplane_down(const Facts& facts, Found& found) {
  if (facts.status.has_dataplane()) return;
  const std::string& detail = facts.status.link().detail();
  found.add("dataplane", detail.empty() ? "not connected" : "not connected: " + detail);
}

void dataplane_hangs(const Facts& facts, Found& found) {
  const auto& link = facts.status.link();
  if (!facts.status.has_dataplane() || !link.stalled()) return;
  found.add("dataplane",
            "has not responded for " + duration_text(link.dataplane_heartbeat_age_ns()));
}

void dataplane_not_ready(const Facts& facts, Found& found) {
  const auto& link = facts.status.link();
  if (link.state() != api::LINK_SYNCING || link.stalled()) return;
  if (link.state_since_ns() < kHangsSeconds * kNsPerSecond) return;
  found.add("dataplane", fmt::format("has not loaded all routes after {}: {}",
                                     duration_text(link.state_since_ns()), link.detail()));
}

void worker_hangs(const Facts& facts, Found& found) {
  if (facts.status.link().stalled()) return;
  for (const auto& worker : facts.status.dataplane().workers()) {
    const unsigned still = facts.recent[key_of("loops", std::to_string(worker.core()))].still;
    if (still < kHangsSeconds) continue;
    found.add("dataplane", fmt::format("the worker on core {} has not polled its ports for {} s",
                                       worker.core(), still));
  }
}

// Workers that sleep when they are idle are meant to share their cores.
void worker_loses_core(const Facts& facts, Found& found) {
  constexpr std::uint64_t kWindowNs = kTrendSeconds * kNsPerSecond;
  if (facts.status.dataplane().adaptive()) return;
  for (const auto& worker : facts.status.dataplane().workers()) {
    const Trend waited = facts.recent[key_of("waited_ns", std::to_string(worker.core()))];
    if (!waited.keeps_growing() || waited.growth * 20 <= kWindowNs) continue;
    found
        .add("dataplane", fmt::format("other programs take core {} from its worker for {} of the "
                                      "time",
                                      worker.core(), percent_text(waited.growth, kWindowNs)))
        .labels = {{"worker", std::to_string(worker.index())},
                   {"core", std::to_string(worker.core())}};
  }
}

void worker_overloaded(const Facts& facts, Found& found) {
  for (const auto& port : facts.status.dataplane().ports()) {
    for (const auto& worker : facts.status.dataplane().workers()) {
      const std::string core = std::to_string(worker.core());
      const Trend discarded = facts.recent[key_of("discarded", key_of(port.name(), core))];
      if (!discarded.keeps_growing()) continue;
      const std::uint64_t frames = facts.recent[key_of("frames", key_of(port.name(), core))].growth;
      found
          .add("port " + port.name(),
               fmt::format("the worker on core {} is overloaded: it discarded {} in {} s, {} of "
                           "its frames",
                           core, counted(discarded.growth, "message"), kTrendSeconds,
                           percent_text(discarded.growth, std::max(frames, discarded.growth))))
          .labels = {{"port", port.name()}, {"core", core}};
    }
  }
}

void add_tables(const Facts& facts, bool are_full, Found& found) {
  for (const Use& table : dataplane_tables(facts)) {
    if (!table.reaches(kTableFillingPercent) || table.reaches(95) != are_full) continue;
    found
        .add(table.name,
             fmt::format("the table is {} full: {} of {}", percent_text(table.used, table.limit),
                         with_commas(table.used), with_commas(table.limit)),
             remedy_for_table(table))
        .labels = {{"table", table.name}};
  }
}

void table_full(const Facts& facts, Found& found) {
  add_tables(facts, true, found);
}

void table_filling(const Facts& facts, Found& found) {
  add_tables(facts, false, found);
}

void buffers_low(const Facts& facts, Found& found) {
  if (!facts.recent["few_buffers"].holds()) return;
  if (const std::uint64_t in_pool = facts.recent["pool_mbufs"].value; in_pool != 0) {
    found.add("buffers", fmt::format("only {} of {} are free on one NUMA node",
                                     with_commas(facts.recent["pool_mbufs_free"].value),
                                     with_commas(in_pool)));
    return;
  }
  const auto& tables = facts.status.dataplane().tables();
  found.add("buffers", fmt::format("only {} of {} are free", with_commas(tables.mbufs_free()),
                                   with_commas(tables.mbufs())));
}

void rules_not_in_use(const Facts& facts, Found& found) {
  if (!facts.rules_fault.empty()) found.add("rules", facts.rules_fault);
}

// If so, the row port_stuck already explains why the egress queues are full.
bool only_stuck_ports_are_congested(const Facts& facts) {
  const auto stuck = stuck_ports(facts);
  const auto is_overloaded = [&](const api::Port& port) {
    return facts.recent[key_of("queued", port.name())].keeps_growing() &&
           std::ranges::find(stuck, port.name(), &StuckPort::port) == stuck.end();
  };
  return !stuck.empty() && std::ranges::none_of(facts.status.dataplane().ports(), is_overloaded);
}

// Without a route or a next hop, the recipient may exist but be out of this router's reach.
bool is_caused_by_missing_service(const Facts& facts, std::string_view reason) {
  return is_drop_without_recipient(reason) && facts.agents_without_route == 0 &&
         facts.dead_next_hops.empty() &&
         (facts.jobs.has_vanished || !facts.jobs.unserved_tenants.empty() ||
          std::ranges::count(facts.troubled_services.services(), api::HEALTH_MISSING,
                             &api::ServiceRow::health) != 0);
}

// Every agent that ends or moves costs a few messages, so only a steady loss counts.
template <bool kOfMissingService>
void steady_drops(const Facts& facts, Found& found) {
  const std::uint64_t messages = facts.recent["messages"].growth;
  for (const DropKind& kind : facts.drop_kinds) {
    const Trend dropped = facts.recent[key_of("dropped", kind.reason)];
    if (!dropped.keeps_growing() || dropped.growth <= kTrendSeconds) continue;
    if (dropped.growth * 100 <= messages) continue;
    if (is_caused_by_missing_service(facts, kind.reason) != kOfMissingService) continue;
    if (kind.reason == "overload") continue;  // The row worker_overloaded names the place.
    if (kind.reason == "egress_full" && only_stuck_ports_are_congested(facts)) continue;
    Finding& finding = found.add(
        "drops " + kind.reason,
        fmt::format("{}: {} of {} dropped in {} s", kind.text, with_commas(dropped.growth),
                    counted(std::max(messages, dropped.growth), "message"), kTrendSeconds),
        kind.remedy);
    finding.labels = {{"reason", kind.reason}};
  }
}

constexpr Alert kWorkerLosesCore{
    .name = "SluiceWorkerLosesCore", .after = "5m", .labels = "worker, core", .bridges_gaps = true};
constexpr Alert kWorkerOverloaded{
    .name = "SluiceWorkerOverloaded", .after = "5m", .labels = "port, core", .bridges_gaps = true};
constexpr Alert kTableNearlyFull{"SluiceTableNearlyFull", "5m", "table"};
constexpr Alert kMessagesDropped{
    .name = "SluiceMessagesDropped", .after = "5m", .labels = "reason", .bridges_gaps = true};

// clang-format off
constexpr Row kRows[] = {
    {"dataplane_down", Severity::kStops, {"SluiceDataplaneNotReady"},
     "The dataplane is not connected",
     "systemctl start sluice-dataplane", dataplane_down},
    {"dataplane_hangs", Severity::kStops, {"SluiceDataplaneNotReady"},
     "The dataplane does not respond",
     "systemctl restart sluice-dataplane", dataplane_hangs},
    {"dataplane_not_ready", Severity::kHarms, {"SluiceDataplaneNotReady"},
     "The dataplane has been loading its routes for more than 5 s",
     "with millions of agents, wait; otherwise see the logs of both processes",
     dataplane_not_ready},
    {"worker_hangs", Severity::kStops, {"SluiceWorkerHangs", "1m"},
     "A worker has not polled its ports for 5 s",
     "stop the other programs on its core, or: systemctl restart sluice-dataplane", worker_hangs},
    {"worker_loses_core", Severity::kHarms, kWorkerLosesCore,
     "Other programs take more than 5 % of the core of a worker that polls",
     "`sluice doctor` says how to isolate the core", worker_loses_core},
    {"worker_overloaded", Severity::kHarms, kWorkerOverloaded,
     "A worker keeps discarding data because it cannot keep up with a port",
     "add workers, or make content rules cheaper; `sluice stats --watch` shows each worker's load",
     worker_overloaded},
    {"table_full", Severity::kHarms, kTableNearlyFull,
     "A table of the dataplane is 95 % full",
     "raise its limit, and restart the dataplane", table_full},
    {"table_filling", Severity::kNote, kTableNearlyFull,
     "A table of the dataplane is 90 % full",
     "raise its limit, and restart the dataplane", table_filling},
    {"buffers_low", Severity::kHarms, {"SluiceBuffersNearlyUsedUp"},
     "Less than 5 % of the packet buffers are free",
     "raise dataplane.mbufs, then: systemctl restart sluice-dataplane", buffers_low},
    {"rules_not_in_use", Severity::kHarms, {"SluiceRulesNotInUse", "5m"},
     "The dataplane does not use the configured content rules",
     "correct the named rule, reinstall sluice-rules if it cannot run, or replace a dataplane that "
     "is too old", rules_not_in_use},
    {"messages_dropped", Severity::kHarms, kMessagesDropped,
     "More than 1 % of the messages, and more than one a second, keep being dropped for one reason",
     "`sluice drops` shows the remedy for each reason", steady_drops<false>},
    {kNoRecipient, Severity::kNote, {},
     "Messages keep being dropped for lack of a recipient while a called service has no replica",
     "start the service", steady_drops<true>},
};
// clang-format on

}  // namespace
}  // namespace forwarder

bool is_drop_without_recipient(std::string_view reason) {
  return reason == "unknown_destination" || reason == "empty_group" || reason == "hold_expired" ||
         reason == "hold_full";
}

std::span<const Row> dataplane_rows() {
  return forwarder::kRows;
}

}  // namespace sluice::health
