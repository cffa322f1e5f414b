// This part of the C++17 interface is for submitters of durable jobs. Programs include
// sluice/agent.hpp. Any thread may use a Job.
//
//   const sluice::Job job = agent.submit("@report/build", order, {.key = "order-7"});  // C++20
//   std::cout << agent.job(job.id()).result(std::chrono::seconds(30)).text();
#pragma once

#include <sluice/agent.h>
#include <sluice/agent_calls.hpp>
#include <sluice/agent_message.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace sluice {
inline namespace agent_5 {

struct JobOptions {
  // Submissions of one service with the same idempotency key are one job. The default is random.
  std::optional<std::string> key = {};
  std::chrono::milliseconds delay = {};
  unsigned attempts = 0;                           // 0 means 15.
  std::chrono::milliseconds attempt_timeout = {};  // 0 means no limit.
  std::chrono::milliseconds lifetime = {};  // The lifetime starts after the delay. 0 means 7 days.
  // These five have the same meaning as in CallOptions, and apply to each attempt.
  std::optional<unsigned> priority = {};
  Conversation conversation = {};
  unsigned type = 0;
  std::string traceparent = {};
  std::string tracestate = {};
  // These two concern only the submission.
  std::chrono::milliseconds timeout = {};
  std::chrono::milliseconds wait = {};  // This limits the wait for sluice-jobs. 0 means 20 s.
};

struct JobStatus {
  using Time = std::optional<std::chrono::system_clock::time_point>;

  std::string id;
  sluice_job_state state = SLUICE_JOB_WAITING;
  std::string to;
  unsigned attempt = 0;  // Counts the attempts so far, including a running one.
  Time due;              // A waiting job may run from this time.
  Time ends;             // An open job fails at this time, when its lifetime or its pass expires.
  std::optional<Error> error;  // This is the latest failure.
};

struct JobEntry : JobStatus {
  std::string key;
  std::string obstacle;  // This says why the job waits, and is otherwise empty.
  Time submitted;
  std::uint64_t size = 0;  // The payload has this many bytes.
};

struct JobFilter {
  std::optional<sluice_job_state> state = {};
  std::optional<std::string> to = {};
  std::size_t limit = 0;  // 0 means all jobs.
};

// Refers to a stored job, which continues without this object. It must not outlive its agent.
class Job {
 public:
  Job(sluice_agent* agent, std::string id) : agent_(agent), id_(std::move(id)) {}

  const std::string& id() const noexcept { return id_; }
  // Waits for the handler's reply, or throws the job's last error. A timeout cancels nothing.
  Message result(std::chrono::milliseconds timeout = {}) const {
    sluice_error error;
    sluice_message* reply = nullptr;
    if (sluice_job_result(agent_, id_.c_str(), agent_detail::Calls::ms(timeout), &reply, &error) !=
        0)
      throw Error(error);
    return Message(reply);
  }
  // Returns what was submitted. A job that is done no longer has its payload.
  Message payload() const {
    sluice_error error;
    sluice_message* stored = nullptr;
    if (sluice_job_payload(agent_, id_.c_str(), &stored, &error) != 0) throw Error(error);
    return Message(stored);
  }
  // Returns the user for whom the job was submitted, as SERVICE/NAME.
  std::optional<std::string> user() const {
    sluice_error error;
    char text[256];
    if (sluice_job_user(agent_, id_.c_str(), text, &error) != 0) throw Error(error);
    return text[0] != '\0' ? std::optional<std::string>(text) : std::nullopt;
  }
  JobStatus status() const { return ask(sluice_job_status); }
  // A job that has ended stays as it is.
  JobStatus cancel() const { return ask(sluice_job_cancel); }
  // Starts a failed or cancelled job again, or renews the pass of an open job.
  JobStatus retry() const { return ask(sluice_job_retry); }

 private:
  friend class Agent;
  friend class CallsWithContext;

  static Job submit(sluice_agent* agent, const std::string& to, std::string_view data,
                    const JobOptions& options, const CallContext& context = {}) {
    if (options.key && options.key->find('\0') != std::string::npos)
      throw std::invalid_argument("the key of a job contains a zero byte");
    CallOptions common{options.timeout,      options.priority, false,
                       options.conversation, options.type,     options.wait};
    common.traceparent = options.traceparent;
    common.tracestate = options.tracestate;
    sluice_call call = agent_detail::Calls::make_call_120(to, data, common);
    agent_detail::add_context(call, context);
    sluice_job_options terms{};
    terms.size = sizeof terms;
    terms.key = options.key ? options.key->c_str() : nullptr;
    // A negative duration becomes a huge one, which the daemon rejects.
    terms.delay_ms = static_cast<std::uint64_t>(options.delay.count());
    terms.attempt_timeout_ms = static_cast<std::uint64_t>(options.attempt_timeout.count());
    terms.lifetime_ms = static_cast<std::uint64_t>(options.lifetime.count());
    terms.attempts = options.attempts;
    sluice_job_info info;
    sluice_error error;
    if (sluice_job_submit(agent, &call, &terms, &info, &error) != 0) throw Error(error);
    return Job(agent, info.id);
  }

  static std::vector<JobEntry> list(sluice_agent* agent, const JobFilter& filter) {
    struct Found {
      std::size_t limit;
      std::vector<JobEntry> jobs;
      std::exception_ptr exception;  // It must not pass through the C library.
    } found{filter.limit, {}, nullptr};
    const auto visit = [](void* user, const sluice_job_entry* entry) {
      Found& to = *static_cast<Found*>(user);
      try {
        to.jobs.push_back({status_of(entry->info), entry->key, entry->obstacle,
                           time_of(entry->submitted_ms), entry->size});
      } catch (...) {
        to.exception = std::current_exception();
      }
      return to.exception || to.jobs.size() == to.limit ? 1 : 0;
    };
    sluice_error error;
    if (sluice_job_list(agent, filter.state ? static_cast<std::int32_t>(*filter.state) : 0,
                        filter.to ? filter.to->c_str() : nullptr, visit, &found, &error) != 0)
      throw Error(error);
    if (found.exception) std::rethrow_exception(found.exception);
    return std::move(found.jobs);
  }

  static JobStatus::Time time_of(std::uint64_t ms) {
    if (ms == 0) return std::nullopt;
    return std::chrono::system_clock::time_point(std::chrono::milliseconds(ms));
  }

  JobStatus ask(decltype(&sluice_job_status) operation) const {
    sluice_job_info info;
    sluice_error error;
    if (operation(agent_, id_.c_str(), &info, &error) != 0) throw Error(error);
    return status_of(info);
  }

  static JobStatus status_of(const sluice_job_info& info) {
    JobStatus all{info.id,
                  static_cast<sluice_job_state>(info.state),
                  info.to,
                  info.attempt,
                  time_of(info.due_ms),
                  time_of(info.ends_ms),
                  std::nullopt};
    if (info.error.reason != SLUICE_OK) all.error.emplace(info.error);
    return all;
  }

  sluice_agent* agent_;
  std::string id_;
};

}  // namespace agent_5
}  // namespace sluice
