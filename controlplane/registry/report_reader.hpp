// Checks a CallReport of agent.proto, whose bytes are untrusted, and converts it to rows. A report
// is accepted whole or not at all. One thread.
#pragma once

#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "sluice/agent/call_report.hpp"

namespace sluice {

class CallReportReader {
 public:
  // Returns nullopt if the report is damaged or exceeds a limit. Rows of a kind or target of a
  // later release are skipped. The rows are valid until the next call.
  std::optional<std::span<const CallRow>> read(std::string_view payload);

 private:
  std::vector<CallRow> rows_;
};

}  // namespace sluice
