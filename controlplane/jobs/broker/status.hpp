// Describes a job in the lines of the jobs protocol. For an open job, the scheduler's state takes
// precedence over the stored row. Use it from one thread only.
#pragma once

#include <string>
#include "controlplane/jobs/broker/scheduler.hpp"

namespace sluice::jobs {

class StatusWriter {
 public:
  StatusWriter(Ledger& ledger, Scheduler& scheduler) : ledger_(ledger), scheduler_(scheduler) {}

  // Returns the fields that every reply about a job has.
  LineWriter brief(const JobRow& row) const;
  // Adds the facts of the submission, and why the job waits.
  LineWriter detailed(const JobRow& row, const Terms& terms) const;
  // Returns one line for each of the last attempts, including a running one.
  std::string history(const JobRow& row, const Terms& terms) const;

 private:
  const OpenJob* open_job(const JobRow& row) const;
  std::string attempt_line(const AttemptRecord& attempt) const;
  // Adds a time of the job clock, unless it is 0.
  void add_time(LineWriter& line, std::string_view name, std::int64_t ms) const;

  Ledger& ledger_;
  Scheduler& scheduler_;
};

}  // namespace sluice::jobs
