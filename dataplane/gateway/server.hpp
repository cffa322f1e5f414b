// Runs the gateway's main thread, which owns the TLS sockets, the memory shared with the router,
// the clock and the signals. It reads the router's ring before any socket, so that clients cannot
// delay the agents' heartbeats.
#pragma once

#include <memory>
#include <string>

#include "config/gateway.hpp"
#include "config/process/log.hpp"
#include "sluice/base/result.hpp"

namespace sluice::gateway {

class Server {
 public:
  // Opens the listening sockets, and blocks the signals that run() handles. The configuration
  // `file` is read again after SIGHUP.
  static Result<std::unique_ptr<Server>> create(config::Gateway settings, std::string file,
                                                const ProcessLog& log);
  virtual ~Server() = default;

  // Returns after SIGTERM or SIGINT, once the open calls have ended or the drain time has passed.
  virtual void run() = 0;
};

}  // namespace sluice::gateway
