#include "controlplane/cli/dev/folder.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <thread>

namespace sluice::cli::dev {
namespace {

namespace fs = std::filesystem;

// Each has a lock on one of its bytes.
constexpr const char* kLockFile = "/dev.lock";
constexpr off_t kRuns = 0;
constexpr off_t kIsReady = 1;
constexpr off_t kIsShared = 2;

constexpr std::string_view kTemporaryName = "sluice-dev.";
constexpr const char* kTemporaryMark = "/.temporary";  // locked while the folder is in use
constexpr std::size_t kLongestSocketFolder = 84;       // leaves room for /local/ and a port's name

// Unlike flock(), these locks can be tested without being taken.
bool lock_byte(int fd, int command, off_t byte) {
  struct flock range{.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = byte, .l_len = 1};
  return ::fcntl(fd, command, &range) == 0 && (command == F_OFD_SETLK || range.l_type != F_UNLCK);
}
bool take_lock(const UniqueFd& file, off_t byte) {
  return lock_byte(file.get(), F_OFD_SETLK, byte);
}
bool is_locked(const UniqueFd& file, off_t byte) {
  return lock_byte(file.get(), F_OFD_GETLK, byte);
}

UniqueFd open_lock(const std::string& path, int flags) {
  return UniqueFd(::open(path.c_str(), flags | O_NOFOLLOW | O_CLOEXEC, 0600));
}

// SLUICE_ROUTERS and gRPC give some characters a meaning.
bool suits_sockets(std::string_view folder) {
  const auto is_plain = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view("/._-+@~").contains(c);
  };
  return folder.starts_with('/') && folder.size() <= kLongestSocketFolder &&
         std::ranges::all_of(folder, is_plain);
}

std::unexpected<Error> unusable(std::string_view option, const std::string& path, int error) {
  constexpr std::size_t kShown = 200;
  const std::string shown = path.size() <= kShown ? path : path.substr(0, kShown) + "...";
  return fail(ErrorCode::kUnavailable,
              fmt::format("cannot use the directory {}: {}; specify another one with --{}", shown,
                          std::strerror(error), option));
}

// Returns its absolute path, without links.
Result<std::string> make_folder(std::string_view option, const std::string& path, fs::perms mode) {
  std::error_code error;
  if (fs::create_directories(path, error)) fs::permissions(path, mode, error);
  std::string whole = error ? fs::path() : fs::canonical(path, error);
  if (error) return unusable(option, path, error.value());
  if (::access(whole.c_str(), W_OK | X_OK) != 0) return unusable(option, path, errno);
  return whole;
}

void remove_abandoned(const std::string& place) {
  std::error_code error;
  for (fs::directory_iterator at(place, error), end; !error && at != end; at.increment(error)) {
    const std::string path = at->path();
    struct stat about{};
    if (!at->path().filename().string().starts_with(kTemporaryName) ||
        ::lstat(path.c_str(), &about) != 0 || !S_ISDIR(about.st_mode) ||
        about.st_uid != ::geteuid()) {
      continue;
    }
    const UniqueFd mark = open_lock(path + kTemporaryMark, O_RDWR);
    // An empty mark may not have been locked yet.
    if (!mark || ::lseek(mark.get(), 0, SEEK_END) <= 0 || !take_lock(mark, kRuns)) continue;
    std::error_code ignored;
    fs::remove_all(path, ignored);
  }
}

}  // namespace

std::string variable(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr ? value : "";
}

Result<std::string> usual_folder() {
  if (const auto state = variable("XDG_STATE_HOME"); state.starts_with('/'))
    return state + "/sluice/dev";
  if (const auto home = variable("HOME"); home.starts_with('/'))
    return home + "/.local/state/sluice/dev";
  return fail(ErrorCode::kNotFound,
              "HOME is not set; specify a directory for the router with --dir");
}

State state_of(const std::string& folder) {
  const UniqueFd file = open_lock(folder + kLockFile, O_RDONLY);
  if (is_locked(file, kIsReady)) return State::kReady;
  return is_locked(file, kRuns) ? State::kStarting : State::kStopped;
}

Result<std::unique_ptr<Folder>> Folder::open(const std::string& path, const std::string& share) {
  std::unique_ptr<Folder> folder(new Folder);
  const auto where =
      path.empty() ? folder->make_temporary() : make_folder("dir", path, fs::perms::owner_all);
  Status ok = where ? folder->take(*where) : std::unexpected(where.error());
  if (ok) ok = folder->make_run_dir();
  if (ok && !share.empty()) ok = folder->take_share(share);
  if (!ok) return std::unexpected(ok.error());
  return folder;
}

Folder::~Folder() {
  std::error_code ignored;
  for (const std::string& path : to_remove_)
    fs::remove_all(path, ignored);
}

std::string Folder::socket_of(const std::string& port) const {
  return fmt::format("{}/{}", share_.empty() ? run_dir_ + "/local" : share_, port);
}

void Folder::set_ready(bool is_ready) {
  ready_ = is_ready ? open_lock(path_ + kLockFile, O_RDWR) : UniqueFd();
  if (ready_) take_lock(ready_, kIsReady);
}

Result<std::string> Folder::make_temporary() {
  for (const std::string& place :
       {variable("TMPDIR"), std::string("/tmp"), variable("XDG_RUNTIME_DIR")}) {
    std::string path = fmt::format("{}/{}XXXXXX", place, kTemporaryName);
    if (place.empty() || !suits_sockets(path)) continue;
    remove_abandoned(place);
    if (::mkdtemp(path.data()) == nullptr) continue;
    remove_at_end(path);
    const UniqueFd& mark =
        other_locks_.emplace_back(open_lock(path + kTemporaryMark, O_RDWR | O_CREAT));
    if (take_lock(mark, kRuns) && ::write(mark.get(), "\n", 1) == 1) return path;
  }
  return fail(ErrorCode::kUnavailable,
              "cannot create a temporary directory; set TMPDIR to a writable directory with a "
              "short name, or specify one with --dir");
}

Status Folder::take(const std::string& path) {
  constexpr int kTries = 300;
  path_ = path;
  // A folder that has no lock yet may be a project of the user's.
  const auto has = [&](const char* name) { return ::access(file(name).c_str(), F_OK) == 0; };
  for (const char* name : {"dev.env", "dev.agent", "dev.run", "dataplane.log", "controlplane.log",
                           "gateway.log", "console.log", "echo.log"}) {
    if (!has(name) || has(kLockFile + 1)) continue;
    return fail(
        ErrorCode::kAlreadyExists,
        fmt::format("{} would be overwritten; specify another directory with --dir", file(name)));
  }
  lock_ = open_lock(path + kLockFile, O_RDWR | O_CREAT);
  if (!lock_) return unusable("dir", path, errno);
  for (int tries = 1; !take_lock(lock_, kRuns); ++tries) {
    if (errno != EAGAIN && errno != EACCES) return unusable("dir", path, errno);
    // The one before may be about to end.
    if (tries == kTries || (tries > kTries / 10 && is_locked(lock_, kIsReady))) {
      return fail(
          ErrorCode::kAlreadyExists,
          fmt::format(
              "a router is already running in {0}; use it with 'sluice dev --env --dir {0}', "
              "or specify another directory with --dir",
              path));
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  return {};
}

// In the folder if that is possible, so that agents find the router again after a restart.
Status Folder::make_run_dir() {
  run_dir_ = file("dev.run");
  if (!suits_sockets(run_dir_)) {
    const auto temporary = make_temporary();
    if (!temporary) return std::unexpected(temporary.error());
    run_dir_ = *temporary;
    return {};
  }
  std::error_code ignored;
  fs::remove_all(run_dir_, ignored);
  if (::mkdir(run_dir_.c_str(), 0700) != 0) return unusable("dir", path_, errno);
  remove_at_end(run_dir_);
  return {};
}

Status Folder::take_share(const std::string& share) {
  const auto path = make_folder("share", share, fs::perms{0755});
  if (!path) return std::unexpected(path.error());
  if (!suits_sockets(*path)) {
    return fail(ErrorCode::kUnavailable,
                fmt::format("{} cannot be used for unix sockets; give --share a path of at most {} "
                            "letters, digits and /._-",
                            *path, kLongestSocketFolder));
  }
  const UniqueFd& lock = other_locks_.emplace_back(open_lock(*path + kLockFile, O_RDWR | O_CREAT));
  if (!lock) return unusable("share", *path, errno);
  if (!take_lock(lock, kIsShared)) {
    return fail(
        ErrorCode::kAlreadyExists,
        fmt::format("another router shares {}; specify another directory with --share", *path));
  }
  if (::symlink(path->c_str(), (run_dir_ + "/local").c_str()) != 0)
    return unusable("dir", path_, errno);
  share_ = *path;
  return {};
}

}  // namespace sluice::cli::dev
