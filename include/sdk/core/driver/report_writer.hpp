// Writes counted calls as messages CallReport of sluice/agent/agent.proto. Texts lose their control
// characters, and what looks like a secret. Plain function; any thread.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "sdk/core/engine/common/call_counts.hpp"
#include "sluice/agent/report_fields.hpp"

namespace sluice::agentlib {

// Returns reports of at most `most_bytes` each, which must be at least 480. Rows with failures come
// first.
std::vector<std::string> write_reports(std::span<const CallRow> rows, std::size_t most_bytes);

}  // namespace sluice::agentlib
