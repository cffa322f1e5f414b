// The formats in which clients publish records and get the results. Plain functions; any thread.
#pragma once

#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "dataplane/gateway/agents/caller.hpp"
#include "sdk/core/pubsub/outgoing_record.hpp"

namespace sluice::gateway {

struct ClientRecord {
  Result<std::vector<std::string>> selectors;  // An invalid queued record does not fail the others.
  std::string_view message;
  std::optional<TraceContext> trace;
};

// Reads the payload of a call with the mode kPublish or kEnqueue.
Result<std::vector<ClientRecord>> records_of(const Ask& ask);
std::expected<std::string, Failure> recipients_json(const agentlib::Publication& result);

}  // namespace sluice::gateway
