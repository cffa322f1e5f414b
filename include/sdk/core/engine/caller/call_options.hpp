// What a program says about a call when it submits it. Layers such as jobs and publishing are built
// from these options and from events, and never look at a call's state. Plain values; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "sdk/core/engine/common/call_context.hpp"
#include "sdk/core/engine/common/events.hpp"
#include "sdk/core/engine/common/timers.hpp"
#include "sluice/base/result.hpp"
#include "sluice/wire/envelope.hpp"
#include "sluice/wire/options.hpp"

namespace sluice::agentlib {

// The destination of a call.
struct Target {
  Id id;
  bool capability = false;  // The id names a capability rather than an agent.
  bool all = false;         // The call goes to all replicas of the capability.
};

// What a call does when its receiver cannot take it at the moment.
struct RetryPolicy {
  // The pause after a busy answer to an offer starts at 10 ms, and doubles at most this often (up
  // to 6).
  std::uint32_t max_backoff_doublings = 6;
  // If false, a request that its receiver returns unstarted fails with Failure::is_released.
  bool resends_returned = true;
  // If true, a call to a named agent whose handlers are occupied waits for an invitation, instead
  // of retransmitting the message.
  bool awaits_invitation = false;
  // If true, a call to an agent that shuts down fails, instead of waiting for the agent's next
  // process. A one-way message still waits for a successor that the agent has announced.
  bool fails_at_shutdown = false;
  // The reason and the text of that failure. They also apply to a call with CallOptions::handler,
  // which never waits for the next process.
  sluice_reason shutdown_reason = SLUICE_UNREACHABLE;
  const char* shutdown_text = "not delivered: this replica no longer serves the capability";
};
inline constexpr RetryPolicy kDefaultRetryPolicy;

// How far a call has come.
struct CallProgress {
  enum class Stage : std::uint8_t {
    kSearching,  // The call has no receiver. It returns to this stage for each retry.
    kSending,    // A receiver is chosen, and may already have the message.
    kAccepted,   // The receiver has confirmed the message.
    kEnded,      // The event with the outcome is queued.
  };
  Stage stage = Stage::kSearching;
  bool is_busy = false;  // The latest agent that answered had no capacity.
  // The receiver or, during the search, the latest replica whose handlers were occupied.
  std::optional<Id> replica = std::nullopt;

  bool operator==(const CallProgress&) const = default;
};

// Receives the progress events of a call. They are not queued, so they are never out of date.
class CallObserver {
 public:
  // Is called for every change, and sometimes without one. It must not call the engine. It runs
  // inside the engine's functions, including submit() before that returns the id, and cancel(). The
  // observer must live until it has received kEnded, or the engine is destroyed.
  virtual void on_progress(const CallProgress& progress) = 0;
  // Is asked before a replica of a capability gets or rejects the call. If it returns false, the
  // replica counts as busy.
  virtual bool admits(const Id& /*replica*/) const { return true; }
  // Is called when a replica of a capability accepts the call's offer, or rejects it for good.
  virtual void on_answer(const Id& /*replica*/) {}
  // Is called for each chunk of a streamed reply that the engine joins into one message.
  virtual void on_chunk(std::size_t /*bytes*/) {}

 protected:
  ~CallObserver() = default;
};

// The room that an envelope has for CallOptions::header_option and the trace context together.
inline constexpr std::size_t kMaxOptionBytes =
    15 * kHeaderUnitBytes - kEnvelopeBytes - sizeof(SealOption);

// Whatever the plain pointers and spans refer to must outlive the call.
struct CallOptions {
  Target to;
  Payload payload;
  Payload compressed;       // If set, receivers that can decompress get this instead.
  std::uint32_t flags = 0;  // a combination of sluice_flag values
  std::uint16_t type = 0;   // the program's own message type
  // When the call fails, or a call to all replicas stops collecting.
  std::uint64_t deadline_ns = kNever;
  // With a deadline, the receiver is told that it has at most this long. The owner of the call
  // enforces that limit itself.
  std::uint32_t max_left_ms = UINT32_MAX;
  std::uint64_t conversation = 0;  // If not 0, this is the routing key that selects the replica.
  void* user = nullptr;            // is returned in the call's events
  bool own = false;        // The events go to the library's queue; see Engine::take_event().
  std::string expression;  // If set, the call waits until Engine::resolved() supplies `to.id`.
  // For a call to one agent, this names the capability whose handler gets the message.
  std::optional<Id> handler = std::nullopt;
  std::optional<std::uint8_t> priority = std::nullopt;  // The default is the parent's, or normal.
  std::uint64_t parent = 0;      // the unanswered request on whose behalf the call is made, or 0
  std::uint64_t wait_ns = 0;     // how long to wait for an absent receiver, or 0 for the default
  std::uint64_t silence_ns = 0;  // the idle timeout of both sides, or 0 for the default
  bool is_member = false;        // This agent offers the capability itself, which errors mention.
  bool is_post = false;          // The call carries an encrypted post, and produces no events.
  // With SLUICE_EAGER, the request leaves a replica whose host reports a closed port, although a
  // false report then makes it run twice.
  bool reroutes_eager = false;
  // The name of `to` or `handler`, if that is a plain capability. A replica's pass must allow it.
  std::shared_ptr<const std::string> capability = nullptr;
  // The service of a named receiver, and the MCP tool. Both only label the call's statistics.
  std::shared_ptr<const std::string> service = nullptr;
  std::shared_ptr<const std::string> tool = nullptr;
  // The default is the parent's context. The flag SLUICE_TRACE asks for the routers' own records.
  std::optional<TraceContext> trace = std::nullopt;
  bool is_counted = true;         // If false, the call is left out of the statistics.
  bool has_fallback = false;      // The submitter will try another route if this one is unusable.
  Fifo<Event>* events = nullptr;  // If set, this queue gets the events.
  // The receiver delivers this one-way message only after the earlier ones from this agent. The
  // message must go to a named agent, have type 0, and be neither a stream nor a post, because the
  // ordering uses the frame's type and flags.
  bool is_ordered = false;
  // The number of messages in the payload, at most 256. More than 1 requires `is_ordered`, the
  // format of record_batch.hpp, and a receiver for which ReceiverQueue::keeps_order() holds.
  std::uint32_t batch_size = 1;
  // An encoded envelope option that travels with the first fragment. Its size must be a multiple of
  // kHeaderUnitBytes, and at most kMaxOptionBytes. The call must not be repeatable or go to all
  // replicas, because offers and child calls do not carry the option.
  Bytes header_option = {};
  const RetryPolicy* retry = &kDefaultRetryPolicy;  // must not be null
  CallObserver* observer = nullptr;                 // If set, it gets the call's progress events.
  Counted memory = {};  // The submitter can count the payload with this.
  // The metadata and user; see set_context(). The engine never takes them from `parent`. With the
  // flag SLUICE_METADATA or SLUICE_FOR_USER, the call fails if the agent must not send that value.
  // Without it, the value is omitted. Posts and ordered messages cannot have a context.
  ContextPtr context = nullptr;
};

// The values that a submitter sets explicitly. Each replaces the inherited value, even if empty.
struct ContextOptions {
  std::optional<std::string_view> metadata = std::nullopt;  // W3C Baggage
  std::optional<std::string_view> for_user = std::nullopt;  // SERVICE/NAME
};

// Sets CallOptions::context and its two flags. `inherited` comes from context_of() or
// parse_context(), and may be null. Errors: kInvalidArgument, with a text for users.
Status set_context(CallOptions& options, const ContextOptions& given, ContextPtr inherited);

// Returns whether the submitter has explicitly set metadata or a user that is not empty.
bool has_explicit_context(const CallOptions& options) noexcept;

// Returns whether the preconditions of `is_ordered`, `batch_size`, `header_option` and `context`
// hold. Submitting a call asserts this.
bool is_consistent(const CallOptions& options) noexcept;

// Parses a destination: an agent's name or id, "@ADDRESS" for one replica, or "*ADDRESS" for all.
// Returns options with `to`, and with the service, the capability or the unresolved expression.
Result<CallOptions> options_for(std::string_view destination);

// Returns organisation/namespace/service of an agent's name, or null for an id.
std::shared_ptr<const std::string> service_of(std::string_view agent);

// The options of a post, which is a single datagram without acknowledgement.
struct PostOptions {
  std::uint64_t conversation = 0;  // If not 0, this is the routing key that selects the replica.
  std::uint8_t priority = SLUICE_NORMAL_PRIORITY;
  std::uint32_t lifetime_ms = 0;  // If not 0, the post is dropped when it is older than this.
  // These three name the destination in the statistics.
  std::shared_ptr<const std::string> capability = nullptr;
  std::shared_ptr<const std::string> service = nullptr;
  std::string_view expression = {};
  std::optional<TraceContext> trace = std::nullopt;  // It is left out if there is no room.
  bool is_recorded = false;  // Routers record the post's path, as with SLUICE_TRACE.
};

}  // namespace sluice::agentlib
