// Reads and checks a client's request (config/manual/protocols/pubsub-and-jobs.md). The input is
// untrusted. Plain values; any thread.
#pragma once

#include <job_parts.pb.h>
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include "controlplane/jobs/store/records.hpp"
#include "sluice/agent/job_protocol.hpp"

namespace sluice::jobs {

struct Rejection {
  Code code;
  std::string text;
};

struct JobRequest {
  enum Operation : std::uint8_t {
    kSubmit,
    kStatus,
    kResult,
    kCancel,
    kRetry,
    kDelete,
    kList,
    kLoad,
    kSave
  };

  Operation operation = kStatus;
  Id id;
  std::string to;  // in its canonical form
  std::string key;
  Terms terms;  // has only the options
  std::int64_t delay_ms = 0;
  std::int64_t wait_ms = 0;
  std::int64_t after = 0;
  std::optional<State> state;
  std::uint64_t token = 0;
  std::uint64_t number = 0;
  std::string_view bytes;  // points into the message
};

std::expected<JobRequest, Rejection> parse_request(std::string_view message);

}  // namespace sluice::jobs
