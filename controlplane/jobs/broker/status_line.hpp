// Writes one line about a job or an attempt. The console has no operator's pass, so its view gets
// only the fields that status_line.cpp lists, shortened to fit into a packet of the link. Any
// thread may use this file.
#pragma once

#include <job_parts.pb.h>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include "sluice/agent/job_protocol.hpp"

namespace sluice::jobs {

struct VisibleTexts {
  bool keys = false;
  bool errors = false;  // A handler's error message can quote the payload.
};
// This is empty for a client with a pass, which sees every field.
using ConsoleView = std::optional<VisibleTexts>;

class StatusLine {
 public:
  explicit StatusLine(ConsoleView view) : view_(view) {}

  StatusLine& add(std::string_view name, std::string_view value);
  StatusLine& add(std::string_view name, std::uint64_t value) {
    return add(name, std::to_string(value));
  }
  void add_seconds(std::string_view name, std::uint64_t ms);
  StatusLine& add_key(std::string_view key);
  void add_error(const StoredError& error);
  std::string finish(std::string_view bytes = {}) { return line_.finish(bytes); }

 private:
  bool shows(std::string_view name) const;

  ConsoleView view_;
  LineWriter line_;
};

}  // namespace sluice::jobs
