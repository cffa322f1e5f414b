// A router without the kernel's network (router.kernel: false), as `sluice dev` runs it. Any
// thread; no state.
#pragma once

#include <string>

#include "config/config.hpp"

namespace sluice::config {

// Where its control plane receives the frames that the dataplane would otherwise pass to a host
// interface: a Unix socket for datagrams, with one Ethernet frame in each.
inline std::string host_socket(const Router& router) {
  return router.run_dir + "/host.sock";
}

// Whether this file is the valid configuration of such a router.
inline bool lacks_kernel(const std::string& file) {
  const auto config = load(file, Files::kSkip);
  return config && !config->router.kernel;
}

}  // namespace sluice::config
