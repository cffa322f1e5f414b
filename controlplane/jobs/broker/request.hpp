// Reads and checks a client's request (config/manual/protocols/pubsub-and-jobs.md). The input is
// untrusted. Any thread may use this file.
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
    kLoad,        // A worker reads its job's checkpoint.
    kSave,        // A worker stores a checkpoint.
    kRetryDelay,  // A worker chooses the delay that follows if its attempt fails.
    kPayload,
    kPause,
    kResume
  };
  static constexpr std::int64_t kMaxListed = 500;

  bool is_from_worker() const noexcept {
    return operation == kLoad || operation == kSave || operation == kRetryDelay;
  }

  Operation operation = kStatus;
  Id id;            // This is the job's id, if the operation names a job.
  std::string to;   // This is the canonical destination, or the filter of kList.
  std::string key;  // This is the idempotency key of kSubmit.
  Terms terms;      // The parser sets only the submitter's options, such as attempts and priority.
  std::int64_t delay_ms = 0;   // kSubmit and kRetryDelay delay an attempt by this time.
  std::int64_t wait_ms = 0;    // kResult waits this long for the job to end.
  std::string after;           // kList continues at this cursor.
  std::optional<State> state;  // kList returns only the jobs in this state.
  std::int64_t limit = 0;      // kList returns at most this many jobs.
  bool checks_passes = false;  // kList says which jobs came from a revoked pass.
  bool keeps_delay = false;    // kRetry lets the job wait until a due time that was chosen.
  std::uint64_t token = 0;     // The token identifies the attempt of a worker.
  std::uint64_t number = 0;    // This number orders an attempt's checkpoints, unless it is 0.
  std::string_view bytes;      // The payload or checkpoint points into the parsed message.
};

std::expected<JobRequest, Rejection> parse_request(std::string_view message);

}  // namespace sluice::jobs
