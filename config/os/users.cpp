#include "config/os/users.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <charconv>
#include <limits>
#include <vector>

#include "sluice/base/unique_fd.hpp"

namespace sluice::config {

std::optional<uid_t> login_of(pid_t process, uid_t owner) {
  const UniqueFd folder(
      ::open(fmt::format("/proc/{}", process).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  struct stat about{};
  if (!folder || ::fstat(folder.get(), &about) != 0 || about.st_uid != owner) return std::nullopt;
  const UniqueFd file(::openat(folder.get(), "loginuid", O_RDONLY | O_CLOEXEC));
  std::array<char, 16> text{};
  const ssize_t length = file ? ::read(file.get(), text.data(), text.size()) : 0;
  constexpr uid_t kNobody = std::numeric_limits<uid_t>::max();
  uid_t login = kNobody;
  if (length > 0) std::from_chars(text.data(), text.data() + length, login);
  return login != kNobody ? std::optional(login) : std::nullopt;
}

std::string user_text(uid_t user, std::optional<uid_t> login) {
  const auto name_of = [](uid_t wanted) {
    std::vector<char> buffer(16384);
    passwd entry{};
    passwd* found = nullptr;
    ::getpwuid_r(wanted, &entry, buffer.data(), buffer.size(), &found);
    return found != nullptr ? std::string(entry.pw_name) : fmt::format("user {}", wanted);
  };
  return login && *login != user ? name_of(*login) + " as " + name_of(user) : name_of(user);
}

bool is_trusted_user(uid_t user, const char* name) {
  if (user == 0 || user == ::geteuid()) return true;
  passwd entry{};
  passwd* found = nullptr;
  std::array<char, 4096> texts{};
  return ::getpwnam_r(name, &entry, texts.data(), texts.size(), &found) == 0 && found != nullptr &&
         found->pw_uid == user;
}

}  // namespace sluice::config
