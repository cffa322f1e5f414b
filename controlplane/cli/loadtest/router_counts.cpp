#include "controlplane/cli/loadtest/router_counts.hpp"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "controlplane/cli/loadtest/worker_counts.hpp"
#include "controlplane/cli/shell/client.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/link/drop_reason.hpp"

namespace sluice::cli::load_run {
namespace {

constexpr std::chrono::seconds kCountersTimeout{10};

// This includes the members of a bond.
bool uses_driver(const api::Port& port, std::string_view driver) {
  return port.driver() == driver || std::ranges::any_of(port.nics(), [&](const api::Nic& nic) {
           return nic.driver() == driver;
         });
}

// A dataplane of release 0.5.0 or earlier does not count the overflows of AF_PACKET rings.
bool counts_ring_overflows(const Context& c, const api::Port& port) {
  api::ListPortsRequest request;
  request.set_port(port.name());
  const auto reply = Client(c.client.socket(), kCountersTimeout).call(request);
  if (!reply || reply->ports().empty()) return false;
  for (const api::Nic& nic : reply->ports(0).nics())
    for (const api::DriverCounter& counter : nic.counters())
      if (counter.name() == "rx_ring_overflows") return true;
  return false;
}

// The drivers that are named here have their receive queues in the kernel.
loadtest::Overflows overflows_of(const Context& c, const api::Port& port) {
  using loadtest::Overflows;
  if (uses_driver(port, "net_tap"))
    return c.args.has("files") || c.args.has("in") ? Overflows::kUnknown : Overflows::kImplied;
  const bool is_unknown = uses_driver(port, "net_af_xdp") ||
                          (uses_driver(port, "net_af_packet") && !counts_ring_overflows(c, port));
  return is_unknown ? Overflows::kUnknown : Overflows::kCounted;
}

bool has_counted_within(const api::Port& port, std::uint64_t ns) {
  // A dataplane of release 0.4.0 or earlier does not report the age of its counters.
  if (port.nics().empty()) return ns > 1200 * kNsPerMs;
  return std::ranges::all_of(port.nics(),
                             [&](const api::Nic& nic) { return nic.counters_age_ns() < ns; });
}

}  // namespace

void add_ingress(const api::PortStats& stats, loadtest::RouterCounts& to) {
  const api::PortCounters& counters = stats.counters();
  std::uint64_t discarded = 0;
  for (const api::DropCount& drop : counters.drops()) {
    if (drop.reason() == info(DropReason::kOverload).label) {
      discarded += drop.count();
    } else if (!drop.reason().ends_with("_full") && drop.reason() != "no_buffer") {
      to.rejected += drop.count();
    }
  }
  // Heartbeats and other messages for the router itself do not belong to the test.
  const std::uint64_t others = counters.punted() + counters.answered();
  to.received += counters.messages() - std::min(counters.messages(), others + discarded);
  to.forwarded += counters.forwarded();
  to.overflows += discarded + (stats.has_losses() ? stats.losses().rx_overflows() : stats.missed());
}

std::optional<loadtest::RouterCounts> router_counts(const Context& c, const Tested& router) {
  const auto stats = Client(c.client.socket(), kCountersTimeout).call(api::StatsRequest{});
  if (!stats) return std::nullopt;
  const bool has_replies = c.args.has("replies");
  loadtest::RouterCounts counts{.instance = stats->dataplane_instance()};
  for (const api::PortStats& port : stats->ports()) {
    const bool is_in = port.port() == router.in.name();
    const bool is_out = port.port() == router.out.name();
    if (!is_in && !is_out) continue;
    if (is_in || has_replies) {
      add_ingress(port, counts);
      counts.counting = std::max(counts.counting, overflows_of(c, is_in ? router.in : router.out));
    }
    if (is_out || has_replies) counts.unsent += port.losses().tx_errors();
    if (!port.link_up()) ++counts.links_down;
  }
  return counts;
}

void wait_for_nic_counters(const Context& c, const Tested& router) {
  constexpr std::uint64_t kLongestWaitNs = 3 * kNsPerSecond;
  Client client(c.client.socket(), kCountersTimeout);
  const std::uint64_t begin_ns = monotonic_ns();
  for (std::uint64_t waited_ns = 0; waited_ns < kLongestWaitNs;) {
    c.environment.sleep(std::chrono::milliseconds(100));
    waited_ns = monotonic_ns() - begin_ns;
    const auto is_stale = [&](const api::Port& port) {
      return (port.name() == router.in.name() || port.name() == router.out.name()) &&
             !has_counted_within(port, waited_ns);
    };
    const auto reply = client.call(api::ListPortsRequest{});
    if (!reply || std::ranges::none_of(reply->ports(), is_stale)) return;
  }
}

void serve_counts(const Context& c, const Tested& router, int socket,
                  std::chrono::milliseconds timeout) {
  using loadtest::CountsRequest;
  pollfd readable{socket, POLLIN, 0};
  if (::poll(&readable, 1, static_cast<int>(timeout.count())) <= 0) return;
  CountsRequest request = CountsRequest::kWorkers;
  if (::recv(socket, &request, 1, 0) != 1) return;
  if (request == CountsRequest::kWorkers) {
    const loadtest::WorkerCounts counts = worker_counts(c, router.in);
    ::send(socket, counts.data(), counts.size() * sizeof(loadtest::WorkerCount), MSG_NOSIGNAL);
    return;
  }
  if (request == CountsRequest::kSettled) wait_for_nic_counters(c, router);
  const auto counts = router_counts(c, router);
  const loadtest::RouterCounts answer = counts.value_or(loadtest::RouterCounts());
  ::send(socket, &answer, counts ? sizeof answer : 0, MSG_NOSIGNAL);
}

}  // namespace sluice::cli::load_run
