// What one agent remembers of MCP servers: their tools, prompts, resources and instructions. A list
// is fetched once for all requests that want it. Hosts list only once, so while a server is slow,
// busy or failing, its last list stands in for a new one. As the agent's only state of MCP, this
// also has the open calls of its old clients. A server may show each caller a different list, so
// every agent fetches its own, but equal lists are stored once. One thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "dataplane/gateway/http/listings.hpp"
#include "dataplane/gateway/mcp/bindings.hpp"
#include "dataplane/gateway/mcp/entries.hpp"
#include "dataplane/gateway/mcp/missing_functions.hpp"

namespace sluice::gateway::mcp {

struct OmittedEntry {
  std::string name;  // empty: not one entry, or it has none
  std::string why;

  friend bool operator==(const OmittedEntry&, const OmittedEntry&) = default;
};

struct ServerList {
  std::vector<ListEntry> entries;
  std::vector<OmittedEntry> left_out;  // the first 100
  bool is_of_app = false;              // The list has the tools of all replicas of an App.

  // Returns the entry that its server lists under this name, or nullptr.
  const ListEntry* find(std::string_view name) const;
  friend bool operator==(const ServerList&, const ServerList&) = default;
};
using AwaitedList = Awaited<std::shared_ptr<const ServerList>>;  // null only with a failure

inline constexpr std::size_t kMostInstructionBytes = 64 << 10;  // of one server, and of all

class ServerLists {
 public:
  enum class Need : std::uint8_t {
    kSoon,     // within 2 s, and not older than 10 s
    kToCall,   // This is like kSoon, but the entries may lack their JSON.
    kAtAll,    // within 30 s
    kToWatch,  // within 2 s. Servers may have a quota, so it can be a minute old
    kNew,      // The list is fetched after this request for it, within 30 s.
  };

  // Those of the exchange's agent. Only the agent may own them beyond a call.
  static std::shared_ptr<ServerLists> of(Exchange& exchange);
  ServerLists(Listings& listings, FleetCaller& caller, Clock& clock)
      : bindings(caller, clock), listings_(listings), caller_(caller), clock_(clock) {}

  // The list of one member of mcp/`server`, or the tools of all replicas of an App.
  std::shared_ptr<AwaitedList> list(const std::string& server, ListKind kind, Need need);
  // Returns the last tool list of an App, however old it is, or nullptr for other servers. Its
  // entries may lack their JSON.
  std::shared_ptr<const ServerList> last_of_app(const std::string& server) const;
  // Like list() with kNew, but starts from a response to tools/list that a replica has just sent.
  std::shared_ptr<AwaitedList> complete_tools(const std::string& server, const Part& response);
  // The servers in a list for "mcp/*". While a router is silent, also those of the last list.
  std::vector<std::string> servers_in(const CapabilityList& list);
  // Counts how often clients were given other tools of this server than before.
  std::uint64_t changes_of(const std::string& server) const;
  // A client has named this server, whose tools are being fetched. If it is not offered, that
  // counts as a call: nobody calls tools that are not listed, so nothing else would name it.
  void expect(const std::string& server);
  // The server's tools may have changed, so watchers should look sooner.
  void mark_stale(const std::string& server);

  // How to cancel the open calls of old clients, which name them only by their id.
  std::multimap<std::string, std::function<void()>> legacy_calls;
  // ToolRoutes keeps these between calls.
  Bindings bindings;
  MissingFunctions missing_functions;

 private:
  class Fetch;
  using Key = std::pair<std::string, ListKind>;
  static constexpr std::size_t kKinds = static_cast<std::size_t>(ListKind::kInstructions) + 1;

  Listings& listings_;
  FleetCaller& caller_;
  Clock& clock_;
  std::array<std::size_t, kKinds> bytes_ = {};  // of memory
  std::size_t draft_bytes_ = 0;                 // the part that is not in the shared cache
  std::size_t other_calls_ = 0;                 // those that are open, and not for tools
  std::vector<std::string> servers_;
  std::map<Key, std::shared_ptr<Fetch>> fetches_;
};

}  // namespace sluice::gateway::mcp
