// This part of the C++17 interface makes calls that carry metadata or a user. Programs include
// sluice/agent.hpp. Any thread may make these calls.
//
//   agent.with({.metadata = {{"request", "7"}}}).request("@store/get", key);  // C++20
#pragma once

#include <sluice/agent.h>
#include <sluice/agent_calls.hpp>
#include <sluice/agent_jobs.hpp>
#include <sluice/agent_message.hpp>
#include <sluice/agent_metadata.hpp>

#include <string>
#include <string_view>
#include <utility>

namespace sluice {
inline namespace agent_5 {

// Agent::with() returns this object, which must not outlive its agent. Each function works like
// the Agent's function of the same name. Posts and records cannot carry a context.
class CallsWithContext {
 public:
  CallsWithContext(agent_detail::Calls& calls, CallContext context)
      : calls_(&calls), context_(std::move(context)) {}

  Message request(const std::string& to, std::string_view data,
                  const CallOptions& options = {}) const {
    if (to[0] == '*') return calls_->request(to, data);  // This throws an explanation.
    return calls_->submit_and_wait(to, data, options, SLUICE_ANSWER_WANTED, context_);
  }
  void send(const std::string& to, std::string_view data, const CallOptions& options = {}) const {
    calls_->submit_and_wait(to, data, options, 0, context_);
  }
  template <class OnPart>
  void stream(const std::string& to, std::string_view data, OnPart on_part,
              const CallOptions& options = {}) const {
    agent_detail::Calls::read_parts(
        calls_->submit(to, data, options, SLUICE_ANSWER_WANTED | SLUICE_PART, context_), on_part);
  }
  // The context applies to each attempt of the job.
  Job submit(const std::string& to, std::string_view data, const JobOptions& options = {}) const {
    return Job::submit(calls_->get(), to, data, options, context_);
  }

  Pending async_request(const std::string& to, std::string_view data,
                        const CallOptions& options = {}) const {
    return calls_->submit(to, data, options, SLUICE_ANSWER_WANTED, context_);
  }
  Pending async_send(const std::string& to, std::string_view data,
                     const CallOptions& options = {}) const {
    return calls_->submit(to, data, options, 0, context_);
  }
  Pending batch_request(const std::string& to, std::string_view data,
                        const CallOptions& options = {}) const {
    return calls_->submit(to, data, options, SLUICE_ANSWER_WANTED | SLUICE_BATCH, context_);
  }
  Pending batch_send(const std::string& to, std::string_view data,
                     const CallOptions& options = {}) const {
    return calls_->submit(to, data, options, SLUICE_BATCH, context_);
  }
  Pending eager_request(const std::string& to, std::string_view data,
                        const CallOptions& options = {}) const {
    return calls_->submit(to, data, options, SLUICE_ANSWER_WANTED | SLUICE_EAGER, context_);
  }
  Pending eager_stream(const std::string& to, std::string_view data,
                       const CallOptions& options = {}) const {
    return calls_->submit(to, data, options, SLUICE_ANSWER_WANTED | SLUICE_EAGER | SLUICE_PART,
                          context_);
  }
  Pending begin_request(const std::string& to, std::string_view first,
                        const CallOptions& options = {}) const {
    return calls_->submit(to, first, options, SLUICE_ANSWER_WANTED | SLUICE_MORE, context_);
  }
  Pending begin_stream(const std::string& to, std::string_view first,
                       const CallOptions& options = {}) const {
    return calls_->submit(to, first, options, SLUICE_ANSWER_WANTED | SLUICE_MORE | SLUICE_PART,
                          context_);
  }
  Pending begin_send(const std::string& to, std::string_view first,
                     const CallOptions& options = {}) const {
    return calls_->submit(to, first, options, SLUICE_MORE, context_);
  }

 private:
  agent_detail::Calls* calls_;
  CallContext context_;
};

}  // namespace agent_5
}  // namespace sluice
