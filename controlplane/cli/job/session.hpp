// The connection of `sluice job` to the daemon, as the user's service or, with --tenant, as the
// tenant's operator. The operator's pass lasts a minute, and is replaced between operations. One
// thread.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "controlplane/cli/traffic/context_options.hpp"
#include "controlplane/cli/traffic/requests.hpp"
#include "controlplane/cli/traffic/traffic.hpp"
#include "sdk/core/jobs/client.hpp"

namespace sluice::cli::job {

using job_client::JobPage;
using job_client::JobStatus;
using job_client::Reply;

inline constexpr const char* kUncheckedPasses =
    "sluice-jobs cannot tell which jobs came from a revoked pass; it needs a running control "
    "plane, and both need release 0.6.0";

// The daemon's reply to `list`.
struct Page : JobPage {
  std::set<std::string> not_due;  // The delays of the jobs with these ids have not ended.
};

// Errors are kNotFound for an unknown job, and kTimeout if a submission may have been stored.
class Session {
 public:
  explicit Session(const Context& c) : c_(c) {}

  Result<Reply> perform(std::string_view op, jobs::Fields fields, std::string_view bytes = {},
                        const GivenContext& context = {});
  // Returns the status of the open job if --timeout passes first.
  Result<Reply> await_result(const std::string& id);

  // Sends the operations concurrently, so that the daemon commits them together. `take` gets the
  // replies in order. Any error but an unknown job ends the run, after the operations in flight.
  using TakeReply = std::function<void(const std::string& id, const Result<Reply>& reply)>;
  Status perform_each(std::string_view op, std::span<const std::string> ids, const TakeReply& take);
  // Lists the jobs that match --state, --to and --revoked, until `take` fails or returns false.
  // With `checks_passes`, the jobs have `is_revoked` if the daemon can find that out.
  Status each_page(const std::function<Result<bool>(const Page&)>& take,
                   bool checks_passes = false);

 private:
  Status connect();
  Result<OpenAgent> open_as_operator() const;
  // Any thread may call this, except with --read-only.
  Result<Reply> call(const job_client::Request& request, const GivenContext& context = {});
  // Asks through the control plane, for --read-only. The reply is valid until the next one.
  Result<Reply> view(const job_client::Request& request);
  Result<Page> read_page(jobs::Fields query, bool checks_passes);
  job_client::Request request_for(std::string_view op, jobs::Fields fields) const;

  const Context& c_;
  UniqueFd turn_;
  DeferredSigpipe sigpipe_;
  OpenAgent agent_;
  std::string viewed_;
  std::uint64_t opened_ns_ = 0;
};

}  // namespace sluice::cli::job
