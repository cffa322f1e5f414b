// Carries out the requests of clients, and checks their rights. A reply reports only what the
// database has committed. One thread.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include "controlplane/jobs/broker/request.hpp"
#include "controlplane/jobs/broker/scheduler.hpp"

namespace sluice::jobs {

using Reply = std::expected<std::string, Rejection>;
using OnReply = std::function<void(const Reply&)>;

class JobService {
 public:
  JobService(Ledger& ledger, Scheduler& scheduler);
  ~JobService() { reject_all({Code::kResend, "this jobs daemon is no longer the active one"}); }
  JobService(const JobService&) = delete;
  JobService& operator=(const JobService&) = delete;

  // Calls `on_reply` exactly once, now or later.
  void handle(agentlib::MessagePtr message, OnReply on_reply);
  // Ends the wait for a result, if its caller has cancelled the request with this id.
  void abandon(std::uint16_t tenant, std::uint64_t request);
  void reject_all(const Rejection& rejection);
  void advance();
  std::int64_t next_ms() const noexcept {
    return timeouts_.empty() ? kNeverMs : timeouts_.begin()->first;
  }

 private:
  // Callbacks refer to an exchange by its number, because reject_all() can end it at any time.
  struct Exchange {
    std::uint64_t number = 0;
    agentlib::MessagePtr message;
    JobRequest request;
    OnReply on_reply;
    LaneKey lane;               // the caller, and the request's destination
    std::int64_t until_ms = 0;  // of the wait for a result
  };
  using Step = void (JobService::*)(Exchange&, JobRow*);

  void begin(Exchange& exchange);
  void reply(std::uint64_t number, const Reply& answer);
  void reject(const Exchange& exchange, Code code, std::string text);
  void look_up(const Exchange& exchange, Step step, std::optional<Kind> data = {});
  void reject_unknown(const Exchange& exchange);
  bool authorize(const Exchange& exchange, const LaneKey& job);
  LineWriter status_of(const JobRow& row);
  std::string confirmation_of(const JobRow& row, const Terms& terms);
  DatabaseQueue::OnCommit schedule_on_commit(const Exchange& exchange, const JobRow& row,
                                             const Terms& terms);
  void await_end(Exchange& exchange);
  void end_wait(std::uint64_t number);
  void renew(const Exchange& exchange, OpenJob& job, const JobRow& row);

  void submit(Exchange& exchange, JobRow* row);
  void show(Exchange& exchange, JobRow* row);
  void cancel(Exchange& exchange, JobRow* row);
  void retry(Exchange& exchange, JobRow* row);
  void erase(Exchange& exchange, JobRow* row);
  void load_checkpoint(Exchange& exchange, JobRow* row);
  void list(const Exchange& exchange);

  Ledger& ledger_;
  Scheduler& scheduler_;
  std::unordered_map<std::uint64_t, Exchange> exchanges_;
  std::uint64_t last_number_ = 0;
  std::map<std::uint16_t, std::size_t> held_bytes_;  // of the exchanges, by tenant
  std::map<std::uint16_t, std::size_t> scans_;       // in the journal, by tenant
  // These members index the exchanges that wait for a job's end.
  std::set<std::pair<Id, std::uint64_t>> waiters_;
  std::set<std::pair<std::int64_t, std::uint64_t>> timeouts_;
  std::map<std::pair<std::uint16_t, std::uint64_t>, std::uint64_t> waiting_calls_;
  std::map<LaneKey, std::size_t> waiters_of_;
};

}  // namespace sluice::jobs
