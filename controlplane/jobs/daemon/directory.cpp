#include "controlplane/jobs/daemon/directory.hpp"

#include <fmt/format.h>
#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>
#include <filesystem>
#include "config/os/private_file.hpp"
#include "config/os/read_file.hpp"
#include "config/os/whole_file.hpp"
#include "config/process/service.hpp"
#include "sluice/base/base64.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/base/random.hpp"
#include "sluice/base/text.hpp"

namespace sluice::jobs {
namespace {

// Returns the only line of a file, apart from comments.
Result<std::string> read_value(const std::string& path) {
  auto text = config::read_file(path, 16 << 10);
  if (!text) return text;
  auto lines = value_lines(std::move(*text));
  if (lines.size() != 1)
    return fail(ErrorCode::kInvalidArgument, path + " must have exactly one line");
  return std::move(lines[0].text);
}

Result<agentlib::Key> read_key(const std::string& path, bool may_create) {
  if (::access(path.c_str(), F_OK) != 0) {
    if (!may_create)
      return fail(
          ErrorCode::kNotFound,
          path +
              " is missing, and the stored jobs are encrypted with it; restore it from a backup");
    const agentlib::Key key = random_bytes<sizeof(agentlib::Key)>();
    if (auto ok = config::replace_private_file(
            path, to_base64(std::string(key.begin(), key.end())) + '\n');
        !ok)
      return std::unexpected(ok.error());
  }
  const auto text = read_value(path);
  if (!text) return std::unexpected(text.error());
  const auto bytes = from_base64(*text);
  if (!bytes || bytes->size() != sizeof(agentlib::Key))
    return fail(ErrorCode::kCorrupt,
                path + " must contain 32 bytes in base64; restore it from a backup");
  return load<agentlib::Key>(bytes->data());
}

}  // namespace

Result<DataDirectory> open_directory(const config::Jobs& settings, const std::string& router) {
  const std::string& path = settings.directory;
  std::error_code error;
  if (std::filesystem::create_directories(path, error)) {
    if (auto ok = config::sync_folder(path); !ok) return std::unexpected(ok.error());
  }
  if (error)
    return fail(ErrorCode::kUnavailable,
                fmt::format("cannot create jobs.directory, {}: {}", path, error.message()));
  auto lock = lock_file(path + "/jobs.lock", "jobs daemon");
  if (!lock) return std::unexpected(lock.error());
  const std::string expected = path + "/jobs.expected";
  const auto key = read_key(path + "/jobs.key", ::access(expected.c_str(), F_OK) != 0);
  if (!key) return std::unexpected(key.error());
  // The URL is read for each connection, so a new password needs no restart.
  const auto connect = [path, file = settings.database_file]() -> Result<std::unique_ptr<Sql>> {
    if (file.empty()) return open_sqlite(path + "/jobs.db");
    const auto url = read_value(file);
    return url ? open_postgres(*url) : fail(ErrorCode::kUnavailable, url.error().message());
  };
  return DataDirectory{std::move(*lock), *key, {connect, router, expected, path + "/jobs.beat"}};
}

std::int64_t free_mb(const std::string& directory) {
  std::error_code error;
  const auto space = std::filesystem::space(directory, error);
  return error ? 0 : static_cast<std::int64_t>(space.available >> 20);
}

Status snapshot_directory(const std::string& directory) {
  struct stat owner{};
  if (::stat(directory.c_str(), &owner) != 0)
    return fail(ErrorCode::kNotFound, "cannot find " + directory);
  if (owner.st_uid != ::geteuid() &&
      (::setgroups(0, nullptr) != 0 || ::setgid(owner.st_gid) != 0 || ::setuid(owner.st_uid) != 0))
    return fail(ErrorCode::kPermissionDenied, "run this as root, or as the owner of " + directory);
  return write_snapshot(directory + "/jobs.db", directory + "/jobs.snapshot");
}

}  // namespace sluice::jobs
