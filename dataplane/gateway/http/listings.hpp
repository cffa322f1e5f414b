// What the routes remember for one agent: lists of capabilities, and the tools of MCP servers. A
// list is fetched once for all requests that want it, and is forgotten after a few seconds. One
// thread.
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

// A list that may still be on its way.
template <class List>
struct Awaited {
  bool is_ready = false;
  List list = {};
  std::optional<Failure> failure = std::nullopt;  // the list is then empty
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

// The first capabilities that a pass may call, behind a given name.
struct CapabilityList {
  std::vector<std::pair<std::string, std::uint64_t>> names;  // with the number of members
  std::string next;                                          // not empty: there may be more
  std::vector<std::string> silent;                           // routers

  std::string to_json() const;
};

// An argument that new clients repeat in a header.
struct MirroredArgument {
  std::string header;             // in lower case
  std::vector<std::string> path;  // within the arguments
};

struct Tool {
  std::string name;
  std::string listed_name;  // at /mcp
  std::string json;         // with that name
  std::vector<MirroredArgument> mirrored;
};
using ToolList = std::vector<Tool>;

// Returns NAME__TOOL, or if hosts of models would refuse that, a name that ends in a hash of it.
std::string listed_name_of(std::string_view server, std::string_view tool);
// Whether this may be a name of the second kind.
bool may_be_fitted(std::string_view listed_name);

class Listings {
 public:
  // Those of the exchange's agent. Only the agent may own them beyond a call.
  static std::shared_ptr<Listings> of(Exchange& exchange);
  Listings(Caller& caller, Clock& clock) : caller_(caller), clock_(clock) {}

  std::shared_ptr<Awaited<CapabilityList>> capabilities(const std::string& pattern,
                                                        const std::string& after);
  // The tools of one member of mcp/`server`, within 2 s.
  std::shared_ptr<Awaited<ToolList>> tools(const std::string& server);
  // The last list of that server that has arrived within some minutes, or null.
  std::shared_ptr<Awaited<ToolList>> last_tools(const std::string& server) const;
  // The MCP servers in a list for "mcp/*". While a router is silent, also those of the last list.
  std::vector<std::string> servers_in(const CapabilityList& list);
  // Logs that the tools or the card of this address are not used, once a minute.
  void log_left_out(const std::string& address, const Failure& why);

  // How to cancel the open calls of old MCP clients, which name them only by their id.
  std::multimap<std::string, std::function<void()>> old_calls;

 private:
  class CapabilityFetch;
  class ToolFetch;

  Caller& caller_;
  Clock& clock_;
  // The router limits the requests of the whole gateway, and heartbeats must get through.
  RateLimit lookups_{64, 10 * kNsPerMs};
  std::size_t tool_bytes_ = 0;
  std::vector<std::string> servers_;
  std::map<std::string, std::uint64_t> logged_ns_;
  std::map<std::string, std::shared_ptr<CapabilityFetch>> capabilities_;
  std::map<std::string, std::shared_ptr<ToolFetch>> tools_;  // by server
};

}  // namespace sluice::gateway
