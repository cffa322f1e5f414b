// What a daemon does for itself when systemd does not start it: it locks a pid file, and gives up
// root. Call these functions in the main thread.
#pragma once

#include <fcntl.h>
#include <fmt/format.h>
#include <grp.h>
#include <pwd.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <string>
#include <string_view>

#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice {

// `program` names the kind of process that may already hold the lock.
inline Result<UniqueFd> lock_file(const std::string& path, std::string_view program) {
  UniqueFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644));
  if (file && ::flock(file.get(), LOCK_EX | LOCK_NB) == 0) return file;
  const std::string why = errno == EWOULDBLOCK ? fmt::format("another {} holds the lock", program)
                                               : std::strerror(errno);
  return fail(ErrorCode::kUnavailable, fmt::format("cannot lock {}: {}", path, why));
}

inline Result<UniqueFd> lock_pid_file(const std::string& path, std::string_view program) {
  auto file = lock_file(path, program);
  const std::string text = fmt::format("{}\n", ::getpid());
  if (!file ||
      (::ftruncate(file->get(), 0) == 0 && ::write(file->get(), text.data(), text.size()) > 0))
    return file;
  return fail(ErrorCode::kUnavailable,
              fmt::format("cannot lock {}: {}", path, std::strerror(errno)));
}

inline Status become_user(const std::string& name) {
  const passwd* user = ::getpwnam(name.c_str());
  if (user == nullptr) return fail(ErrorCode::kNotFound, "there is no user " + name);
  if (::initgroups(user->pw_name, user->pw_gid) == 0 && ::setgid(user->pw_gid) == 0 &&
      ::setuid(user->pw_uid) == 0) {
    return {};
  }
  return fail(ErrorCode::kPermissionDenied,
              fmt::format("cannot become the user {}: {}", name, std::strerror(errno)));
}

}  // namespace sluice
