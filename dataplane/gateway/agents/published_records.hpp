// The formats in which clients publish records and get the results.
// These functions keep no state, so any thread can call them.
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
  std::string_view json;
  std::string_view message;
  std::optional<TraceContext> trace;
};

// Splits the payload of a call with the mode kEnqueue.
Result<std::vector<ClientRecord>> records_of(std::string_view payload);
std::expected<std::string, Failure> recipients_json(const agentlib::Publication& result);

}  // namespace sluice::gateway
