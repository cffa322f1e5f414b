// Chooses cores for a traffic generator on the router's machine: on the NUMA node of the
// generator's NIC, and apart from the router's workers. One thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "config/os/machine.hpp"

namespace sluice::cli::load_run {

struct CoreRequest {
  config::CoreSet workers;
  std::string device;  // of the generator; may be empty
  std::uint32_t link_mbps = 0;
  bool is_pktgen = false;
  config::CoreSet given;  // by the user, for sending and receiving
};

struct GeneratorCores {
  config::CoreSet traffic;            // send and receive; never empty
  std::optional<std::uint32_t> main;  // for Pktgen's other threads, if a core is left
  config::CoreSet shared;  // those of `traffic` that run a worker, or whose hyperthread does
};

GeneratorCores choose_cores(const config::Machine& machine, const CoreRequest& request);

}  // namespace sluice::cli::load_run
