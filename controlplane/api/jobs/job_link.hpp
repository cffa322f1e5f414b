// Answers sluice-jobs as jobs_link.proto specifies. Every answer uses the configuration that is in
// effect at that moment. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "config/config.hpp"
#include "controlplane/api/jobs/database_recorder.hpp"
#include "controlplane/api/jobs/job_monitor.hpp"
#include "controlplane/api/jobs/job_socket.hpp"
#include "controlplane/registry/credentials/job_passes.hpp"

namespace sluice::controlplane {

// Returns the socket of the first local port that is not for gateways, or an empty string.
std::string local_port_socket(const config::Config& config);

class JobLink {
 public:
  struct Parts {
    const config::Config& config;
    JobPasses passes;
    calls::CallStats& calls;
    std::function<bool()> knows_revocations;
  };
  JobLink(asio::io_context& io, Parts parts);

  Status listen() { return socket_.listen(parts_.config.router.run_dir + "/jobs.sock"); }
  JobMonitor& monitor() { return monitor_; }
  // The future has the number of deleted jobs. Wait for it on another thread.
  std::future<Result<std::uint64_t>> delete_tenant(std::uint16_t tenant);
  // Passes a read-only request to the daemon. Wait for its reply on another thread, and with a time
  // limit.
  std::future<Result<std::string>> view(std::uint32_t tenant, const std::string& request);

 private:
  void receive(std::uint64_t connection, std::string_view packet);
  void close(std::uint64_t connection);
  void write_settings(jobs::link::Settings& to) const;
  void issue_pass(const jobs::link::PassRequest& request, jobs::link::PassReply& to) const;
  void finish_deletion(std::uint64_t connection, const jobs::link::TenantDeletion& reply);
  Status send_view(std::uint32_t tenant, const std::string& request);
  void finish_view(const jobs::link::ViewReply& reply);

  Parts parts_;
  JobMonitor monitor_;
  JobDatabaseRecorder databases_;
  // By connection and tenant.
  std::multimap<std::pair<std::uint64_t, std::uint32_t>, std::promise<Result<std::uint64_t>>>
      deletions_;
  std::map<std::uint64_t, std::promise<Result<std::string>>> views_;  // The key is their number.
  std::uint64_t last_view_ = 0;
  JobSocket socket_;
};

}  // namespace sluice::controlplane
