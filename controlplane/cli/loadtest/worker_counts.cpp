#include "controlplane/cli/loadtest/worker_counts.hpp"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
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

void serve_worker_counts(const Context& c, const api::Port& port, int socket,
                         std::chrono::milliseconds timeout) {
  pollfd readable{socket, POLLIN, 0};
  if (::poll(&readable, 1, static_cast<int>(timeout.count())) <= 0) return;
  if (char request = 0; ::recv(socket, &request, 1, 0) != 1) return;
  const loadtest::WorkerCounts counts = worker_counts(c, port);
  ::send(socket, counts.data(), counts.size() * sizeof(loadtest::WorkerCount), MSG_NOSIGNAL);
}

}  // namespace sluice::cli::load_run
