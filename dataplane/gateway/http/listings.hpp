// Caches one agent's lists of capabilities, and owns its lists from MCP servers. A list of
// capabilities is fetched once for all requests that want it, and expires after a few seconds. Use
// it from one thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "dataplane/gateway/common/json.hpp"
#include "dataplane/gateway/http/exchange.hpp"
#include "sluice/base/rate_limit.hpp"

namespace sluice::gateway {

// Bridges report their status through this capability. It is not a service, so it is listed only on
// demand, and calls to it are left out of the statistics.
inline constexpr std::string_view kBridgeReports = "mcp/_bridges";

namespace mcp {
class ServerLists;
}

// Holds a list that is being fetched, and wakes the requests that wait for it.
template <class List>
struct Awaited {
  bool is_ready = false;
  List list = {};
  std::optional<Failure> failure = std::nullopt;  // After a failure, the list is empty.
  std::vector<std::weak_ptr<Timer>> waiting = {};

  // Returns false if the list is ready; otherwise `timer` runs as soon as it is.
  bool wakes(const std::shared_ptr<Timer>& timer) {
    if (!is_ready) waiting.emplace_back(timer);
    return !is_ready;
  }
  void finish(std::optional<Failure> why) {
    is_ready = true;
    failure = std::move(why);
    if (failure) list = {};
    for (const auto& one : std::exchange(waiting, {}))
      if (const auto timer = one.lock()) timer->after(0);
  }
};

// Holds one page of the capabilities that a client may reach.
struct CapabilityList {
  // Each name comes with its number of replicas.
  std::vector<std::pair<std::string, std::uint64_t>> names;
  std::string next;                 // If this is set, there may be another page after this name.
  std::vector<std::string> silent;  // These routers did not answer, so the list may be incomplete.

  // The JSON omits the capabilities for which may_call() is false.
  std::string to_json(const FleetCaller& caller) const;
};

// Asks how many replicas a capability has in the whole cluster. `on_count` is called only if there
// are some, and all routers have answered.
std::unique_ptr<LookupHandle> count_replicas(FleetCaller& caller, const std::string& capability,
                                             std::function<void(std::uint64_t)> on_count);

class Listings {
 public:
  // Returns the listings of the exchange's agent, and creates them on first use. Do not store the
  // pointer, because they must be destroyed with the agent.
  static std::shared_ptr<Listings> of(Exchange& exchange);
  Listings(FleetCaller& caller, Clock& clock) : caller_(caller), clock_(clock) {}

  // Returns the page of names that match `pattern` and follow `after`, from the cache or the
  // router.
  std::shared_ptr<Awaited<CapabilityList>> capabilities(const std::string& pattern,
                                                        const std::string& after);
  // Logs, at most once a minute, that the tools or the agent card of this address are omitted.
  void log_left_out(const std::string& address, const Failure& why);

  std::shared_ptr<mcp::ServerLists> of_mcp;  // ServerLists::of() creates this object on first use.

 private:
  // Fetches one list from the router, and removes itself from `capabilities_` when it expires.
  class CapabilityFetch;

  FleetCaller& caller_;
  Clock& clock_;
  // The router limits the requests of the whole gateway, and heartbeats must get through.
  RateLimit lookups_{64, 10 * kNsPerMs};
  // The pending and recent fetches. A key consists of the pattern, a space and `after`.
  std::map<std::string, std::shared_ptr<CapabilityFetch>> capabilities_;
};

}  // namespace sluice::gateway
