// What the files of the C interface share: the agent's handle, and how errors reach the program.
// Any thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <exception>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "sdk/core/io/core.hpp"
#include "sluice/agent.h"

struct sluice_agent {
  std::shared_ptr<sluice::agentlib::Core> core;
  std::string name;
};

namespace sluice::agentlib {

inline constexpr int kFailed = -1;

// A program states its version of these structs by their size, and need not clear their padding.
// So they grow only at the end, behind the field `padding`, and by whole 8 bytes without a gap.
constexpr std::size_t kFirstOptionsBytes = 72;
constexpr std::size_t kFirstCallBytes = 64;
static_assert(offsetof(sluice_options, padding) + sizeof(std::uint32_t) == kFirstOptionsBytes);
static_assert(offsetof(sluice_call, padding) + sizeof(std::uint32_t) == kFirstCallBytes);
static_assert(std::has_unique_object_representations_v<sluice_options> &&
                  std::has_unique_object_representations_v<sluice_call>,
              "fill the gap with a field that must be 0");

// Fills in the error's text, and keeps what does not fit for sluice_error_text().
void tell_text(sluice_error& to, std::string_view text) noexcept;
// Rejects a checkpoint, and notes that in its attempt.
int reject_oversized_checkpoint(const sluice_message* request, sluice_error* error);
// Keeps the failed replicas of this error for sluice_error_members().
void keep_members(const sluice_error& error, const MemberFailures& members) noexcept;

inline int tell(sluice_error* to, const Failure& failure) noexcept {
  if (to == nullptr) return kFailed;
  *to = {};
  to->reason = failure.reason;
  to->delivered = failure.delivered;
  to->retryable = failure.retryable ? 1 : 0;
  to->router_reason = std::to_underlying(failure.notice);
  to->code = failure.code;
  tell_text(*to, failure.text);
  if (failure.members) keep_members(*to, failure.members);
  return kFailed;
}

inline int tell(sluice_error* to, const Error& error) {
  Failure failure = failure_of(error);
  failure.text = without_secrets(std::move(failure.text));
  return tell(to, failure);
}

inline int tell(sluice_error* to, sluice_reason reason, std::string text) {
  return tell(to, Failure{.reason = reason,
                          .delivered = SLUICE_NOT_DELIVERED,
                          .retryable = false,
                          .notice = NoticeReason::kNone,
                          .text = std::move(text)});
}

// Allocates no memory.
inline void tell_system(sluice_error* to, std::string_view text) noexcept {
  tell(to, {.reason = SLUICE_SYSTEM, .text = {}});
  if (to != nullptr) text.copy(to->text, sizeof to->text - 1);
}

// Runs `action` and returns its result, or `failed` after an exception.
template <class Result, class Action>
Result guarded(sluice_error* error, Result failed, const Action& action) noexcept {
  try {
    return action();
  } catch (const std::bad_alloc&) {
    tell_system(error, "out of memory");
  } catch (const std::exception& exception) {
    tell_system(error, exception.what());
  }
  return failed;
}

// Copies a struct of the program. Older programs have a shorter one, whose missing fields become 0.
// Newer programs have a longer one, which is an error if they set fields that this library lacks.
template <class T>
std::optional<T> whole(const T* given, std::string_view name, sluice_error* error) {
  constexpr std::size_t kMax = 4096;
  if (given == nullptr || given->size < sizeof given->size || given->size > kMax) {
    tell(error, SLUICE_INVALID,
         std::string(name) + ".size must be sizeof(sluice_" + std::string(name) + ")");
    return std::nullopt;
  }
  const auto* bytes = reinterpret_cast<const char*>(given);
  const std::size_t known = std::min(given->size, sizeof(T));
  if (std::any_of(bytes + known, bytes + given->size, [](char byte) { return byte != 0; })) {
    tell(error, SLUICE_INVALID,
         "the program sets a field of sluice_" + std::string(name) +
             " that this libsluice-agent, version " + sluice_version() +
             ", does not support; update the library");
    return std::nullopt;
  }
  if (known == sizeof(T)) return *given;
  T all{};
  std::memcpy(&all, given, known);
  return all;
}

inline bool is_usable(const sluice_agent* agent, sluice_error* error) {
  if (agent != nullptr && agent->core->is_usable()) return true;
  tell(error, SLUICE_CLOSED,
       agent == nullptr              ? "the agent pointer is null"
       : agent->core->is_of_parent() ? "this agent belongs to the parent process: open an agent "
                                       "after fork(), with a name of its own"
                                     : "this agent was closed");
  return false;
}

// The library created the message, so it may change it.
inline Message& message_of(const sluice_message* message) noexcept {
  return static_cast<Message&>(*const_cast<sluice_message*>(message));
}

// Whether the program has received it as a request, and not given its last reply.
inline bool is_open_request(const Message& message) noexcept {
  // Pairs with answer() in abi_replies.cpp, and orders nothing else.
  return (message.flags & SLUICE_ANSWER_WANTED) != 0 &&
         !message.is_answered.load(std::memory_order_relaxed);
}

inline Bytes bytes_of(const void* data, std::size_t size) noexcept {
  return {static_cast<const std::byte*>(data), size};
}

}  // namespace sluice::agentlib
