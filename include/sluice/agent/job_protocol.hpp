// Defines the protocol between sluice-jobs and its clients
// (config/manual/protocols/pubsub-and-jobs.md). A message is one line in URL query syntax, followed
// by the user's bytes. Any thread may use this file.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "sluice/base/percent_encoding.hpp"
#include "sluice/base/text.hpp"

namespace sluice::jobs {

inline constexpr std::string_view kCapability = "sluice/jobs";
inline constexpr std::string_view kDaemonService = "sluice/jobs/daemon";
// A pass of this service may manage the jobs of all services in its tenant.
inline constexpr std::string_view kOperatorService = "sluice/jobs/operator";
// The agents that make the attempts of jobs have instance names with this prefix.
inline constexpr std::string_view kInstancePrefix = "job-";

inline constexpr std::size_t kMaxLineBytes = 4096;  // This limits the first line of a request.
inline constexpr std::size_t kMaxPayloadBytes = 15 << 20;
inline constexpr std::size_t kMaxCheckpointBytes = 1 << 20;
// The daemon holds one request for a result for at most this long.
inline constexpr std::uint32_t kLongestPollMs = 20'000;
inline constexpr std::array<std::string_view, 5> kStateNames = {"waiting", "running", "done",
                                                                "failed", "cancelled"};

// The daemon rejects requests with these codes, which follow HTTP.
enum class Code : std::uint16_t {
  kInvalid = 400,
  kDenied = 403,
  kNotFound = 404,
  kConflict = 409,  // The attempt has ended, or the stored job is damaged.
  kTooLarge = 413,
  kKeyReused = 422,  // The idempotency key belongs to a different job.
  kLimit = 429,
  kResend = 503,  // The problem is temporary, so the client should send the request again.
  kStoreFailing = 507,
};

// Returns whether a tenant with jobs reserves this capability, service or agent name.
constexpr bool is_reserved(std::string_view name) noexcept {
  return name.starts_with(kCapability) &&
         (name.size() == kCapability.size() || name[kCapability.size()] == '/');
}

class LineWriter {
 public:
  LineWriter& add(std::string_view name, std::string_view value) {
    text_.append(text_.empty() ? "" : "&").append(name).append("=").append(percent_encoded(value));
    return *this;
  }
  LineWriter& add(std::string_view name, std::uint64_t value) {
    return add(name, std::to_string(value));
  }
  LineWriter& add_seconds(std::string_view name, std::uint64_t ms) {
    return add(name, std::to_string(ms / 1000) + '.' + std::to_string(1000 + ms % 1000).substr(1));
  }
  std::string finish(std::string_view bytes = {}) {
    return std::move(text_.append("\n").append(bytes));
  }

 private:
  std::string text_;
};

using Fields = std::map<std::string, std::string, std::less<>>;

// Removes the first line from `message` and returns its fields. Returns nullopt if a field is
// repeated or has no equals sign.
inline std::optional<Fields> take_line(std::string_view& message) {
  std::string line(cut(message, '\n'));
  std::ranges::replace(line, '+', ' ');
  Fields fields;
  for (std::string_view rest = line; !rest.empty();) {
    std::string_view value = cut(rest, '&');
    if (!value.contains('=')) return std::nullopt;
    const std::string_view name = cut(value, '=');
    if (!fields.emplace(name, percent_decoded(value)).second) return std::nullopt;
  }
  return fields;
}

}  // namespace sluice::jobs
