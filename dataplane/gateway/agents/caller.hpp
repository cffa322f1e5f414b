// The fleet as the holder of one pass may use it. No function here calls back before it returns.
// Each thing that goes on is owned by a handle; destroying the handle ends it, which a callback may
// do with its own. A handle must not outlive the Handler or the state that was made for its caller.
// One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "dataplane/gateway/common/refusals.hpp"
#include "dataplane/gateway/common/shared_cache.hpp"
#include "sluice/agent/call_report.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/wire/trace_context.hpp"

namespace sluice::gateway {

class Listings;
namespace mcp {
struct ServerList;
}

enum class Mode : std::uint8_t {
  kRequest,
  kSend,  // ends with one empty last part when the message is delivered
  kPost,  // the same, as soon as the datagram has left
  // These have no destination. The payload is selectors with line feeds between them, or a record.
  kWant,
  kUnwant,
  kAffected,  // ends with one part, the JSON of the recipients
  kPublish,   // the same
  kEnqueue,   // The payload has several records. It ends when they are queued.
  kFlush,     // ends with one part, the number of unconfirmed deliveries
};

constexpr bool is_pubsub(Mode mode) noexcept {
  return mode >= Mode::kWant;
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

struct Ask {
  std::string_view to;                      // "@CAPABILITY", "*CAPABILITY", an agent's name or id
  std::string_view payload = {};            // is copied
  std::optional<Id> member = std::nullopt;  // with "@": this member, if it offers the capability
  Mode mode = Mode::kRequest;
  std::uint32_t timeout_ms = 0;    // 0: no limit while the other agent is alive
  std::uint64_t conversation = 0;  // 0: none
  std::uint16_t type = 0;
  bool repeatable = false;
  bool joined = false;   // the reply comes as one part, however it was sent
  bool more = false;     // the payload is the first part; CallHandle::write() adds the others
  bool borrows = false;  // the payload outlives the Call, and is not copied
  std::uint8_t priority = SLUICE_NORMAL_PRIORITY;
  std::uint32_t wait_ms = 0;  // these three: 0 is the default
  std::uint32_t silence_ms = 0;
  std::uint32_t lifetime_ms = 0;
  std::uint64_t parent = 0;  // the engine's id of the request whose handler asks
  // With kPublish: the record is only the payload's beginning, and the message the rest.
  std::optional<std::size_t> record_bytes = std::nullopt;
  // The route has read the payload: it greets an MCP server, lists its tools, or calls one that
  // FleetCaller::may_use(). Only such a call goes to a server of which single tools are allowed.
  bool is_tool_access = false;
  std::optional<TraceContext> context = std::nullopt;
  bool traces_route = false;   // of the routers on its way: the flag trace
  std::string_view tool = {};  // of MCP, as its server names it: the call counts for it
  // For the reports to the router. The gateway's own questions are no calls of a service, and a
  // `member` that has gone is no failure if the route then asks another.
  bool is_reported = true;
  bool may_move = false;
  // Routes a tool call for "@mcp/NAME" through this capability; see sdk/core/engine/tool_call.hpp.
  std::string_view function = {};
};

// A part of a reply. The last one ends the call, and may be empty. With "*" it is always empty, and
// from nobody.
struct Part {
  std::string_view data;  // valid during the callback
  Id from;
  std::uint16_t type = 0;
  bool is_last = false;
  const sluice_caller* caller = nullptr;  // if it was sealed; valid during the callback
};

// Is called for each part, or with the failure that ends the call.
using OnReply = std::function<void(const std::expected<Part, Failure>& part)>;

// Destroying it cancels the call, also at the other agent.
class CallHandle {
 public:
  virtual ~CallHandle() = default;
  // While it is paused, nothing is called back, and the other agent soon has to wait.
  virtual void pause() = 0;
  virtual void resume() = 0;
  // Adds a part to a message with Ask::more. Returns false if there is no room; `on_room` is then
  // called when there is.
  virtual bool write(std::string_view part, bool is_last, std::function<void()> on_room) = 0;
  // Call this once, when a part is the answer. The call then counts as answered, or as failed in
  // this way, also if it is destroyed before its last part. Routers get `why`: no word of a reply.
  virtual void conclude(std::optional<CallFailure> /*failure*/, std::string_view /*why*/,
                        std::uint16_t /*code*/) {}
};

// Destroying it gives up the lookup.
class LookupHandle {
 public:
  virtual ~LookupHandle() = default;
};

// Is called once, with the serialized ResolveReply of agent.proto, whose status is OK or NOT_FOUND.
using OnAnswer = std::function<void(const std::expected<std::string_view, Failure>& reply)>;

class FleetCaller {
 public:
  // Of HTTP calls that name none. Each pass has its own, and so has each user.
  virtual std::uint64_t default_conversation() const = 0;
  // Whether the pass or a user's grants limit calls, and whether both allow any call to this plain
  // capability.
  virtual bool limits_calls() const = 0;
  virtual bool may_call(std::string_view capability) const = 0;
  // Like may_call(), but also true for an MCP server of which some tools are allowed.
  virtual bool may_reach(std::string_view capability) const = 0;
  // `tool`: as the server names it.
  virtual bool may_use(std::string_view server, std::string_view tool) const = 0;
  // Whether the pass, or a user's grants, name tools and no capability. If not, may_call() can
  // still be false for all: the two may have no capability in common.
  virtual bool has_only_tools() const = 0;
  virtual bool is_user() const { return false; }
  // Whether a line about this subject may be logged now: once a minute, for all callers together.
  virtual bool may_log(const std::string& subject) = 0;

  // Checks the rights and limits of the pass, and begins a call.
  virtual std::expected<std::unique_ptr<CallHandle>, Failure> ask(const Ask& ask,
                                                                  OnReply on_reply) = 0;
  // Counts a call as failed that is not made, because a question before it has failed so, unless
  // the gateway itself has refused that.
  virtual void count_unsent_call(const Ask& /*ask*/, const Failure& /*failure*/) {}
  // Sends the router a serialized Resolve, again every 200 ms and after NOT_READY, for 3 s at most.
  // Rights are not checked.
  virtual std::unique_ptr<LookupHandle> resolve(std::string resolve, OnAnswer on_answer) = 0;

  // A place for what the routes remember for this agent. It ends with the agent, before its calls.
  virtual std::shared_ptr<Listings>& listings() = 0;
  // Counts so many bytes for it, in place of the number before. Returns the refusal if more would
  // pass a limit of the pass.
  virtual std::optional<Failure> charge_listings(std::size_t bytes) = 0;
  // The complete lists of MCP servers, which all agents share.
  virtual SharedCache<mcp::ServerList>& list_cache() = 0;

 protected:
  ~FleetCaller() = default;
};

}  // namespace sluice::gateway
