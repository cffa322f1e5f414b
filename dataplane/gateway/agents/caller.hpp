// Defines how routes call the fleet's agents with the rights of one client. No function here calls
// back before it returns. A handle owns each call or lookup, and destroying the handle ends it,
// which its own callback may do. A handle must not outlive the route's Handler or the Listings that
// it was created for. Use it from one thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "dataplane/gateway/common/call_context.hpp"
#include "dataplane/gateway/common/refusals.hpp"
#include "dataplane/gateway/common/shared_cache.hpp"
#include "sluice/agent/call_report.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/wire/trace_context.hpp"

namespace sluice::gateway {

class Listings;
class SavedBindings;
namespace mcp {
struct ServerList;
}

enum class Mode : std::uint8_t {
  kRequest,
  kSend,  // The call ends with one empty last part when the message is delivered.
  kPost,  // The call ends with one empty last part as soon as the datagram is sent.
  // The remaining modes are for publish/subscribe, and have no destination. kWant subscribes to the
  // selectors in the payload, one per line, and kUnwant unsubscribes from them.
  kWant,
  kUnwant,
  kAffected,  // Looks up a record's subscribers. The reply lists them as JSON.
  kPublish,   // Sends a record to its subscribers. The reply lists them as JSON.
  kEnqueue,   // Queues several records for publishing, and ends when they are queued.
  kFlush,     // Waits for the queued records. The reply is the number of unconfirmed deliveries.
};

constexpr bool is_pubsub(Mode mode) noexcept {
  return mode >= Mode::kWant;
}

constexpr bool carries_context(Mode mode) noexcept {
  return mode == Mode::kRequest || mode == Mode::kSend;
}

constexpr std::optional<Mode> mode_of(std::string_view name) noexcept {
  if (name == "request") return Mode::kRequest;
  if (name == "send") return Mode::kSend;
  return name == "post" ? std::optional(Mode::kPost) : std::nullopt;
}

constexpr std::optional<Mode> selector_mode_of(std::string_view name) noexcept {
  if (name == "want") return Mode::kWant;
  if (name == "unwant") return Mode::kUnwant;
  if (name == "affected") return Mode::kAffected;
  if (name == "enqueue") return Mode::kEnqueue;
  if (name == "flush") return Mode::kFlush;
  return name == "publish" ? std::optional(Mode::kPublish) : std::nullopt;
}

// Describes a call that is to be made.
struct Ask {
  // The address is "@CAPABILITY" for any replica, "*CAPABILITY" for all, or an agent's name or id.
  std::string_view to;
  std::string_view payload = {};  // The payload is copied unless `borrows` is set.
  // With "@CAPABILITY", the call goes to this replica, provided that it offers the capability.
  std::optional<Id> member = std::nullopt;
  Mode mode = Mode::kRequest;
  std::uint32_t timeout_ms = 0;  // With 0, there is no limit while the other agent is alive.
  // This routing key keeps related calls at one replica. 0 means none. The default is the key of
  // the delegated user or the caller, so that their requests reach the replica with their state.
  std::optional<std::uint64_t> conversation = std::nullopt;
  std::uint16_t type = 0;  // The application defines the message type.
  // The call is idempotent, so it may be sent again even if it may have run.
  bool repeatable = false;
  bool eager = false;    // Sets SLUICE_EAGER.
  bool reroute = false;  // Sets CallOptions::reroutes_eager.
  bool joined = false;   // The reply arrives as one part, even if it was streamed.
  bool more = false;     // The payload is the first part, and CallHandle::write() adds the others.
  bool borrows = false;  // The payload outlives the CallHandle, and is not copied.
  std::uint8_t priority = SLUICE_NORMAL_PRIORITY;
  // These limit the wait for a missing destination, the time that the other agent may be silent,
  // and the lifetime of a post. For each, 0 selects the default.
  std::uint32_t wait_ms = 0;
  std::uint32_t silence_ms = 0;
  std::uint32_t lifetime_ms = 0;
  std::uint64_t parent = 0;  // This is the engine's id of the request whose handler makes the call.
  // With kPublish, the first `record_bytes` of the payload are the record, and the rest is the
  // message. Otherwise, the whole payload is both.
  std::optional<std::size_t> record_bytes = std::nullopt;
  // The route has verified that the payload greets an MCP server, lists its tools, or calls a tool
  // that may_use() allows. Only such a call may reach a server of which only some tools are
  // allowed.
  bool is_tool_access = false;
  std::optional<TraceContext> context = std::nullopt;
  bool traces_route = false;  // Sets SLUICE_TRACE, so that the routers record the message's path.
  // The statistics count the call for this MCP tool, named as at its server.
  std::string_view tool = {};
  // The call counts in the statistics. This is false for the gateway's own queries.
  bool is_reported = true;
  // The route will try another destination if this one is missing, so that is not a failure.
  bool may_move = false;
  // Routes a tool call for "@mcp/NAME" through this capability; see
  // sdk/core/engine/common/tool_call.hpp.
  std::string_view function = {};
  // With kFlush, the client will publish its next records on another connection.
  bool is_final = false;
  // A request or send carries this metadata and user, which ask() copies. The gateway's own queries
  // have none, because their results are cached for all users of an agent.
  const CheckedContext* call_context = nullptr;
  // The route has tried this call at another destination, so the gateway's total already has it.
  bool is_retry = false;
};

// Holds one part of a reply. The last part ends the call, and may be empty. In a call to all
// replicas, it is always empty and has no sender.
struct Part {
  std::string_view data;  // The data is valid only during the callback.
  Id from;
  std::uint16_t type = 0;
  bool is_last = false;
  // An encrypted reply has its sender's verified identity, which is valid during the callback.
  const sluice_caller* caller = nullptr;
};

// This callback gets each part, or the failure that ends the call.
using OnReply = std::function<void(const std::expected<Part, Failure>& part)>;

// Destroying the handle cancels the call, also at the other agent.
class CallHandle {
 public:
  virtual ~CallHandle() = default;
  // While it is paused, nothing is called back, and the other agent soon has to wait.
  virtual void pause() = 0;
  virtual void resume() = 0;
  // Adds a part to a message with Ask::more. Returns false if there is no room; `on_room` is then
  // called when there is.
  virtual bool write(std::string_view part, bool is_last, std::function<void()> on_room) = 0;
  // Call this once, when a part contains the answer. The statistics then count the call as
  // answered, or with this failure, even if the handle is destroyed before the last part. `why` is
  // sent to routers, so it must not quote the reply.
  virtual void conclude(std::optional<CallFailure> /*failure*/, std::string_view /*why*/,
                        std::uint16_t /*code*/) {}
};

// Destroying the handle cancels the query to the router.
class LookupHandle {
 public:
  virtual ~LookupHandle() = default;
};

// This callback runs once, with a failure or with a serialized ResolveReply (agent.proto) whose
// status is OK or NOT_FOUND.
using OnAnswer = std::function<void(const std::expected<std::string_view, Failure>& reply)>;

class FleetCaller {
 public:
  virtual std::uint16_t tenant() const = 0;
  // Returns whether the pass or a user's grants restrict which capabilities may be called.
  virtual bool limits_calls() const = 0;
  // Returns whether the pass and the grants both allow every call to this capability.
  virtual bool may_call(std::string_view capability) const = 0;
  // Works like may_call(), but is also true for an MCP server of which some tools are allowed.
  virtual bool may_reach(std::string_view capability) const = 0;
  // Returns whether a tool of mcp/`server` is allowed. `tool` is its name at that server.
  virtual bool may_use(std::string_view server, std::string_view tool) const = 0;
  // Returns whether the pass, or a user's grants, name tools and no capability. Even if not,
  // may_call() can always be false, because the two may have no capability in common.
  virtual bool has_only_tools() const = 0;
  // Returns whether the client has signed in with an OAuth token instead of a pass.
  virtual bool is_user() const { return false; }
  // Allows one log line per minute about this subject, for all callers together.
  virtual bool may_log(const std::string& subject) = 0;

  // Checks the rights and limits of the pass, and begins a call.
  virtual std::expected<std::unique_ptr<CallHandle>, Failure> ask(const Ask& ask,
                                                                  OnReply on_reply) = 0;
  // Counts a call as failed although it was never made, because a preparatory query had this
  // failure. The gateway's own refusals are not counted.
  virtual void count_unsent_call(const Ask& /*ask*/, const Failure& /*failure*/) {}
  // Sends the router a serialized Resolve, and repeats it every 200 ms and after NOT_READY, for at
  // most 3 s. Rights are not checked.
  virtual std::unique_ptr<LookupHandle> resolve(std::string resolve, OnAnswer on_answer) = 0;

  // Returns the slot for this agent's cached lists, which is null until a route fills it. The lists
  // are destroyed when the agent ends.
  virtual std::shared_ptr<Listings>& listings() = 0;
  // Sets the memory that the listings use. Returns a refusal if an increase would exceed a limit.
  virtual std::optional<Failure> charge_listings(std::size_t bytes) = 0;
  // Returns the cache of the MCP servers' complete lists, which all agents share.
  virtual SharedCache<mcp::ServerList>& list_cache() = 0;
  // Returns the reader of the file that lists which MCP servers have rules or policies. The file
  // is used when the control plane does not answer.
  virtual SavedBindings& saved_bindings() = 0;

 protected:
  ~FleetCaller() = default;
};

}  // namespace sluice::gateway
