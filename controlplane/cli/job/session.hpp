// The connection of `sluice job` to the daemon, as the user's service or, with --tenant, as the
// tenant's operator. The operator's pass lasts a minute, and is replaced between operations. One
// thread.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "controlplane/cli/traffic/requests.hpp"
#include "controlplane/cli/traffic/traffic.hpp"
#include "sdk/core/jobs/client.hpp"

namespace sluice::cli::job {

using job_client::JobStatus;
using job_client::Reply;

// Errors are kNotFound for an unknown job, and kTimeout if a submission may have been stored.
class Session {
 public:
  explicit Session(const Context& c) : c_(c) {}

  Result<Reply> perform(std::string_view op, jobs::Fields fields, std::string_view bytes = {});
  // Returns the status of the open job if --timeout passes first.
  Result<Reply> await_result(const std::string& id);

  // Sends the operations concurrently, so that the daemon commits them together. `take` gets the
  // replies in order. Any error but an unknown job ends the run, after the operations in flight.
  using TakeReply = std::function<void(const std::string& id, const Result<Reply>& reply)>;
  Status perform_each(std::string_view op, std::span<const std::string> ids, const TakeReply& take);
  // Lists the jobs that match --state and --to, until `take` fails or returns false.
  Status each_page(const std::function<Result<bool>(std::span<const JobStatus>)>& take);

 private:
  Status connect();
  Result<OpenAgent> open_as_operator() const;
  Result<Reply> call(const job_client::Request& request) const;  // any thread
  job_client::Request request_for(std::string_view op, jobs::Fields fields) const;

  const Context& c_;
  UniqueFd turn_;
  DeferredSigpipe sigpipe_;
  OpenAgent agent_;
  std::uint64_t opened_ns_ = 0;
};

}  // namespace sluice::cli::job
