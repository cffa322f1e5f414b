#include "controlplane/cli/store/jobs_files.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>

#include "config/os/check_run.hpp"
#include "config/os/file_error.hpp"
#include "config/os/job_databases.hpp"
#include "config/os/read_file.hpp"
#include "sluice/base/text.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::cli {
namespace {

class JobsDirectory {
 public:
  explicit JobsDirectory(const config::Jobs& jobs) : jobs_(jobs) {}

  Result<JobsFiles> open() {
    const int opened = ::open(jobs_.directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (opened < 0 && errno == ENOENT) return JobsFiles();
    directory_ = UniqueFd(opened);
    if (!directory_ || ::fstat(directory_.get(), &found_.directory) != 0)
      return config::file_error("cannot open", jobs_.directory);
    if (!has("jobs.key") && !has("jobs.db") && !has("jobs.expected")) return JobsFiles();
    Status ok = add("jobs.key");
    if (ok) ok = jobs_.database_file.empty() ? add_sqlite() : add_database_file();
    if (!ok) return std::unexpected(ok.error());
    if (const auto id = config::read_file(jobs_.directory + "/jobs.expected", 1024))
      found_.database_id = trimmed(*id);
    return std::move(found_);
  }

 private:
  bool has(const char* name) const {
    struct stat about{};
    return ::fstatat(directory_.get(), name, &about, AT_SYMLINK_NOFOLLOW) == 0;
  }

  Status add(const std::string& name) {
    const std::string path = fmt::format("{}/{}", jobs_.directory, name);
    UniqueFd file(
        ::openat(directory_.get(), name.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
    if (!file && errno != ELOOP) return config::file_error("cannot read", path);
    // The owner is checked because of hard links.
    struct stat about{};
    if (!file || ::fstat(file.get(), &about) != 0 || !S_ISREG(about.st_mode) ||
        about.st_uid != found_.directory.st_uid) {
      return fail(ErrorCode::kUnsupported,
                  path + " must be a regular file that belongs to the owner of its directory");
    }
    found_.files.push_back({name, std::move(file), static_cast<std::uint64_t>(about.st_size)});
    return {};
  }

  Status add_database_file() {
    namespace fs = std::filesystem;
    if (has("jobs.db")) {
      found_.warnings.push_back(
          fmt::format("the backup lacks the jobs in {}/jobs.db, because jobs.database-file "
                      "is set; delete that file if you no longer need them",
                      jobs_.directory));
    }
    const std::string name = fs::path(jobs_.database_file)
                                 .lexically_normal()
                                 .lexically_relative(fs::path(jobs_.directory).lexically_normal());
    if (!name.contains('/')) return add(name);
    if (!name.starts_with("../"))
      return fail(
          ErrorCode::kUnsupported,
          "jobs.database-file is in a subdirectory of jobs.directory; move it to /etc/sluice");
    found_.database_file = jobs_.database_file;
    return {};
  }

  Status add_sqlite() {
    constexpr const char* kSnapshot = "jobs.snapshot";
    if (!has("jobs.db")) {
      if (!has("jobs.expected")) return {};
      return fail(
          ErrorCode::kNotFound,
          fmt::format(
              "{0}/jobs.db is missing; restore it, or delete {0}/jobs.expected to give up its jobs",
              jobs_.directory));
    }
    // All snapshots have the same name.
    if (::flock(directory_.get(), LOCK_EX | LOCK_NB) != 0)
      return fail(ErrorCode::kUnavailable, "another backup is copying the jobs; try again later");
    Status ok = has("jobs.expected") ? add("jobs.expected") : Status();
    if (ok) ok = write_snapshot();
    if (ok) ok = add(kSnapshot);
    if (ok) found_.files.back().name = "jobs.db";
    ::unlinkat(directory_.get(), kSnapshot, 0);
    return ok;
  }

  Status write_snapshot() const {
    auto run = config::CheckRun::start(config::path_of_program("sluice-jobs"),
                                       {"--snapshot", jobs_.directory});
    if (!run) return fail(run.error(), "copying the stored jobs needs the package sluice-jobs");
    const auto output = run->finish(std::chrono::steady_clock::now() + std::chrono::hours(6));
    if (output.status == 0) return {};
    return fail(ErrorCode::kUnavailable,
                fmt::format("cannot copy the jobs in {}: {}", jobs_.directory,
                            output.status ? trimmed(output.text) : "sluice-jobs did not finish"));
  }

  const config::Jobs& jobs_;
  UniqueFd directory_;
  JobsFiles found_;
};

}  // namespace

Result<JobsFiles> open_jobs_files(const config::Jobs& jobs) {
  return JobsDirectory(jobs).open();
}

void warn_of_missing_jobs(const config::Config& config, bool is_served_elsewhere, JobsFiles& jobs) {
  if (jobs.files.empty() && !is_served_elsewhere &&
      std::ranges::any_of(config.tenants, &config::Tenant::jobs)) {
    jobs.warnings.push_back(
        fmt::format("the backup contains no jobs, because {} has none; back up the router that "
                    "runs sluice-jobs, or correct jobs.directory",
                    config.jobs.directory));
  }
  const auto used = config::read_job_databases(config.router.state_dir);
  if (!used) return jobs.warnings.push_back("the backup may lack jobs: " + used.error().message());
  for (const auto& [id, directory] : *used) {
    if (id == jobs.database_id) continue;
    jobs.warnings.push_back(fmt::format(
        "the backup lacks the jobs of a database that sluice-jobs has used with {}; check that "
        "jobs.directory is correct and its disk is mounted, or delete {} if you no longer need "
        "them",
        without_controls(directory), config::job_database_record(config.router.state_dir, id)));
  }
}

}  // namespace sluice::cli
