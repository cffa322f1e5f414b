// Carries out the requests of clients, and checks their rights. A reply reports only what the
// database has committed. Use it from one thread only.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>
#include "controlplane/jobs/broker/listing.hpp"
#include "controlplane/jobs/broker/pauses.hpp"
#include "controlplane/jobs/broker/request.hpp"
#include "controlplane/jobs/broker/scheduler.hpp"

namespace sluice::jobs {

using Reply = std::expected<std::string, Rejection>;
using OnReply = std::function<void(const Reply&)>;

class JobService {
 public:
  JobService(Ledger& ledger, Scheduler& scheduler, const StatusWriter& status, Listing& listing,
             Pauses& pauses);
  ~JobService() { reject_all({Code::kResend, "this jobs daemon is no longer the active one"}); }
  JobService(const JobService&) = delete;
  JobService& operator=(const JobService&) = delete;

  // Calls `on_reply` exactly once, now or later.
  void handle(agentlib::MessagePtr message, OnReply on_reply);
  // Answers the console's `status` or `list` for all jobs of a tenant, and rejects other
  // operations.
  void view(std::uint16_t tenant, JobRequest request, VisibleTexts visible, OnReply on_reply);
  // Ends the wait for a result, if its caller has cancelled the request with this id.
  void abandon(std::uint16_t tenant, std::uint64_t request);
  void reject_all(const Rejection& rejection);
  // Ends the waits for results that have timed out. Their callers get the job's status. Also
  // continues confirm_pause().
  void advance();
  // Returns the time on the job clock at which the next wait times out.
  std::int64_t next_ms() const noexcept;

 private:
  // An exchange is a request that has not been answered yet. Callbacks refer to an exchange by its
  // number, because reject_all() can end it at any time.
  struct Exchange {
    std::uint64_t number = 0;
    agentlib::MessagePtr message;  // This is null for the console.
    JobRequest request;
    OnReply on_reply;
    LaneKey lane;  // The key holds the caller's tenant and service, and the request's destination.
    std::int64_t until_ms = 0;  // A wait for a result times out at this time.
    ConsoleView view = {};

    std::size_t bytes() const noexcept { return 1024 + (message ? message->size : 0); }
  };
  // A step continues an exchange with its job's row, which is null if the job does not exist.
  using Step = void (JobService::*)(Exchange&, JobRow*);

  // Numbers and keeps the exchange. Under overload, it rejects the request and returns null.
  Exchange* admit(Exchange exchange);
  // Checks the caller, and starts the requested operation.
  void begin(Exchange& exchange);
  // Answers and destroys the exchange, if it still exists.
  void reply(std::uint64_t number, const Reply& answer);
  void reject(const Exchange& exchange, Code code, std::string text);
  // Reads the request's job, with the part `data` if one is given, and then calls `step`.
  void look_up(const Exchange& exchange, Step step, std::optional<Kind> data = {});
  void reject_saves(const Id& id);
  // Replies that the job does not exist.
  void reject_unknown(const Exchange& exchange);
  // Unless the caller has the rights to the job, this rejects the request and returns false.
  bool authorize(const Exchange& exchange, const LaneKey& job);
  // Does the same unless the caller's pass, which the job is about to take, covers the job's user.
  // The operator needs no such right, because the job then keeps its pass.
  bool authorize_user(const Exchange& exchange, const Terms& terms);
  // Returns the reply to a submission or retry: the job's status, with a warning if the pass
  // expires before the job's lifetime, or if the job will not run.
  std::string confirmation_of(const JobRow& row, const Terms& terms);
  // Returns a callback that adds the job to the scheduler, and confirms it to the client.
  DatabaseQueue::OnCommit schedule_on_commit(const Exchange& exchange, const JobRow& row,
                                             const Terms& terms);
  // Holds a request for a result until its job ends or its wait times out.
  void await_end(Exchange& exchange);
  // Stops holding that request, and answers it with the job's result or status.
  void end_wait(std::uint64_t number);
  // Gives an open job its submitter's current pass, unless that would end the job sooner.
  void renew(const Exchange& exchange, OpenJob& job, const JobRow& row);

  // Stores a new job. If the idempotency key has a job with the same destination, payload and user,
  // it confirms that job instead.
  void submit(Exchange& exchange, JobRow* row);
  // Replies with the job's status, and with its result if that was requested.
  void show(Exchange& exchange, JobRow* row);
  void cancel(Exchange& exchange, JobRow* row);
  // Restarts a failed or cancelled job, or renews the pass of an open one.
  void retry(Exchange& exchange, JobRow* row);
  void erase(Exchange& exchange, JobRow* row);
  void load_checkpoint(Exchange& exchange, JobRow* row);
  void list(const Exchange& exchange);
  // Replies with the payload. Only the submitting service may read it, and not the operator.
  void read_payload(Exchange& exchange, JobRow* row);
  void pause_or_resume(const Exchange& exchange);
  // Confirms a stored pause as soon as a job or replica is known for its destination. At
  // `until_ms`, it confirms the pause with a warning, because the name may be mistyped.
  void confirm_pause(std::uint64_t number, std::int64_t until_ms);
  // Returns a line that names the tenant's paused destinations, if there are any.
  LineWriter pauses_line(std::uint16_t tenant) const;

  Ledger& ledger_;
  Scheduler& scheduler_;
  const StatusWriter& status_;
  Listing& listing_;
  Pauses& pauses_;
  std::unordered_map<std::uint64_t, Exchange> exchanges_;
  std::uint64_t last_number_ = 0;
  // The exchanges of each tenant occupy this much memory.
  std::map<std::uint16_t, std::size_t> held_bytes_;
  // The numbers of the exchanges that wait for a job's end are indexed by job, by timeout, and by
  // tenant and request id.
  std::set<std::pair<Id, std::uint64_t>> waiters_;
  std::set<std::pair<std::int64_t, std::uint64_t>> timeouts_;
  std::map<std::pair<std::uint16_t, std::uint64_t>, std::uint64_t> waiting_calls_;
  std::map<LaneKey, std::size_t> waiters_of_;  // The value counts a service's waiting exchanges.
  // These are the arguments of the calls of confirm_pause() that wait, with the oldest first.
  std::vector<std::pair<std::uint64_t, std::int64_t>> unconfirmed_pauses_;
};

}  // namespace sluice::jobs
