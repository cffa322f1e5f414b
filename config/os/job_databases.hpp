// router.state-dir has one file for each database that this router's sluice-jobs has used. A backup
// thus notices a missing database even if its disk is not mounted. Any thread may call these
// functions, which block.
#pragma once

#include <filesystem>
#include <map>
#include <string>
#include <string_view>

#include "config/os/private_file.hpp"
#include "config/os/read_file.hpp"

namespace sluice::config {

// Maps the id of a database to the jobs.directory with which it was last used.
using JobDatabases = std::map<std::string, std::string>;

inline constexpr std::string_view kJobDatabaseSuffix = ".jobs-database";

inline std::string job_database_record(const std::string& state_dir, const std::string& id) {
  return state_dir + '/' + id + std::string(kJobDatabaseSuffix);
}

inline Result<JobDatabases> read_job_databases(const std::string& state_dir) {
  JobDatabases databases;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(state_dir, error);
       entry != std::filesystem::directory_iterator(); entry.increment(error)) {
    if (entry->path().extension() != kJobDatabaseSuffix) continue;
    const auto directory = read_bytes(entry->path(), 4096);
    if (!directory) return std::unexpected(directory.error());
    databases[entry->path().stem()] = *directory;
  }
  if (error && error != std::errc::no_such_file_or_directory)
    return fail(ErrorCode::kUnavailable, "cannot list " + state_dir + ": " + error.message());
  return databases;
}

// Only one thread may write at a time.
inline Status record_job_database(const std::string& state_dir, const std::string& id,
                                  const std::string& directory) {
  if (id.find_first_not_of("0123456789abcdef") != std::string::npos)
    return fail(ErrorCode::kInvalidArgument, "the id of the database is not hexadecimal");
  return replace_private_file(job_database_record(state_dir, id), directory);
}

}  // namespace sluice::config
