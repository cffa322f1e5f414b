// The gateway's main thread: its sockets with TLS, the memory that it shares with the router, the
// clock and the signals. It reads the router's ring before any socket, so that clients cannot keep
// its agents from their heartbeats.
#pragma once

#include <memory>
#include <string>

#include "config/gateway.hpp"
#include "config/process/log.hpp"
#include "sluice/base/result.hpp"

namespace sluice::gateway {

class Server {
 public:
  // Listens, and blocks the signals that run() takes. `file` is read again after SIGHUP.
  static Result<std::unique_ptr<Server>> create(config::Gateway settings, std::string file,
                                                const ProcessLog& log);
  virtual ~Server() = default;

  // Returns after SIGTERM or SIGINT, when the open calls have ended or had their time.
  virtual void run() = 0;
};

}  // namespace sluice::gateway
