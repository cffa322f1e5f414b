// Opens the daemon's files: its lock, its key, and the SQLite database or the URL of PostgreSQL.
// Calls block, so make them only at start-up or in the database's thread.
#pragma once

#include <cstdint>
#include <string>
#include "config/config.hpp"
#include "controlplane/jobs/store/database.hpp"
#include "sdk/core/seal/cipher.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::jobs {

struct DataDirectory {
  UniqueFd lock;        // The lock keeps a second daemon out of the directory.
  agentlib::Key key{};  // This key from jobs.key encrypts the stored jobs.
  Database::Options database;
};

// Creates what is missing, except for the key of an existing database. `router` becomes the
// daemon's name in the database.
Result<DataDirectory> open_directory(const config::Jobs& settings, const std::string& router);
// Returns the available space on the directory's file system, or 0 after an error.
std::int64_t free_mb(const std::string& directory);
// Switches the process to the user who owns the directory, and copies jobs.db to jobs.snapshot.
Status snapshot_directory(const std::string& directory);

}  // namespace sluice::jobs
