// The C interface (sluice/agent.h) on top of Core. No exception leaves it.
#include <algorithm>
#include <cstddef>
#include <cstdio>
#include <cstring>
#include <exception>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "sdk/core/abi.hpp"
#include "sdk/core/abi_testing.hpp"
#include "sdk/core/io/core.hpp"
#include "sluice/agent.h"
#include "sluice/agent/conversation.hpp"

namespace sluice::agentlib {
namespace {

// The choice for encrypted messages has no field of its own, because a program that does not clear
// the struct could then enable it by accident. Both values are far above any useful threshold.
Status set_compression(Identity& identity, std::uint32_t option) {
  for (const std::uint32_t choice :
       {std::uint32_t{SLUICE_COMPRESS_ENCRYPTED}, std::uint32_t{SLUICE_COMPRESS_PLAINTEXT_ONLY}}) {
    if (option - choice > SLUICE_MAX_MESSAGE_BYTES) continue;
    identity.compress_encrypted = choice == SLUICE_COMPRESS_ENCRYPTED;
    option -= choice;
  }
  if (option != 0) identity.compress = option;
  if (identity.compress != 0 || !identity.compress_encrypted) return {};
  return fail(ErrorCode::kInvalidArgument,
              "'compress-encrypted' needs a threshold; set 'compress' to a number of bytes, such "
              "as 4096");
}

Result<Identity> identity_of(const sluice_options& options) {
  Identity identity;
  if (options.file != nullptr) {
    if (auto ok = read_identity(identity, options.file); !ok) return std::unexpected(ok.error());
    for (const std::string& warning : identity.warnings)
      std::fprintf(stderr, "sluice: %s\n", warning.c_str());
    if (options.token == nullptr && (identity.token || identity.pass))
      identity.credential_file = options.file;
  }
  const std::pair<const char*, const char*> given[] = {
      {"name", options.name}, {"token", options.token}, {"routers", options.routers}};
  for (const auto& [key, value] : given) {
    if (value == nullptr) continue;
    if (auto ok = set_identity(identity, key, value); !ok) return std::unexpected(ok.error());
  }
  if (options.tenant > UINT16_MAX) {
    return fail(ErrorCode::kInvalidArgument, "the tenant must be a number from 1 to 65535");
  }
  if (options.tenant != 0) identity.tenant = static_cast<std::uint16_t>(options.tenant);
  if (auto ok = set_compression(identity, options.compress); !ok)
    return std::unexpected(ok.error());
  if (auto ok = check_identity(identity); !ok) return std::unexpected(ok.error());
  return identity;
}

CoreOptions core_options(const sluice_options& given) {
  CoreOptions options;
  if (given.max_memory != 0) options.engine.max_memory = given.max_memory;
  if (given.max_waiting != 0) options.engine.max_waiting = given.max_waiting;
  if (given.accept_timeout_ms != 0) {
    options.engine.accept_timeout_ns = given.accept_timeout_ms * kNsPerMs;
  }
  if (given.open_timeout_ms != 0) options.open_timeout_ns = given.open_timeout_ms * kNsPerMs;
  // A program for 0.2.0 that sets its fields one by one and is compiled again leaves this one as it
  // finds it, and `reserved`, too. So no value is an error.
  if (given.close_timeout_ms != 0) {
    options.engine.close_timeout_ns = given.close_timeout_ms * kNsPerMs;
  }
  options.engine.warns = given.size > kFirstOptionsBytes;  // older programs do not know the event
  return options;
}

// Fills in the destination of the call. Returns false after an error.
bool prepare(sluice_agent* agent, const char* to, const void* data, std::size_t size,
             std::uint32_t timeout_ms, CallOptions& call, sluice_error* error) {
  if (!is_usable(agent, error)) return false;
  if (to == nullptr || (data == nullptr && size != 0)) {
    return tell(error, SLUICE_INVALID, "the destination or the data is missing"), false;
  }
  if (size > SLUICE_MAX_MESSAGE_BYTES) {
    return tell(error, SLUICE_TOO_LARGE, "a message can be at most 16 MiB long"), false;
  }
  auto destination = agent->core->destination_of(to);
  if (!destination) return tell(error, destination.error()), false;
  const Target* target = &destination->target;
  call.to = *target;
  call.expression = std::move(destination->expression);
  call.capability = std::move(destination->capability);
  call.service = std::move(destination->service);
  if (timeout_ms != 0) call.deadline_ns = monotonic_ns() + timeout_ms * kNsPerMs;
  const bool is_sure = (call.flags & SLUICE_ANSWER_WANTED) == 0;
  if (target->all && is_sure) {
    return tell(error, SLUICE_INVALID,
                "a message to all replicas cannot be acknowledged: use sluice_post(), or request "
                "replies"),
           false;
  }
  constexpr std::size_t kOnePiece = 1000;  // fits into one datagram on nearly every path
  if (target->all && size > kOnePiece) {
    return tell(error, SLUICE_TOO_LARGE,
                "a message to all replicas can be at most 1000 bytes long"),
           false;
  }
  const bool in_parts = (call.flags & SLUICE_MORE) != 0;
  if (target->all && in_parts) {
    return tell(error, SLUICE_INVALID, "a message to all replicas cannot be streamed in chunks"),
           false;
  }
  return true;
}

// The engine knows only the requests of its own agent, so only they can cancel the call.
void inherit(const sluice_agent& agent, const Message& parent, CallOptions& call) {
  const bool is_request = (parent.flags & SLUICE_ANSWER_WANTED) != 0;
  if (!call.trace) call.trace = parent.trace;
  if (is_request && !is_open_request(parent)) return;
  if (is_request && parent.owner.lock() == agent.core) {
    call.parent = parent.id;
    return;
  }
  if (!call.priority) call.priority = static_cast<std::uint8_t>(parent.priority % 8);
  if (is_request && parent.deadline_ns != 0 && (call.flags & SLUICE_ANSWER_WANTED) != 0) {
    call.deadline_ns = std::min(call.deadline_ns, parent.deadline_ns);
  }
}

// A name means another user in another tenant, so a context never crosses between two such agents.
ContextPtr inherited_context(const sluice_agent& agent, const sluice_call& given) {
  if ((given.flags & SLUICE_NESTED) == 0 || given.parent == nullptr) return nullptr;
  const Message& parent = message_of(given.parent);
  if (parent.is_handled || (parent.caller && parent.caller->tenant != agent.core->tenant()))
    return nullptr;
  return context_of(parent);
}

ContextOptions context_options(const sluice_call& given) noexcept {
  ContextOptions options;
  if ((given.flags & SLUICE_METADATA) != 0)
    options.metadata = given.metadata != nullptr ? given.metadata : "";
  if ((given.flags & SLUICE_FOR_USER) != 0)
    options.for_user = given.for_user != nullptr ? given.for_user : "";
  return options;
}

// Like prepare(), for all fields of a call but its payload.
bool prepare(sluice_agent* agent, const sluice_call& given, CallOptions& call,
             sluice_error* error) {
  if (!prepare(agent, given.to, given.data, given.data_size, given.timeout_ms, call, error))
    return false;
  constexpr std::uint32_t kTypes = 0xffff;  // the library's frames have this type
  if (given.type >= kTypes)
    return tell(error, SLUICE_INVALID, "the message type can be at most 65534"), false;
  call.type = static_cast<std::uint16_t>(given.type);
  call.conversation = given.conversation;
  call.user = given.user;
  if ((given.flags & SLUICE_PRIORITY) != 0) {
    if (given.priority > SLUICE_HIGHEST_PRIORITY)
      return tell(error, SLUICE_INVALID, "the priority must be a number from 0 to 7"), false;
    call.priority = static_cast<std::uint8_t>(given.priority);
  }
  if ((given.flags & SLUICE_PATIENT) != 0) {
    call.wait_ns = given.wait_ms * kNsPerMs;
    call.silence_ns = given.silence_ms * kNsPerMs;
  }
  if ((given.flags & SLUICE_TRACEPARENT) != 0 && given.traceparent != nullptr) {
    const bool has_state = (given.flags & SLUICE_TRACESTATE) != 0 && given.tracestate != nullptr;
    call.trace = parse_traceparent(given.traceparent, has_state ? given.tracestate : "");
  }
  if ((given.flags & SLUICE_NESTED) != 0 && given.parent != nullptr) {
    inherit(*agent, message_of(given.parent), call);
  }
  if ((given.flags & (SLUICE_NESTED | SLUICE_METADATA | SLUICE_FOR_USER)) == 0) return true;
  const Status ok = set_context(call, context_options(given), inherited_context(*agent, given));
  return ok || (tell(error, ok.error()), false);
}

int post(sluice_agent& agent, const char* to, Bytes data, std::uint16_t type, PostOptions options,
         sluice_error* error) {
  auto destination = agent.core->resolve(to);
  if (!destination) return tell(error, destination.error());
  options.capability = std::move(destination->capability);
  options.service = std::move(destination->service);
  options.expression = destination->expression;
  const auto ok = agent.core->post(destination->target, data, type, options);
  return ok ? 0 : tell(error, ok.error());
}

std::uint64_t deadline_of(int timeout_ms) noexcept {
  if (timeout_ms < 0) return kNever;
  return timeout_ms == 0 ? 0 : monotonic_ns() + static_cast<std::uint64_t>(timeout_ms) * kNsPerMs;
}

int tell_event(const sluice_agent& agent, std::optional<Event>&& event, sluice_event& to) noexcept {
  if (!event) return agent.core->is_usable() ? 0 : kFailed;
  to = {};
  to.kind = event->kind;
  to.id = event->id;
  to.user = event->user;
  to.message = event->message.release();
  if (event->failure.reason != SLUICE_OK) tell(&to.error, event->failure);
  return 1;
}

}  // namespace

// A function with C linkage is the same one in every namespace.
#pragma GCC visibility push(default)
extern "C" {

int sluice_open(const sluice_options* options, sluice_agent** agent, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (agent == nullptr)
      return tell(error, SLUICE_INVALID, "the pointer for the new agent is null");
    *agent = nullptr;
    const auto all = whole(options, "options", error);
    if (!all) return kFailed;
    auto identity = identity_of(*all);
    if (!identity) return tell(error, identity.error());
    std::string name = identity->name;
    auto core = Core::open(std::move(*identity), core_options(*all));
    if (!core) return tell(error, core.error());
    *agent = new sluice_agent{std::move(*core), std::move(name)};
    return 0;
  });
}

void sluice_shutdown(sluice_agent* agent, int wait_ms) {
  if (agent == nullptr) return;
  guarded(nullptr, 0, [&] {
    const std::string losses = agent->core->shut_down(deadline_of(wait_ms));
    return losses.empty() ? 0 : std::fprintf(stderr, "sluice: %s\n", losses.c_str());
  });
}

void sluice_close(sluice_agent* agent) {
  if (agent == nullptr) return;
  sluice_shutdown(agent, -1);
  guarded(nullptr, 0, [&] { return agent->core->close(), 0; });
  delete agent;
}

void sluice_drain(sluice_agent* agent) {
  if (agent != nullptr && agent->core->is_usable()) agent->core->drain();
}

void sluice_limit_copies(sluice_agent* agent, uint64_t bytes) {
  if (agent != nullptr && agent->core->is_usable()) agent->core->limit_copies(bytes);
}

int sluice_check(sluice_agent* agent, sluice_error* error) {
  if (agent != nullptr && !agent->core->is_of_parent()) return 0;
  return guarded(error, kFailed, [&] { return is_usable(agent, error) ? 0 : kFailed; });
}

int sluice_registered(sluice_agent* agent, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (!is_usable(agent, error)) return kFailed;
    const auto why = agent->core->why_unregistered();
    return why ? tell(error, *why) : 0;
  });
}

int sluice_limit(sluice_agent* agent, const char* capability, uint32_t parallel,
                 sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (!is_usable(agent, error)) return kFailed;
    const auto ok = agent->core->limit(capability, parallel);
    return ok ? 0 : tell(error, ok.error());
  });
}

size_t sluice_counters(sluice_agent* agent, sluice_counter* counters, size_t most) {
  return guarded(nullptr, std::size_t{0}, [&]() -> std::size_t {
    if (!is_usable(agent, nullptr)) return 0;
    const std::vector<sluice_counter> all = agent->core->counters();
    if (counters != nullptr) std::copy_n(all.begin(), std::min(most, all.size()), counters);
    return all.size();
  });
}

int sluice_serve(sluice_agent* agent, const char* capability, sluice_error* error) {
  return sluice_serve_all(agent, &capability, 1, error);
}

int sluice_serve_all(sluice_agent* agent, const char* const* capabilities, size_t count,
                     sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (!is_usable(agent, error)) return kFailed;
    std::vector<std::string> names;
    for (std::size_t i = 0; i < count; ++i) {
      if (capabilities == nullptr || capabilities[i] == nullptr)
        return tell(error, SLUICE_INVALID, "the capability is missing");
      names.emplace_back(capabilities[i]);
    }
    const auto ok = agent->core->serve(std::move(names));
    return ok ? 0 : tell(error, ok.error());
  });
}

int sluice_post(sluice_agent* agent, const char* to, const void* data, size_t size,
                sluice_error* error) {
  return guarded(error, kFailed, [&] {
    CallOptions call;
    call.flags = SLUICE_ANSWER_WANTED;  // no confirmation
    if (!prepare(agent, to, data, size, 0, call, error)) return kFailed;
    return post(*agent, to, bytes_of(data, size), 0, {}, error);
  });
}

int sluice_post_call(sluice_agent* agent, const sluice_call* given, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    const auto all = whole(given, "call", error);
    CallOptions call;
    call.flags = SLUICE_ANSWER_WANTED;  // no confirmation
    if (!all || !prepare(agent, *all, call, error)) return kFailed;
    if (has_explicit_context(call)) {
      return tell(error, SLUICE_INVALID,
                  "a post cannot have metadata or a user; use 'send' or 'request' instead");
    }
    return post(*agent, all->to, bytes_of(all->data, all->data_size), call.type,
                {.conversation = call.conversation,
                 .priority = call.priority.value_or(SLUICE_NORMAL_PRIORITY),
                 .lifetime_ms = all->timeout_ms,
                 .trace = call.trace,
                 .is_recorded = (all->flags & SLUICE_TRACE) != 0},
                error);
  });
}

int sluice_send(sluice_agent* agent, const char* to, const void* data, size_t size,
                uint32_t timeout_ms, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    CallOptions call;
    if (!prepare(agent, to, data, size, timeout_ms, call, error)) return kFailed;
    call.payload = Payload::borrow(bytes_of(data, size));
    const Event event = agent->core->run(std::move(call));
    return event.kind == SLUICE_EVENT_FAILED ? tell(error, event.failure) : 0;
  });
}

int sluice_request(sluice_agent* agent, const char* to, const void* data, size_t size,
                   uint32_t timeout_ms, sluice_message** reply, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (reply == nullptr) return tell(error, SLUICE_INVALID, "the pointer for the reply is null");
    *reply = nullptr;
    CallOptions call;
    call.flags = SLUICE_ANSWER_WANTED;
    if (!prepare(agent, to, data, size, timeout_ms, call, error)) return kFailed;
    if (call.to.all) {
      return tell(error, SLUICE_INVALID,
                  "a request to all replicas gets several replies: use sluice_submit()");
    }
    call.payload = Payload::borrow(bytes_of(data, size));
    Event event = agent->core->run(std::move(call));
    if (event.kind == SLUICE_EVENT_FAILED) return tell(error, event.failure);
    *reply = event.message.release();
    return 0;
  });
}

uint64_t sluice_submit(sluice_agent* agent, const sluice_call* given, sluice_error* error) {
  return guarded(error, std::uint64_t{0}, [&]() -> std::uint64_t {
    const auto known = whole(given, "call", error);
    if (!known) return 0;
    const sluice_call& all = *known;
    if ((all.flags & SLUICE_UNCONFIRMED) != 0) {
      return tell(error, SLUICE_INVALID,
                  "a call is always acknowledged; to send without acknowledgement, use "
                  "sluice_post()"),
             0;
    }
    CallOptions call;
    call.flags = all.flags;
    if (!prepare(agent, all, call, error)) return 0;
    const Bytes data = bytes_of(all.data, all.data_size);
    call.payload = (all.flags & SLUICE_BORROW) != 0 ? Payload::borrow(data) : Payload::copy(data);
    if (const std::uint64_t id = agent->core->submit(std::move(call))) return id;
    tell(error, {.reason = SLUICE_BUSY,
                 .delivered = SLUICE_NOT_DELIVERED,
                 .retryable = true,
                 .text = "this agent's open calls have reached the limit of sluice_limit_copies(); "
                         "wait until some have ended"});
    return 0;
  });
}

int sluice_cancel(sluice_agent* agent, uint64_t id) {
  return guarded(nullptr, kFailed, [&] {
    if (!is_usable(agent, nullptr)) return kFailed;
    agent->core->cancel(id);
    return 0;
  });
}

int sluice_wait(sluice_agent* agent, uint64_t id, sluice_event* event, int timeout_ms) {
  return guarded(nullptr, kFailed, [&] {
    if (event == nullptr || !is_usable(agent, nullptr)) return kFailed;
    return tell_event(*agent, agent->core->wait_for(id, deadline_of(timeout_ms)), *event);
  });
}

int sluice_next(sluice_agent* agent, sluice_event* event, int timeout_ms) {
  return guarded(nullptr, kFailed, [&] {
    if (event == nullptr || !is_usable(agent, nullptr)) return kFailed;
    const int got = tell_event(*agent, agent->core->next(deadline_of(timeout_ms)), *event);
    return got == 0 && agent->core->is_drained() ? kFailed : got;
  });
}

int sluice_fd(sluice_agent* agent) {
  return guarded(nullptr, kFailed,
                 [&] { return is_usable(agent, nullptr) ? agent->core->fd() : kFailed; });
}

int sluice_write(sluice_agent* agent, uint64_t call, const void* data, size_t size, uint32_t flags,
                 sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (!is_usable(agent, error)) return kFailed;
    if (data == nullptr && size != 0) return tell(error, SLUICE_INVALID, "the data is missing");
    if (size > SLUICE_MAX_MESSAGE_BYTES) {
      return tell(error, SLUICE_TOO_LARGE, "a chunk can be at most 16 MiB long");
    }
    switch (agent->core->write(call, bytes_of(data, size), flags)) {
      case ReplyOutcome::kTaken:
        return 0;
      case ReplyOutcome::kFull:
        return tell(error, SLUICE_WOULD_BLOCK,
                    "the other agent has not read the previous chunks yet");
      case ReplyOutcome::kNobodyWaits:
        break;
    }
    return tell(error, SLUICE_CANCELLED,
                "the call is not a streaming call, or has already finished");
  });
}

int sluice_accept_parts(sluice_agent* agent, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (!is_usable(agent, error)) return kFailed;
    agent->core->accept_parts();
    return 0;
  });
}

int sluice_read(sluice_agent* agent, const sluice_message* message, sluice_message** part,
                int wait_ms, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (!is_made_by_hand(message) && !is_usable(agent, error)) return kFailed;
    if (message == nullptr || part == nullptr || (message->flags & SLUICE_PART) == 0) {
      return tell(error, SLUICE_INVALID, "this message has no further chunks");
    }
    Message& first = message_of(message);
    if (first.was_read) return tell(error, SLUICE_INVALID, "the last chunk has already been read");
    MessagePtr next;
    switch (is_made_by_hand(message) ? read_added_part(first, next)
                                     : agent->core->read(message->id, deadline_of(wait_ms), next)) {
      case ReadOutcome::kPart:
        first.was_read = (next->flags & SLUICE_LAST) != 0;
        *part = next.release();
        return 1;
      case ReadOutcome::kNone:
        return is_usable(agent, error) ? 0 : kFailed;
      case ReadOutcome::kEnd:
        return tell(error, SLUICE_INVALID, "the last chunk has already been read");
      case ReadOutcome::kCancelled:
        break;
    }
    return tell(error, SLUICE_CANCELLED,
                "the sender has cancelled the message, or has disconnected");
  });
}

int sluice_join(sluice_agent* agent, sluice_message* message, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (!is_usable(agent, error)) return kFailed;
    if (message == nullptr || message->id == 0 || (message->flags & SLUICE_PART) == 0) {
      return tell(error, SLUICE_INVALID, "this message has no further chunks");
    }
    struct Lent {  // stays with the program unless the agent has taken it
      MessagePtr message;
      ~Lent() { (void)message.release(); }
    } first{MessagePtr(&message_of(message))};
    if (agent->core->join(first.message)) return 0;
    return tell(error, SLUICE_INVALID, "later chunks have already been read");
  });
}

uint64_t sluice_conversation(const char* name, size_t size) {
  return agent::conversation_key(name == nullptr ? std::string_view()
                                                 : std::string_view(name, size));
}

void sluice_id(const sluice_agent* agent, uint8_t id[16]) {
  if (id == nullptr) return;
  const Id own = agent != nullptr ? agent->core->id() : Id{};
  std::memcpy(id, own.bytes.data(), sizeof own);
}

const char* sluice_name(const sluice_agent* agent) {
  return agent != nullptr ? agent->name.c_str() : "";
}

const char* sluice_version(void) {
  return SLUICE_VERSION;
}

}  // extern "C"
#pragma GCC visibility pop

}  // namespace sluice::agentlib
