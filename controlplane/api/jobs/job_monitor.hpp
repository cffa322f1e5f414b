// Keeps the reports of this router's sluice-jobs, for problems, metrics and the list of services.
// Two daemons can be connected while one replaces the other; the active one counts. Control thread
// only; time is injected.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "controlplane/api/health/job_facts.hpp"
#include "controlplane/delivery/calls/call_stats.hpp"
#include "controlplane/delivery/calls/job_backlogs.hpp"
#include "jobs_link.pb.h"

namespace sluice::controlplane {

class JobMonitor {
 public:
  explicit JobMonitor(calls::CallStats& calls) : calls_(calls) { calls_.set_jobs(&backlogs_); }
  ~JobMonitor() { calls_.set_jobs(nullptr); }
  JobMonitor(const JobMonitor&) = delete;
  JobMonitor& operator=(const JobMonitor&) = delete;

  void take(std::uint64_t connection, const jobs::link::Report& report, std::uint64_t now_ns);
  void disconnected(std::uint64_t connection);
  // Call this every second or more often.
  void tick(std::uint64_t now_ns);

  // The connection of the daemon that counts, and its latest report.
  std::optional<std::uint64_t> connection() const { return connection_; }
  const jobs::link::Report& report() const { return report_; }
  health::JobFacts facts(std::uint64_t now_ns) const;
  // Returns whether this router has no daemon, but every tenant with jobs has one.
  bool is_served_elsewhere() const;

 private:
  using Scope = calls::CallStats::Scope;
  bool is_served(std::uint16_t tenant, Scope scope = Scope::kAllRouters) const;

  calls::CallStats& calls_;
  std::optional<std::uint64_t> connection_;
  jobs::link::Report report_;
  calls::JobBacklogs backlogs_;
  std::uint64_t reported_ns_ = 0;
  std::optional<std::uint64_t> attached_ns_;  // of the first report, or the last without port_error
  // When each tenant with jobs last had a daemon on any router, or else when it enabled jobs.
  std::map<std::uint16_t, std::uint64_t> served_ns_;
  std::uint64_t next_tick_ns_ = 0;
};

}  // namespace sluice::controlplane
