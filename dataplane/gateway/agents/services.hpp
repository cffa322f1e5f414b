// Groups the parts of the gateway that all HTTP and WebSocket clients share. They have no sockets,
// and must outlive the connections. Use it from one thread only.
#pragma once

#include "dataplane/gateway/agents/expired_passes.hpp"
#include "dataplane/gateway/agents/pool.hpp"
#include "dataplane/gateway/agents/users_pass_monitor.hpp"
#include "dataplane/gateway/common/call_log.hpp"
#include "dataplane/gateway/sign_in/sign_in.hpp"

namespace sluice::gateway {

struct Services {
  // The first three arguments must outlive the services. The limits may change.
  Services(const config::GatewayLimits& limits, Clock& clock, RouterConnection& link,
           PortRange ports = {})
      : checks(limits, clock),
        sign_in(clock, checks),
        calls(clock),
        expired_passes(clock),
        pool(limits, clock, link, checks, ports) {}

  CheckLimits checks;
  SignIn sign_in;
  CallLog calls;
  ExpiredPasses expired_passes;
  AgentPool pool;
  UsersPassMonitor users_pass_monitor{pool, sign_in};
  // After the main loop has stalled, this holds the start of the stall while the server reads the
  // frames that arrived during it.
  std::optional<std::uint64_t> stalled_since_ns;
};

}  // namespace sluice::gateway
