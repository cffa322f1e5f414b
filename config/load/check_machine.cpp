// Checks the files, directories and groups that the control plane needs on this machine, and
// reports all problems at once, with their places in the configuration. Skips paths that this user
// may not see, and paths that the control plane creates itself. With Files::kStart, the user must
// also have the permissions to see, create and write all of them.
#include <fcntl.h>
#include <fmt/format.h>
#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <optional>

#include "config/load/reader.hpp"
#include "config/os/read_file.hpp"
#include "config/os/store_mark.hpp"
#include "sluice/base/base64.hpp"
#include "sluice/base/key_lines.hpp"

namespace sluice::config {
namespace {

constexpr std::size_t kMaxKeysFileBytes = 8192;

// The type of a file, from its mode; nullopt if the file does not exist or cannot be seen.
std::optional<mode_t> type_of(const std::string& path) {
  struct stat about{};
  if (::stat(path.c_str(), &about) != 0) return std::nullopt;
  return about.st_mode & S_IFMT;
}

bool is_missing(const std::string& path) {
  struct stat about{};
  return ::stat(path.c_str(), &about) != 0 && errno == ENOENT;
}

bool is_group(const std::string& name) {
  std::array<char, 16384> buffer;
  group entry{};
  group* found = nullptr;
  const int error = ::getgrnam_r(name.c_str(), &entry, buffer.data(), buffer.size(), &found);
  return found != nullptr ||
         (error != 0 && error != ENOENT);  // if the lookup fails, assume that the group exists
}

// Returns 0 if this user can write the file, or create entries in the directory; otherwise the
// errno.
int why_not_writable(const std::string& path, int mode) {
  return ::faccessat(AT_FDCWD, path.c_str(), mode, AT_EACCESS) == 0 ? 0 : errno;
}

// Returns the path itself if it exists, otherwise its nearest existing parent directory. A dangling
// link counts as existing.
std::string nearest_part(const std::string& path) {
  std::filesystem::path at = path;
  struct stat about{};
  while (::lstat(at.c_str(), &about) != 0 && (errno == ENOENT || errno == ENOTDIR) &&
         at.has_relative_path()) {
    at = at.parent_path();
  }
  return at.string();
}

class MachineChecks {
 public:
  MachineChecks(const Node& document, Report& report, const Config& config, Files files)
      : document_(document), report_(report), config_(config), start_(files == Files::kStart) {}

  void run() {
    check_folder(config_.router.run_dir, {"router", "run-dir"});
    const bool state = check_folder(config_.router.state_dir, {"router", "state-dir"});
    // By default the store is inside the state directory, whose error has already been reported.
    if (state || is_given(document_, {"store", "directory"})) check_store();
    check_keys_file();
    check_api();
    check_log_file();
    check_database_file();
  }

 private:
  void wrong(const Steps& where, std::string message) {
    report_.add(mark_of(document_, where), text_of(where), std::move(message));
  }

  // Checks that the path is a usable directory, or can be created together with its missing
  // parents.
  bool check_folder(const std::string& folder, const Steps& where) {
    const auto part = nearest_part(folder);
    const auto type = type_of(part);
    const int unseen = type ? 0 : errno;
    const bool itself = same_path(part, folder);
    if (type ? *type != S_IFDIR : unseen == ENOENT) {
      wrong(where,
            itself
                ? fmt::format("{} exists but is not a directory; choose another path, or remove it",
                              config::cited(part))
                : fmt::format("{} cannot be created: {} is not a directory; choose another path",
                              config::cited(folder), config::cited(part)));
      return false;
    }
    const int error = type ? why_not_writable(part, W_OK | X_OK) : unseen;
    if (!start_ || error == 0) return true;
    // The router can serve its data from a read-only disk, but must be able to write to run-dir.
    if (error == EROFS && itself && folder != config_.router.run_dir) return true;
    const std::string remedy = error == EROFS
                                   ? "remount its file system read-write, add the path to "
                                     "ReadWritePaths in the systemd unit, or choose another path"
                                   : "start the program as another user, or make this user the "
                                     "owner of the directory: install -d -o USER -m 0755 " +
                                         folder;
    wrong(where, fmt::format("{} cannot be {}: {}: {}; {}", config::cited(folder),
                             itself ? "written" : "created", config::cited(part),
                             std::strerror(error), remedy));
    return false;
  }

  void check_store() {
    const Steps where{"store", "directory"};
    const std::string& folder = config_.store.directory;
    if (!check_folder(folder, where)) return;
    const auto kept = check_store_not_lost(config_.router.state_dir, folder);
    if (kept) return;
    if (start_) return wrong(where, kept.error().message());
    // The store may be moved before the next start, and a router that loses it must still reload.
    report_.warn(mark_of(document_, where), text_of(where), kept.error().message());
  }

  void check_keys_file() {
    const auto& cluster = config_.cluster;
    if (!cluster.bind || !cluster.encryption) return;
    warn_of_readers(document_, report_, {"cluster", "keys-file"}, cluster.keys_file);
    if (!is_missing(cluster.keys_file)) return check_keys();
    wrong({"cluster", "keys-file"},
          fmt::format("{} does not exist; get the keys of the cluster with `sluice cluster join` "
                      "or `sluice restore`. Only for a new cluster, create them with `sluice "
                      "cluster init`; for tests, set cluster.encryption: false",
                      config::cited(cluster.keys_file)));
  }

  void check_keys() {
    const std::string& path = config_.cluster.keys_file;
    auto text = read_file(path, kMaxKeysFileBytes);
    if (!text) return;  // if the problem persists, it is reported at startup
    const auto lines = key_lines(std::move(*text));
    if (lines.empty()) return report_.add_in(path, {1, 1}, "contains no key");
    for (const KeyLine& line : lines) {
      const auto key = from_base64(line.text);
      if (key && (key->size() == 16 || key->size() == 24 || key->size() == 32)) continue;
      report_.add_in(path, {static_cast<std::uint32_t>(line.number), 1},
                     "is not a key: must be 16, 24 or 32 bytes in base64, one key per line");
    }
  }

  // Only a warning, because the router works without the file.
  void check_database_file() {
    const std::string& file = config_.jobs.database_file;
    if (file.empty() || !is_missing(file)) return;
    const Steps where{"jobs", "database-file"};
    report_.warn(
        mark_of(document_, where), text_of(where),
        fmt::format(
            "{} does not exist, so sluice-jobs cannot start; write the database's URL into it",
            config::cited(file)));
  }

  void check_api() {
    const auto socket = type_of(config_.api.socket);
    if (socket && *socket != S_IFSOCK) {
      wrong({"api", "socket"},
            fmt::format("{} exists but is not a socket; choose another path, or remove it",
                        config::cited(config_.api.socket)));
    }
    if (!config_.api.group.empty() && !is_group(config_.api.group)) {
      wrong({"api", "group"},
            fmt::format("group {} does not exist", config::cited(config_.api.group)));
    }
  }

  // Whether the router creates this directory when it starts, as it does with run-dir and
  // state-dir.
  bool is_made(const std::string& folder) const {
    return same_path(folder, config_.router.run_dir) || same_path(folder, config_.router.state_dir);
  }

  void check_log_file() {
    const std::string& file = config_.log.file;
    if (file.empty()) return;
    const auto type = type_of(file);
    if (type && (*type == S_IFDIR || *type == S_IFSOCK)) {
      return wrong({"log", "file"}, fmt::format("{} is a {}; must be a file", config::cited(file),
                                                *type == S_IFDIR ? "directory" : "socket"));
    }
    const auto folder = std::filesystem::path(file).parent_path().string();
    if (type || is_made(folder) || !is_missing(folder)) return check_log_access(type.has_value());
    wrong({"log", "file"}, fmt::format("the directory {} does not exist", config::cited(folder)));
  }

  void check_log_access(bool there) {
    const std::string& file = config_.log.file;
    const auto folder = std::filesystem::path(file).parent_path().string();
    if (!start_ || (!there && is_made(folder))) return;
    const int error = there ? why_not_writable(file, W_OK) : why_not_writable(folder, W_OK | X_OK);
    if (error == 0) return;
    wrong(
        {"log", "file"},
        fmt::format("{} cannot be written: {}; give this user access to it, or choose another path",
                    config::cited(file), std::strerror(error)));
  }

  const Node& document_;
  Report& report_;
  const Config& config_;
  const bool start_;
};

}  // namespace

bool same_path(const std::string& a, const std::string& b) {
  const auto normal = [](const std::string& path) {
    return std::filesystem::path(path).lexically_normal() /
           "";  // a slash at the end makes no difference
  };
  return normal(a) == normal(b);
}

void warn_of_readers(const Node& document, Report& report, const Steps& where,
                     const std::string& file) {
  struct stat about{};
  if (::stat(file.c_str(), &about) != 0 || !S_ISREG(about.st_mode)) return;
  // No permission bit may be set for the group or for others, as with the key files of ssh.
  if ((about.st_mode & 077) == 0) return;
  report.warn(mark_of(document, where), text_of(where),
              fmt::format("{} contains a secret, but other users can read or write it (mode "
                          "{:04o}); run chmod 600 {}",
                          config::cited(file), about.st_mode & 07777, file));
}

void check_machine(const Node& document, Report& report, const Config& config, Files files) {
  MachineChecks(document, report, config, files).run();
}

}  // namespace sluice::config
