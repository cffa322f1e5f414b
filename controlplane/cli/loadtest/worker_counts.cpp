#include "controlplane/cli/loadtest/worker_counts.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "controlplane/cli/shell/client.hpp"

namespace sluice::cli::load_run {
namespace {

// A worker also counts the messages that it could not pass to the responsible worker.
std::uint64_t processed(const api::PortCounters& counters) {
  std::uint64_t messages = counters.messages();
  for (const api::DropCount& drop : counters.drops())
    if (drop.reason() == "dispatch_full") messages -= std::min(messages, drop.count());
  return messages;
}

}  // namespace

loadtest::WorkerCounts worker_counts(const Context& c, const api::Port& port) {
  const auto stats = Client(c.client.socket(), std::chrono::seconds(10)).call(api::StatsRequest{});
  if (!stats) return {};
  loadtest::WorkerCounts counts;
  for (const api::WorkerStats& worker : stats->workers()) {
    if (std::count(port.workers().begin(), port.workers().end(), worker.index()) == 0) continue;
    counts.push_back({.worker = worker.index(), .core = worker.core()});
    for (const api::PortStats& counted : worker.ports())
      if (counted.port() == port.name()) counts.back().messages = processed(counted.counters());
  }
  return counts;
}

}  // namespace sluice::cli::load_run
