// The files of the daemon: its lock, its key, and the SQLite database or the URL of PostgreSQL.
// Calls block, so they are for the start and for the database's thread.
#pragma once

#include <cstdint>
#include <string>
#include "config/config.hpp"
#include "controlplane/jobs/store/database.hpp"
#include "sdk/core/seal/cipher.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::jobs {

struct DataDirectory {
  UniqueFd lock;
  agentlib::Key key{};
  Database::Options database;
};

// Creates what is missing, except for the key of an existing database.
Result<DataDirectory> open_directory(const config::Jobs& settings, const std::string& router);
std::int64_t free_mb(const std::string& directory);
// Becomes the directory's owner, and writes jobs.snapshot there.
Status snapshot_directory(const std::string& directory);

}  // namespace sluice::jobs
