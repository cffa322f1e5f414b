#include "controlplane/cli/store/jobs_files.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "config/os/check_run.hpp"
#include "config/os/file_error.hpp"
#include "sluice/base/text.hpp"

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

std::vector<std::string> warnings_of_jobs_left(const std::set<std::string>& used,
                                               const std::string& current) {
  namespace fs = std::filesystem;
  std::vector<std::string> warnings;
  for (const std::string& directory : used) {
    std::error_code error;
    const auto may_have = [&](const char* name) {
      return fs::symlink_status(fs::path(directory) / name, error).type() !=
             fs::file_type::not_found;
    };
    if (fs::equivalent(directory, current, error) || !(may_have("jobs.db") || may_have("jobs.key")))
      continue;
    warnings.push_back(
        fmt::format("the backup lacks the jobs in {}, because jobs.directory is now {}; change the "
                    "setting back, or delete the old files if you no longer need them",
                    directory, current));
  }
  return warnings;
}

}  // namespace sluice::cli
