#include "dataplane/loadtest/pktgen_layout.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <string_view>

#include "dataplane/loadtest/devices.hpp"
#include "sluice/base/text.hpp"

namespace sluice::loadtest {
namespace {

// With a shared timer, Pktgen needs this for each core, because each queue has its own buffers.
constexpr unsigned kPktgenMemoryMb = 3072;

// DPDK numbers NICs by their addresses, and virtual devices after them in the order given.
bool is_before(const std::string& device, const std::string& other) {
  if (is_virtual_device(device) || is_virtual_device(other)) return is_virtual_device(other);
  const auto address = [](const std::string& of) {
    const std::string name = lower_case(of.substr(0, of.find(',')));
    return std::ranges::count(name, ':') == 1 ? "0000:" + name : name;
  };
  return address(device) < address(other);
}

std::size_t queues_of(const std::string& device) {
  constexpr std::size_t kMost = 8;  // Pktgen 24.10 has a fixed number of buffers for each port
  if (!is_virtual_device(device) || device.starts_with("net_null")) return kMost;
  for (const std::string_view key : {",queues=", ",qpairs="}) {
    if (const auto at = device.find(key); at != std::string::npos)
      return std::clamp<std::size_t>(std::strtoul(&device[at + key.size()], nullptr, 10), 1, kMost);
  }
  return 1;
}

// Newer releases accept only a single range. Older ones need separate ranges for receiving and
// sending, or some threads get no transmit queue and crash when they answer ARP.
std::string thread_range(PktgenModel model, std::size_t first, std::size_t last) {
  if (first == last) return std::to_string(first);
  return model == PktgenModel::kSharedTimer ? fmt::format("[{0}-{1}:{0}-{1}]", first, last)
                                            : fmt::format("[{}-{}]", first, last);
}

}  // namespace

PktgenLayout lay_out(const PktgenOptions& options) {
  const bool has_two_ports = options.in != options.out;
  const bool shares_timer = options.model == PktgenModel::kSharedTimer;
  const std::size_t cores = options.cores.size();
  PktgenLayout layout{.threads = {options.cores.begin(), options.cores.end()}};
  if (has_two_ports) {
    layout.sending_port = is_before(options.in, options.out) ? 0 : 1;
    layout.receiving_port = 1 - layout.sending_port;
  }
  if (has_two_ports && !shares_timer) {
    layout.senders = std::clamp<std::size_t>(cores / 2, 1, queues_of(options.in));
    layout.receivers = std::clamp<std::size_t>(cores - layout.senders, 1, queues_of(options.out));
    layout.threads.resize(layout.senders + layout.receivers, options.main_core);
  } else {
    const std::size_t fit = shares_timer ? options.free_mb / kPktgenMemoryMb : cores;
    layout.senders = layout.receivers = std::clamp<std::size_t>(
        fit, 1, std::min({cores, queues_of(options.in), queues_of(options.out)}));
    layout.threads.resize(layout.senders);
  }
  layout.memory_mb = kPktgenMemoryMb * static_cast<unsigned>(shares_timer ? layout.senders : 1);
  layout.lcores_option = fmt::format("--lcores=0@{}", options.main_core);
  for (std::size_t i = 0; i < layout.threads.size(); ++i)
    layout.lcores_option += fmt::format(",{}@{}", i + 1, layout.threads[i]);
  const auto map_port = [&](int port, std::size_t last, std::size_t count) {
    const std::string range = thread_range(options.model, last - count + 1, last);
    layout.port_options.emplace_back("-m");
    layout.port_options.push_back(fmt::format("{}.{}", range, port));
  };
  map_port(layout.sending_port, layout.senders, layout.senders);
  if (has_two_ports) map_port(layout.receiving_port, layout.threads.size(), layout.receivers);
  return layout;
}

}  // namespace sluice::loadtest
