// Holds the state that all connections of a gateway share, from which the metrics are read. It
// outlives the connections. Use it from one thread only.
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

struct ServerState {
  const config::Gateway& settings;  // A reload changes the settings in place.
  Services& services;
  AgentPool& pool = services.pool;
  Codec& codec;
  // These return the number of lost log lines, and how long the log has been blocked.
  std::function<std::uint64_t()> log_lost = [] { return 0U; };
  std::function<std::uint64_t()> log_waits_ns = [] { return 0U; };
  bool is_attached = false;  // The gateway is attached to its router's port.
  bool has_stop_signal = false;
  // Once the listening port is closed, an idle connection waits this long for one more request.
  std::uint64_t last_request_ns = 100 * kNsPerMs;
  bool reload_failed = false;
  // The certificate expires at this Unix time, or this is 0 without one.
  std::uint64_t certificate_ends_s = 0;
  std::uint64_t certificate_lasts_s = 0;  // This is its whole validity period.
  bool certificate_is_foreign = false;    // The certificate does not match the host in gateway.url.
  std::size_t connections = 0;
  // These connections have no verified credential. The oldest comes first.
  std::list<Connection*> strangers = {};
  std::uint64_t date_s = 0;
  std::string date = {};  // The Date header is cached for the Unix time `date_s`.
  // This limits the warnings about a malformed X-Forwarded-For.
  RateLimit proxy_warnings{1, 10 * kNsPerSecond};

  // While this is true, the health check fails, and each response ends its connection.
  bool is_stopping() const noexcept { return has_stop_signal || pool.is_draining(); }
  // Returns why the health check fails, or an empty text.
  std::string_view health_problem() const noexcept {
    if (!is_attached) return "no router";
    if (is_stopping()) return "stopping";
    return pool.is_out_of_service() ? "out of service" : "";
  }
};

}  // namespace sluice::gateway
