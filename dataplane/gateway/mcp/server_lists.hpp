// Caches the tools, prompts, resources and instructions of MCP servers for one agent. A list is
// fetched once for all requests that want it. Hosts list only once, so while a server is slow, busy
// or failing, its last list is used. A server may show each caller a different list, so every agent
// fetches its own, but equal lists are stored once. The class also holds the agent's other MCP
// state, such as the open calls of legacy clients. Use it from one thread only.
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
  std::string name;  // The name is empty if the entry has none, or if several entries are meant.
  std::string why;

  friend bool operator==(const OmittedEntry&, const OmittedEntry&) = default;
};

struct ServerList {
  std::vector<ListEntry> entries;
  std::vector<OmittedEntry> left_out;  // Only the first 100 omissions are kept.
  bool is_of_app = false;              // The list has the tools of all replicas of an App.

  // Returns the entry that its server lists under this name, or nullptr.
  const ListEntry* find(std::string_view name) const;
  friend bool operator==(const ServerList&, const ServerList&) = default;
};
// Once the list is ready, its pointer is null only after a failure.
using AwaitedList = Awaited<std::shared_ptr<const ServerList>>;

// This limit applies to one server's instructions, and also to the combined ones.
inline constexpr std::size_t kMostInstructionBytes = 64 << 10;

class ServerLists {
 public:
  // Says how long a request can wait for a list, and how old a cached list may be.
  enum class Need : std::uint8_t {
    kSoon,     // The request waits for 2 s, and accepts a list that is 10 s old.
    kToCall,   // This is like kSoon, but the entries may lack their JSON.
    kAtAll,    // This is like kSoon, but the request waits for 30 s.
    kToWatch,  // This is like kSoon, but the list may be a minute old, as servers may have a quota.
    kNew,      // The list is fetched after this request for it, within 30 s.
  };

  // Returns the lists of the exchange's agent, and creates them on first use. Store only a weak
  // pointer, because they must be destroyed with the agent.
  static std::shared_ptr<ServerLists> of(Exchange& exchange);
  ServerLists(Listings& listings, FleetCaller& caller, Clock& clock)
      : bindings(caller, clock), listings_(listings), caller_(caller), clock_(clock) {}

  // Returns the list from one replica of mcp/`server`, or the tools of all replicas of an App.
  std::shared_ptr<AwaitedList> list(const std::string& server, ListKind kind, Need need);
  // Returns the last tool list of an App, however old it is, or nullptr for other servers. Its
  // entries may lack their JSON.
  std::shared_ptr<const ServerList> last_of_app(const std::string& server) const;
  // Works like list() with kNew, but starts from a response to tools/list that a replica has just
  // sent.
  std::shared_ptr<AwaitedList> complete_tools(const std::string& server, const Part& response);
  // Returns the server names in a list for "mcp/*", and evicts long-absent servers from the cache.
  // While a router is silent, it includes the names that it returned last time.
  std::vector<std::string> servers_in(const CapabilityList& list);
  // Counts how often the tool list that clients get for this server has changed.
  std::uint64_t changes_of(const std::string& server) const;
  // Notes that a client has selected this server by name. If the pending fetch of its tools finds
  // no replica, that counts as a failed call. Otherwise, the outage would stay invisible, because
  // clients do not call unlisted tools.
  void expect(const std::string& server);
  // Notes that the server's tools may have changed, so that kToWatch acts like kSoon until the next
  // fetch.
  void mark_stale(const std::string& server);

  // These functions cancel the open calls of legacy clients. The keys come from legacy_call_key().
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
  std::array<std::size_t, kKinds> bytes_ = {};  // The lists of each kind use this much memory.
  // This much memory is outside the shared cache, and is charged to the pass.
  std::size_t draft_bytes_ = 0;
  std::size_t other_calls_ = 0;       // Counts the open calls for lists other than tools.
  std::vector<std::string> servers_;  // This is the last result of servers_in().
  std::map<Key, std::shared_ptr<Fetch>> fetches_;
};

}  // namespace sluice::gateway::mcp
