// What all connections of a gateway share, and what its metrics are read from. It outlives the
// connections. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <string>
#include <string_view>

#include "config/gateway.hpp"
#include "dataplane/gateway/agents/services.hpp"
#include "dataplane/gateway/codec/codec.hpp"

namespace sluice::gateway {

class Connection;

// The settings may change.
struct ServerState {
  const config::Gateway& settings;
  Services& services;
  AgentPool& pool = services.pool;
  Codec& codec;
  std::function<std::uint64_t()> log_lost = [] { return 0U; };
  std::function<std::uint64_t()> log_waits_ns = [] { return 0U; };
  bool is_attached = false;
  bool has_stop_signal = false;
  // Once the port is closed, a connection waits so long for a request that may be on its way.
  std::uint64_t last_request_ns = 100 * kNsPerMs;
  bool reload_failed = false;
  std::uint64_t certificate_ends_s = 0;
  std::uint64_t certificate_lasts_s = 0;
  bool certificate_is_foreign = false;
  std::size_t connections = 0;
  std::list<Connection*> strangers = {};  // have no good pass; the oldest first
  std::uint64_t date_s = 0;
  std::string date = {};  // the header for that second
  RateLimit proxy_warnings{1, 10 * kNsPerSecond};

  // The health check fails, and each response ends its connection.
  bool is_stopping() const noexcept { return has_stop_signal || pool.is_draining(); }
  // Returns why the health check fails, or an empty text.
  std::string_view health_problem() const noexcept {
    if (!is_attached) return "no router";
    if (is_stopping()) return "stopping";
    return pool.is_out_of_service() ? "out of service" : "";
  }
};

}  // namespace sluice::gateway
