// Why a call has failed, as the program gets it. Plain values; any thread.
// The manual's page on calls describes the fields.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/agent.h"
#include "sluice/base/error.hpp"
#include "sluice/wire/envelope.hpp"

namespace sluice::agentlib {

// Why one replica has sent no complete reply to a request to all.
struct MemberFailure {
  Id id;
  sluice_reason reason = SLUICE_OK;
  std::string text;
};
using MemberFailures = std::shared_ptr<const std::vector<MemberFailure>>;

struct Failure {
  sluice_reason reason = SLUICE_OK;
  sluice_delivered delivered = SLUICE_NOT_DELIVERED;  // whether the receiver may have the message
  bool retryable = false;                     // Repeating the call is safe, and may succeed.
  NoticeReason notice = NoticeReason::kNone;  // a router's reason for not delivering the call
  // The error code that the handler has chosen, or 0.
  std::uint16_t code = 0;
  std::string text;
  MemberFailures members = nullptr;  // the replicas that have failed a call to all, or null
  bool is_released = false;  // The receiver has returned the request, or has shut down in order.
};

// Returns the retryable failure of a call that a restart of either agent has interrupted.
inline Failure restart_failure(const char* text,
                               sluice_delivered delivered = SLUICE_MAYBE_DELIVERED) {
  return {.reason = SLUICE_RESTARTED, .delivered = delivered, .retryable = true, .text = text};
}

// Converts an error to the form that the program gets.
Failure failure_of(const Error& error);

// Returns how many bytes of a text, which has more than `most_bytes`, can be kept without cutting a
// character of UTF-8.
constexpr std::size_t whole_characters(std::string_view text, std::size_t most_bytes) noexcept {
  std::size_t size = most_bytes;
  while (size + 3 > most_bytes && size != 0 &&
         (static_cast<unsigned char>(text[size]) & 0xc0) == 0x80)
    --size;
  return size;
}

// Cuts a longer text, and ends it with three dots.
std::string shortened(std::string_view text, std::size_t most_bytes);

}  // namespace sluice::agentlib
