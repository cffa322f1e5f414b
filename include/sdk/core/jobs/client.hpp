// The client's side of config/manual/protocols/pubsub-and-jobs.md, which the C API, the gateway and
// the CLI share. An Operation decides what to send and when to give up, and does no I/O; perform()
// runs one on an agent. An object is used by one thread at a time.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sdk/core/engine/common/failure.hpp"
#include "sluice/agent.h"
#include "sluice/agent/job_protocol.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::job_client {

// The address of the capability that sluice-jobs serves.
inline constexpr char kDaemon[] = "@sluice/jobs";

struct AttemptStatus {
  std::uint32_t number = 0;
  std::string worker;
  // Both count from the Unix epoch. The end is 0 while the attempt runs.
  std::uint64_t started_ms = 0;
  std::uint64_t ended_ms = 0;
  std::optional<agentlib::Failure> error;
};

struct JobStatus {
  std::string id;
  // The job's destination, and the service that has submitted it.
  std::string to;
  std::string service;
  // The user for whom the job was submitted, as SERVICE/NAME, or empty.
  std::string user;
  // One of "waiting", "running", "done", "failed" and "cancelled".
  std::string state;
  // The number of attempts that count, including a running one.
  std::uint32_t attempt = 0;
  // When a waiting job may run, and when an open job expires. Both count from the Unix epoch, and
  // are 0 if they do not apply.
  std::uint64_t due_ms = 0;
  std::uint64_t ends_ms = 0;
  // The last failure, if any.
  std::optional<agentlib::Failure> error;
  // The message type of the result, and the worker that has sent it.
  std::uint16_t type = 0;
  Id from;
  // This is set if the submitter's pass expires before the job's lifetime ends, or if the submitted
  // key belongs to a job that will not run.
  std::string warning;
  // Only `status` and `list` return the remaining fields, as far as the daemon knows them.
  std::string key;
  std::optional<std::uint64_t> size;
  std::uint64_t submitted_ms = 0;
  std::string pass;
  std::string obstacle;  // This says why the job waits.
  std::optional<bool> is_revoked;
  bool has_expired_pass = false;  // Routers no longer know whether such a pass was revoked.
  // Only `status` returns these two. The metadata is encoded as W3C Baggage.
  std::vector<AttemptStatus> history;
  std::string metadata;

  // Reads the fields of a reply. Missing or malformed fields keep their defaults. `history` is the
  // body of a reply to `status`.
  static JobStatus of(const jobs::Fields& fields, std::string_view history = {});
  bool is_open() const { return state == "waiting" || state == "running"; }
  // Returns why there is no result: the last error, a cancellation, or a timeout for an open job.
  // Returns nullopt if the job is done.
  std::optional<agentlib::Failure> why_no_result() const;
};

struct Reply {
  jobs::Fields fields;
  // The body that follows the reply's first line.
  std::string_view bytes;
  // After perform(), this owns the bytes.
  std::unique_ptr<sluice_message, decltype(&sluice_free)> message{nullptr, sluice_free};

  // Parses a reply, whose `bytes` then point into `text`. Fails if it is malformed, or if `sender`
  // is not the daemon.
  static std::expected<Reply, agentlib::Failure> read(std::string_view text,
                                                      const sluice_caller* sender);
};

// The reply to `list`. Replies to `pause` and `resume` have the same form, without jobs.
struct JobPage {
  std::vector<JobStatus> jobs;
  std::string next;  // This is the next request's `after`, or empty at the end.
  std::vector<std::string> paused;

  static std::expected<JobPage, agentlib::Failure> of(const Reply& reply);
};

struct Request {
  // The protocol's name of the operation, such as "submit" or "result".
  std::string_view op;
  jobs::Fields fields = {};  // A submission without `key` gets a random one.
  std::string_view bytes = {};
  // The time limit of the whole operation, or 0 for none.
  std::uint32_t timeout_ms = 0;
  // How long to wait for an absent daemon, or 0 for 20 s. Result, load and save ignore it.
  std::uint32_t wait_ms = 0;
};

// Formats a duration for Request::fields.
std::string seconds_text(std::uint64_t ms);

class Operation {
 public:
  // One call to kDaemon. The payload is valid until the next one.
  struct Call {
    std::string_view payload;
    std::uint32_t timeout_ms = 0;
    std::uint32_t wait_ms = 0;
  };

  Operation(const Request& request, std::uint64_t now_ns);

  // Returns the call to make now, with the time limits that remain. For `result`, the payload also
  // tells the daemon how long to wait for the job.
  Call next_call(std::uint64_t now_ns);
  // Returns the nanoseconds to pause before the next call, or the error that ends the operation.
  std::expected<std::uint64_t, agentlib::Failure> after_failure(agentlib::Failure failure,
                                                                std::uint64_t now_ns);
  // Returns false if `result` must ask again, because the job is open and there is time left.
  bool ends_with(const Reply& reply, std::uint64_t now_ns) const;
  // Makes the next call the last one.
  void expire(std::uint64_t now_ns) noexcept { deadline_ns_ = resend_until_ns_ = now_ns; }

 private:
  // The encoded request, and the length of its first line without the `wait` field.
  std::string payload_;
  std::size_t line_bytes_ = 0;
  // When the whole operation times out, or UINT64_MAX.
  std::uint64_t deadline_ns_;
  // Calls that fail because of an outage are repeated until this time.
  std::uint64_t resend_until_ns_;
  // The pause before the next retry, which doubles from 50 ms to 1 s.
  std::uint64_t pause_ns_;
  // The operation is `result`, which polls until the job has ended.
  bool is_result_;
  // The operation retries until its deadline, rather than for Request::wait_ms.
  bool is_persistent_;
  // The submission's key was generated here, so a retry by the program could duplicate the job.
  bool has_random_key_;
  // A failed call may have reached the daemon. The final error reports this.
  bool may_have_arrived_ = false;
};

// Blocks until the operation has ended. `base` may set the calls' parent, trace context, metadata
// and user. When `result` times out, the reply is the status of the open job.
std::expected<Reply, agentlib::Failure> perform(sluice_agent* agent, const Request& request,
                                                const sluice_call& base = {});

}  // namespace sluice::job_client
