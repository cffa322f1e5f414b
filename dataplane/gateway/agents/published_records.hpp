// Reads the records that clients publish, and writes the results for them. These functions keep no
// state, so any thread can call them.
#pragma once

#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "dataplane/gateway/agents/caller.hpp"
#include "sdk/core/pubsub/outgoing_record.hpp"
#include "sluice/base/result.hpp"

namespace sluice::gateway {

struct ClientRecord {
  std::string_view json;     // Selectors are matched against this JSON.
  std::string_view message;  // The subscribers receive these bytes.
  std::optional<TraceContext> trace;
};

// Splits the payload of a call with the mode kEnqueue.
Result<std::vector<ClientRecord>> records_of(std::string_view payload);
// Returns a JSON object with `agents`, `failed` and `silent_routers`, or the publication's error.
std::expected<std::string, Failure> recipients_json(const agentlib::Publication& result);

}  // namespace sluice::gateway
