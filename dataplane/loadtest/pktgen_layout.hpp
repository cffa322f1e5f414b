// Assigns cores to the ports of Pktgen-DPDK, with one -m option for each port. Each core has its
// own receive and transmit queue on the ports that it serves. Plain values; any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "config/os/machine.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::loadtest {

// Pktgen changed its threading model in release 24.05.1.
enum class PktgenModel : std::uint8_t {
  // A thread can serve several ports. All threads share one transmit timer, so a thread that served
  // only the receiving port would use up the senders' turns.
  kSharedTimer,
  // A thread serves one port and has its own timer, which skips the bursts that it has missed.
  kPortPerThread,
};

struct PktgenOptions {
  std::string program;
  PktgenModel model = PktgenModel::kPortPerThread;
  std::string in;
  std::string out;
  config::CoreSet cores;        // that may send and receive; at least one
  std::uint32_t main_core = 0;  // of its other threads, one of which never sleeps
  bool huge_pages = false;
  std::uint64_t free_mb = UINT64_MAX;  // of the kind of memory that Pktgen will use
  int router = 0;                      // process id of the router if it is on this machine, or 0
  bool is_promiscuous = true;
  std::optional<MacAddress> source_mac;  // replaces those of the capture
  bool reports_links = true;  // false once a link that was reported as down has carried messages
};

struct PktgenLayout {
  int sending_port = 0;
  int receiving_port = 0;
  // The core of each traffic thread. The first `senders` threads send, and the last `receivers`
  // threads receive.
  std::vector<std::uint32_t> threads;
  std::size_t senders = 1;
  std::size_t receivers = 1;
  unsigned memory_mb = 0;
  std::string lcores_option;
  std::vector<std::string> port_options;

  config::CoreSet cores() const { return {threads.begin(), threads.end()}; }
};

// Leaves out the cores for which there are no queues or no memory.
PktgenLayout lay_out(const PktgenOptions& options);

}  // namespace sluice::loadtest
