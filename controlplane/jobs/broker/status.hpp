// Describes a job in the lines of the jobs protocol. For an open job, the scheduler's state takes
// precedence over the stored row. Use it from one thread only.
#pragma once

#include <string>
#include "controlplane/jobs/broker/scheduler.hpp"
#include "controlplane/jobs/broker/status_line.hpp"

namespace sluice::jobs {

class StatusWriter {
 public:
  StatusWriter(Ledger& ledger, Scheduler& scheduler) : ledger_(ledger), scheduler_(scheduler) {}

  // Returns the fields that every reply about a job has.
  StatusLine brief(const JobRow& row, const Terms& terms, ConsoleView view = {}) const;
  // Adds the facts of the submission, and why the job waits.
  StatusLine detailed(const JobRow& row, const Terms& terms, ConsoleView view) const;
  // Returns one line for each of the last attempts, including a running one.
  std::string history(const JobRow& row, const Terms& terms, ConsoleView view) const;

 private:
  const OpenJob* open_job(const JobRow& row) const;
  std::string attempt_line(const AttemptRecord& attempt, ConsoleView view) const;
  // Adds a time of the job clock, unless it is 0.
  void add_time(StatusLine& line, std::string_view name, std::int64_t ms) const;
  // Adds the time until the job is due, if any, so that clients need not compare clocks.
  void add_due_in(StatusLine& line, const Header& job) const;

  Ledger& ledger_;
  Scheduler& scheduler_;
};

}  // namespace sluice::jobs
