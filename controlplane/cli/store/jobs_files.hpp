// Opens the files of sluice-jobs for a backup. Their directory belongs to an unprivileged user, so
// no link in it is followed, and only files of this user are accepted. One thread.
#pragma once

#include <sys/stat.h>

#include <cstdint>
#include <string>
#include <vector>

#include "config/config.hpp"
#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::cli {

struct JobsFiles {
  struct File {
    std::string name;  // in the directory, after a restore
    UniqueFd content;
    std::uint64_t bytes = 0;
  };
  struct stat directory{};
  std::vector<File> files;
  std::string database_id;            // empty if it is unknown
  std::string database_file;          // if it is outside the directory
  std::vector<std::string> warnings;  // why the backup may lack jobs
};

// Returns no files if the daemon has never run here. The snapshot of an SQLite database has no
// name, and takes disk space until the result is destroyed.
Result<JobsFiles> open_jobs_files(const config::Jobs& jobs);
// Adds a warning for each database that this router has used, and that `jobs` does not belong to.
void warn_of_missing_jobs(const config::Config& config, bool is_served_elsewhere, JobsFiles& jobs);

}  // namespace sluice::cli
