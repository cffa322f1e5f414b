// A message that the program sends, from its submission until its outcome is known. Each state owns
// the fields that have a meaning only there. The manual's design page has the state diagram. Plain
// data of the Engine; one thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "sdk/core/engine/caller/fan_out.hpp"
#include "sdk/core/engine/caller/replica_selection.hpp"
#include "sdk/core/engine/caller/runs.hpp"
#include "sdk/core/engine/peer.hpp"
#include "sluice/base/result.hpp"

namespace sluice::agentlib {

struct Event;

// The destination of a call.
struct Target {
  Id id;
  bool capability = false;
  bool all = false;  // with `capability`: to all members
};

struct CallOptions {
  Target to;
  Payload payload;
  Payload compressed;       // for agents that support this; may be empty
  std::uint32_t flags = 0;  // sluice_flag
  std::uint16_t type = 0;
  std::uint64_t deadline_ns = kNever;
  std::uint64_t conversation = 0;
  void* user = nullptr;
  bool own = false;        // its events are for the library: see Engine::take_event()
  std::string expression;  // not empty: Engine::resolved() sets the id in `to`
  // For a call to one agent: the capability whose handler gets it.
  std::optional<Id> handler = std::nullopt;
  std::optional<std::uint8_t> priority = std::nullopt;  // default: the parent's, or the normal one
  std::uint64_t parent = 0;      // the unanswered request on whose behalf it is made; 0: none
  std::uint64_t wait_ns = 0;     // for an agent that is not there; 0: the default
  std::uint64_t silence_ns = 0;  // idle timeout of both sides; 0: the default
  bool is_member = false;        // this agent offers the capability itself
  bool is_post = false;          // nobody is told what becomes of it
  // The name of `to` or `handler`, if that is a plain capability. A member's pass must allow it.
  std::shared_ptr<const std::string> capability = nullptr;
  // These two only name the row in which the call is counted. For a call by name: service_of() it.
  std::shared_ptr<const std::string> service = nullptr;
  std::shared_ptr<const std::string> tool = nullptr;  // of an MCP server
  // Default: the parent's. The flag SLUICE_TRACE asks for the routers' own records.
  std::optional<TraceContext> trace = std::nullopt;
  bool is_counted = true;          // not the gateway's own questions, which no caller has made
  bool has_fallback = false;       // See tool_call::is_misdirected().
  Fifo<Event>* events = nullptr;   // If set, this queue gets the events. It must outlive the call.
  std::uint32_t records = 0;       // in the payload, which is a batch if there are several
  const JobOption* job = nullptr;  // marks an attempt of a job, and must outlive the call
};

// Returns the options that address an agent, "@ADDRESS" or "*ADDRESS".
Result<CallOptions> options_for(std::string_view destination);

// Returns organisation/namespace/service of an agent's name; nullptr for an id.
std::shared_ptr<const std::string> service_of(std::string_view agent);

struct PostOptions {
  std::uint64_t conversation = 0;
  std::uint8_t priority = SLUICE_NORMAL_PRIORITY;
  std::uint32_t lifetime_ms = 0;  // 0: none
  std::shared_ptr<const std::string> capability =
      nullptr;  // with the next three: as in CallOptions
  std::shared_ptr<const std::string> service = nullptr;
  std::string_view expression = {};                  // only for counting: the Target has its id
  std::optional<TraceContext> trace = std::nullopt;  // is left out if there is no room
  bool is_recorded = false;                          // by routers, as with SLUICE_TRACE
};

// The further parts of a message that the program hands over one by one.
struct Upload {
  Fifo<std::unique_ptr<Outgoing>> waiting;  // until the other agent has the first part
  std::uint32_t next_part = 1;
  std::uint32_t parts_on_way = 0;  // including those that wait
  std::uint64_t bytes_on_way = 0;
  std::uint64_t key = 0;    // routing key
  bool has_ended = false;   // the program has given the last one
  bool wants_room = false;  // write() refused a part: report free room
};

// A call is in this state only while the engine starts an attempt.
struct Starting {};
// The router has not resolved the call's expression yet.
struct Resolving {};
// A call to one agent waits for first contact, for the agent's features, or for its next process.
struct Connecting : Offer {
  std::uint64_t first_contact = 0;  // orders the calls that need no acceptance; otherwise 0
};
// The receiver accepts only whole messages, so the call waits for the program's last chunk.
struct Buffering {};

struct Receiver {
  Peer* peer = nullptr;
  std::uint64_t transfer = 0;  // is 0 until the first piece is sent
  std::uint64_t heard_ns = 0;  // is 0 until the receiver shows that it has some of the message
};
struct Sending : Receiver {
  Outgoing* message = nullptr;  // is null only while the call leaves this state
  std::uint32_t offers = 0;     // that preceded the receiver's acceptance
};
// The receiver has the message or its first chunk. Further chunks are sent in this state.
struct AwaitingReply : Receiver {
  PartsIn reply = {};
};

// What a call has learned in its attempts. This decides about further attempts, and explains its
// failure.
struct Attempts {
  std::uint64_t order = 0;       // among all calls of this agent
  std::uint64_t first_ns = 0;    // determines the call's place in the queues of replicas
  std::uint64_t started_ns = 0;  // of the current attempt
  std::uint64_t queued_ns = 0;   // Until then, the latest piece waited behind other messages.
  std::uint64_t missing_ns = 0;  // is 0 until a router reports that it cannot deliver the call
  std::uint32_t rejections = 0;  // Each one lengthens the back-off and changes the routing key.
  std::uint32_t excused = 0;     // rejections up to the latest one that kept the call's turn
  NoticeReason notice = NoticeReason::kNone;  // the latest report of a router
  bool was_busy = false;                      // The latest agent had no capacity.
  bool may_have_run = false;                  // in an earlier attempt
};

struct Deadline {
  // If several causes are overdue, the first one in this list applies.
  enum Cause : std::uint8_t {
    kOrphaned,
    kTimeLimit,
    kRestarted,
    kNotAccepted,
    kRepeatOffer,
    kLostContact,
    kProbe,
  };
  Cause cause;
  std::uint64_t due_ns;
  std::uint64_t timer_ns;  // differs from `due_ns` for conditions that are checked periodically
};

struct Call : Timed, InBlock {
  explicit Call(CallOptions&& given) : options(std::move(given)) {}

  CallOptions options;
  std::uint64_t id = 0;
  std::variant<Starting, Resolving, Connecting, ReplicaSelection, FanOut, Buffering, Sending,
               AwaitingReply>
      state;
  Attempts attempts;
  Run run;
  std::unique_ptr<Upload> upload;          // of a message in parts
  std::uint64_t own_deadline_ns = kNever;  // without that of its parent
  std::uint64_t collector = 0;             // the call to all members that gets its events; 0: none
  std::uint32_t unread_parts = 0;          // that the program has not fetched yet
  bool has_parts = false;                  // the program has received parts
  bool is_idempotent = false;
  bool is_orphan = false;  // nobody waits for its parent
  bool is_queued = false;  // in Engine::offers_

  // Each of these returns null if the call is in another state.
  template <class State>
  State* as() noexcept {
    return std::get_if<State>(&state);
  }
  template <class State>
  const State* as() const noexcept {
    return std::get_if<State>(&state);
  }
  const Offer* offer() const noexcept {
    if (const Offer* found = as<ReplicaSelection>()) return found;
    if (const Offer* found = as<Connecting>()) return found;
    return as<FanOut>();
  }
  const Receiver* receiver() const noexcept {
    if (const Receiver* found = as<Sending>()) return found;
    return as<AwaitingReply>();
  }
  Offer* offer() noexcept { return const_cast<Offer*>(std::as_const(*this).offer()); }
  Receiver* receiver() noexcept { return const_cast<Receiver*>(std::as_const(*this).receiver()); }
  Peer* peer() const noexcept { return receiver() != nullptr ? receiver()->peer : nullptr; }

  template <class State>
  bool is() const noexcept {
    return std::holds_alternative<State>(state);
  }
  std::uint64_t first_contact() const noexcept {
    return is<Connecting>() ? as<Connecting>()->first_contact : 0;
  }
  bool wants_reply() const noexcept { return has(SLUICE_ANSWER_WANTED); }
  bool takes_turns() const noexcept { return wants_reply() || upload; }
  bool is_one_way_by_name() const noexcept {
    return !takes_turns() && !options.to.capability && !options.handler;
  }
  std::uint8_t priority() const noexcept {
    return options.priority.value_or(SLUICE_NORMAL_PRIORITY);
  }
  std::uint32_t option_bytes() const noexcept {
    constexpr std::size_t kRoom = 15 * kHeaderUnitBytes - kEnvelopeBytes - sizeof(SealOption);
    const std::uint32_t job = options.job != nullptr ? sizeof(JobOption) : 0;
    return job + (options.trace ? trace_option_bytes(*options.trace, kRoom - job) : 0);
  }
  bool has(std::uint32_t flag) const noexcept { return (options.flags & flag) != 0; }
};

}  // namespace sluice::agentlib
