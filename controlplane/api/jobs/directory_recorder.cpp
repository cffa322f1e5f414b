#include "controlplane/api/jobs/directory_recorder.hpp"

#include <spdlog/spdlog.h>

#include "config/os/jobs_directories.hpp"
#include "config/process/log.hpp"

namespace sluice::controlplane {

void JobDirectoryRecorder::record(const std::string& state_dir, const std::string& directory) {
  writer_.post(directory, [this, state_dir, directory] {
    if (directory == recorded_) return;
    const Status ok = config::add_jobs_directory(state_dir, directory);
    if (ok) {
      recorded_ = directory;
    } else if (!is_failing_) {
      spdlog::warn(
          "event=jobs_directory_not_recorded error={} effect=\"backups may not notice a change of "
          "jobs.directory\"",
          quoted_value(ok.error().message()));
    }
    is_failing_ = !ok;
  });
}

}  // namespace sluice::controlplane
