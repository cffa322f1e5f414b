#include "controlplane/api/jobs/database_recorder.hpp"

#include <spdlog/spdlog.h>

#include "config/os/job_databases.hpp"
#include "config/process/log.hpp"

namespace sluice::controlplane {

void JobDatabaseRecorder::record(const std::string& state_dir, const std::string& id,
                                 const std::string& directory) {
  writer_.post(id, [this, state_dir, id, directory] {
    if (recorded_ == std::pair(id, directory)) return;
    const Status ok = config::record_job_database(state_dir, id, directory);
    if (ok) {
      recorded_ = {id, directory};
    } else if (!is_failing_) {
      spdlog::warn(
          "event=jobs_database_not_recorded error={} effect=\"backups may not notice missing "
          "jobs\"",
          quoted_value(ok.error().message()));
    }
    is_failing_ = !ok;
  });
}

}  // namespace sluice::controlplane
