#include "controlplane/jobs/broker/status_line.hpp"

#include <algorithm>
#include <array>
#include "sdk/core/engine/common/failure.hpp"

namespace sluice::jobs {

bool StatusLine::shows(std::string_view name) const {
  static constexpr auto kConsoleFields = std::to_array<std::string_view>(
      {"id",        "state", "to",       "service", "attempt",   "due",     "due_in",
       "ends",      "error", "reason",   "code",    "delivered", "key",     "size",
       "submitted", "pass",  "obstacle", "revoked", "worker",    "started", "ended"});
  return !view_ || std::ranges::find(kConsoleFields, name) != kConsoleFields.end();
}

StatusLine& StatusLine::add(std::string_view name, std::string_view value) {
  constexpr std::size_t kMaxConsoleBytes = 300;
  if (!view_) {
    line_.add(name, value);
  } else if (shows(name)) {
    line_.add(name, agentlib::shortened(value, kMaxConsoleBytes));
  }
  return *this;
}

void StatusLine::add_seconds(std::string_view name, std::uint64_t ms) {
  if (shows(name)) line_.add_seconds(name, ms);
}

StatusLine& StatusLine::add_key(std::string_view key) {
  return add("key", view_ && !view_->keys ? "(hidden by api.secrets-need-root)" : key);
}

void StatusLine::add_error(const StoredError& error) {
  const bool is_hidden = view_ && !view_->errors && error.reason() == SLUICE_REFUSED;
  add("error", is_hidden ? "(hidden without metrics.error-texts)" : std::string_view(error.text()));
  add("reason", error.reason()).add("code", error.code()).add("delivered", error.delivered());
}

}  // namespace sluice::jobs
