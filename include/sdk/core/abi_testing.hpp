// Requests that a test has made by hand (sluice_test_message()): what sluice_reply() and
// sluice_read() do for them in place of an agent. Any thread.
#pragma once

#include <cstdint>

#include "sdk/core/io/core.hpp"
#include "sluice/agent.h"

namespace sluice::agentlib {

// No id of Slots, whose lower half is an index.
inline constexpr std::uint64_t kMadeByHand = UINT64_MAX;

inline bool is_made_by_hand(const sluice_message* message) noexcept {
  return message != nullptr && message->id == kMadeByHand;
}

ReplyOutcome record_reply(const Message& request, Bytes data, std::uint32_t flags,
                          std::uint16_t code);
ReadOutcome read_added_part(const Message& request, MessagePtr& part);
// These implement sluice_job_load() and sluice_job_save() for such a request.
int load_test_checkpoint(const Message& request, sluice_message*& checkpoint, sluice_error* error);
int save_test_checkpoint(const Message& request, std::string_view bytes, sluice_error* error);

}  // namespace sluice::agentlib
