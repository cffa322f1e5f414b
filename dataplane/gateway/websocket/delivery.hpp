// Describes a message that a WebSocket client gets, either as a call or as a copy in its backlog.
// The incoming calls and the backlog share these functions. Use them from one thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "dataplane/gateway/common/json.hpp"
#include "sdk/core/engine/common/message.hpp"
#include "sluice/wire/trace_context.hpp"

namespace sluice::gateway {

class ClientAgent;

// Holds what the gateway still needs of a message after it has gone to the client.
struct Delivery {
  // This is the engine's id of the request, or 0 for a complete one-way message.
  std::uint64_t request = 0;
  // These three fields identify a one-way message to the engine when it is done: its handler's
  // slot, its size, and the key of the capability that it was sent to.
  std::uint32_t place = 0;
  std::size_t size = 0;
  std::uint64_t sent_to = 0;
  std::optional<TraceContext> context;
  std::uint8_t priority = SLUICE_NORMAL_PRIORITY;
  bool wants_reply = false;
};
Delivery delivery_of(const agentlib::Message& message) noexcept;

// These features of a client add fields to its call frames.
struct ClientFeatures {
  bool supports_revision = false;
  bool keeps_backlog = false;
};
// Returns the JSON of the call frame that delivers this message.
JsonWriter call_fields(ClientAgent& agent, std::uint64_t now, const agentlib::Message& message,
                       ClientFeatures client);
// Reports the outcome of a one-way message to the engine, which frees its slot.
void finish_one_way(ClientAgent& agent, std::uint64_t now, const Delivery& delivery,
                    bool has_failed, std::uint16_t code = 0);

}  // namespace sluice::gateway
