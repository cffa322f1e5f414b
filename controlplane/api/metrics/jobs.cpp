#include "controlplane/api/metrics/jobs.hpp"

#include <string>
#include <utility>

namespace sluice::controlplane {

void collect_jobs(const jobs::link::Report& report, Families& families) {
  if (report.tenants().empty()) return;
  Family stored("sluice_jobs_stored",
                "Stored durable jobs, by state; only on the router of the active sluice-jobs",
                Kind::kGauge);
  Family oldest("sluice_jobs_oldest_seconds", "How long the oldest waiting job has been due",
                Kind::kGauge);
  for (const jobs::link::Backlog& backlog : report.tenants()) {
    const std::string tenant = std::to_string(backlog.tenant());
    const auto add = [&](const char* state, std::uint64_t count) {
      stored.add(static_cast<double>(count), {{"tenant", tenant}, {"state", state}});
    };
    add("waiting", backlog.waiting());
    add("running", backlog.running());
    add("done", backlog.done());
    add("failed", backlog.failed());
    add("cancelled", backlog.cancelled());
    oldest.add(static_cast<double>(backlog.oldest_s()), {{"tenant", tenant}});
  }
  stored.into(families);
  oldest.into(families);
}

}  // namespace sluice::controlplane
