// Which files of sluice-jobs a backup takes. tests/e2e/jobs/ covers the SQLite snapshot.
#include "controlplane/cli/store/jobs_files.hpp"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace sluice::cli::jobs_files_test {
namespace {

namespace fs = std::filesystem;

class JobsBackup : public testing::Test {
 protected:
  JobsBackup() { fs::create_directory(folder_); }
  ~JobsBackup() override { fs::remove_all(folder_); }

  void put(const char* name) const { std::ofstream(folder_ / name) << name; }
  // Returns the names, or the error.
  std::string taken(const std::string& database_file = {}) const {
    const auto found = open_jobs_files({.directory = folder_ / "", .database_file = database_file});
    if (!found) return found.error().message();
    std::string names;
    for (const auto& file : found->files)
      names += file.name + " ";
    return names + found->database_file;
  }

  const fs::path folder_ =
      fs::temp_directory_path() / ("sluice-jobs-files-" + std::to_string(::getpid()));
};

TEST_F(JobsBackup, TakesNothingWhereNoDaemonHasRun) {
  EXPECT_EQ(taken(), "");
  fs::remove(folder_);
  EXPECT_EQ(taken("/etc/url"), "");
}

TEST_F(JobsBackup, TakesOnlyTheKeyAndTheUrlWithPostgres) {
  for (const char* name : {"jobs.key", "jobs.expected", "jobs.db", "url"})
    put(name);
  EXPECT_EQ(taken("/etc/url"), "jobs.key /etc/url");
  EXPECT_EQ(taken(folder_ / "url"), "jobs.key url ");
  EXPECT_TRUE(taken(folder_ / "below/url").contains("subdirectory"));
}

TEST_F(JobsBackup, FailsIfTheKeyOrTheDatabaseHasVanished) {
  put("jobs.expected");
  EXPECT_TRUE(taken().contains("cannot read")) << taken();
  put("jobs.key");
  EXPECT_TRUE(taken().contains("jobs.db is missing")) << taken();
}

TEST_F(JobsBackup, RejectsLinksAndPipes) {
  const fs::path key = folder_ / "jobs.key";
  put("other");
  fs::create_symlink("other", key);
  EXPECT_TRUE(taken().contains("must be a regular file")) << taken();
  fs::remove(key);
  ASSERT_EQ(::mkfifo(key.c_str(), 0600), 0);
  EXPECT_TRUE(taken().contains("must be a regular file")) << taken();
}

}  // namespace
}  // namespace sluice::cli::jobs_files_test
