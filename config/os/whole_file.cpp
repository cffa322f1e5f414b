#include "config/os/whole_file.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <system_error>

namespace sluice::config {
namespace {

std::unexpected<Error> broken(std::string_view what, std::string_view path) {
  const int error = errno;
  const auto code = error == ENOSPC || error == EDQUOT  ? ErrorCode::kExhausted
                    : error == EACCES || error == EROFS ? ErrorCode::kPermissionDenied
                    : error == ENOENT                   ? ErrorCode::kNotFound
                    : error == EISDIR                   ? ErrorCode::kInvalidArgument
                                                        : ErrorCode::kInternal;
  return fail(code, fmt::format("{} {}: {}", what, path.empty() ? "a temporary file" : path,
                                std::generic_category().message(error)));
}

// Whether a file exists that must be written to rather than replaced: a device, a pipe, or an open
// descriptor such as /dev/stdout, which may be a regular file that has other text already.
bool is_stream(const std::string& path, const struct stat& about) {
  const auto is_below = [&](std::string_view folder) { return path.starts_with(folder); };
  return !S_ISREG(about.st_mode) || is_below("/dev/std") || is_below("/dev/fd/") ||
         is_below("/proc/");
}

}  // namespace

Status sync_folder(const std::string& path) {
  const auto parent = std::filesystem::path(path).parent_path();
  const std::string folder = parent.empty() ? std::string(".") : parent.string();
  const int fd = ::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return broken("cannot open", folder);
  const bool good = ::fsync(fd) == 0;
  const Status done = good ? Status{} : broken("cannot sync", folder);
  ::close(fd);
  return done;
}

Result<WholeFile> WholeFile::create(const std::string& path) {
  struct stat about{};
  const bool exists = !path.empty() && ::stat(path.c_str(), &about) == 0;
  if (exists && S_ISDIR(about.st_mode)) {
    errno = EISDIR;
    return broken("cannot write", path);
  }
  if (path.empty() || (exists && is_stream(path, about))) {
    std::FILE* const file = std::tmpfile();
    if (file == nullptr) return broken("cannot create", {});
    return WholeFile(path, {}, file);
  }
  std::error_code error;
  const std::string target = std::filesystem::canonical(path, error);  // follows symbolic links
  const std::string& place = error ? path : target;
  // A unique name, so that two commands at the same time do not write to one file.
  std::string temporary = place + ".XXXXXX";
  const int fd = ::mkostemp(temporary.data(), O_CLOEXEC);  // mode 0600
  if (fd < 0) return broken("cannot create", place);
  return WholeFile(place, temporary, ::fdopen(fd, "w"));
}

void WholeFile::hide() {
  if (temporary_.empty() || ::access("/proc/self/fd", F_OK) != 0) return;
  const auto folder = std::filesystem::path(temporary_).replace_filename(".");
  const int fd = ::open(folder.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
  if (fd < 0) return;
  ::unlink(temporary_.c_str());
  file_.reset(::fdopen(fd, "w"));
  is_hidden_ = true;
}

WholeFile::~WholeFile() {
  if (file_ != nullptr && !temporary_.empty()) ::unlink(temporary_.c_str());
}

Status WholeFile::write(std::string_view text) {
  if (std::fwrite(text.data(), 1, text.size(), file_.get()) == text.size()) return {};
  return broken("cannot write", path_);
}

Status WholeFile::flush() {
  if (std::fflush(file_.get()) == 0) return {};
  return broken("cannot write", path_);
}

Status WholeFile::take_readers_of(const std::string& path) {
  const int fd = ::fileno(file_.get());
  struct stat about{};
  if (::stat(path.c_str(), &about) != 0) return broken("cannot read the attributes of", path);
  // With an ACL, the mode's group bits are the ACL's mask, and must not be granted to the group.
  constexpr const char* kAcl = "system.posix_acl_access";
  std::array<char, 65536> acl;
  const ssize_t bytes = ::getxattr(path.c_str(), kAcl, acl.data(), acl.size());
  if (bytes > 0 && ::fsetxattr(fd, kAcl, acl.data(), static_cast<std::size_t>(bytes), 0) != 0)
    return broken("cannot preserve the ACL of", path);
  if (::fchown(fd, about.st_uid, about.st_gid) != 0)
    return broken("cannot preserve the owner of", path);
  if (::fchmod(fd, S_IRUSR | S_IWUSR | (about.st_mode & S_IRGRP)) != 0)
    return broken("cannot preserve the mode of", path);
  return {};
}

Status WholeFile::take_attributes_of(const std::string& path) {
  const int fd = ::fileno(file_.get());
  struct stat about{};
  if (::stat(path.c_str(), &about) != 0) return broken("cannot read the attributes of", path);
  if (::fchmod(fd, about.st_mode & 07777) != 0) return broken("cannot preserve the mode of", path);
  std::array<char, 65536> names;
  const ssize_t size = ::listxattr(path.c_str(), names.data(), names.size());
  for (ssize_t at = 0; at < size;) {
    const std::string name = names.data() + at;
    at += static_cast<ssize_t>(name.size()) + 1;
    std::array<char, 65536> value;
    const ssize_t bytes = ::getxattr(path.c_str(), name.c_str(), value.data(), value.size());
    if (bytes < 0) continue;
    if (::fsetxattr(fd, name.c_str(), value.data(), static_cast<std::size_t>(bytes), 0) != 0)
      return broken("cannot preserve the attributes of", path);
  }
  // Changes the owner last, because only the owner may do the other steps.
  if (::fchown(fd, about.st_uid, about.st_gid) != 0)
    return broken("cannot preserve the owner of", path);
  return {};
}

Status WholeFile::commit_to_stream() {
  const std::unique_ptr<std::FILE, Close> out(std::fopen(path_.c_str(), "ae"));
  if (!out) return broken("cannot open", path_);
  bool good = true;
  const auto copied = commit_to([&](std::string_view piece) {
    return good = std::fwrite(piece.data(), 1, piece.size(), out.get()) == piece.size();
  });
  if (!copied) return copied;
  return good && std::fflush(out.get()) == 0 ? Status{} : broken("cannot write", path_);
}

Status WholeFile::commit() {
  if (temporary_.empty()) return commit_to_stream();
  if (auto done = flush(); !done) return done;
  if (::fsync(::fileno(file_.get())) != 0) return broken("cannot sync", path_);
  if (is_hidden_ &&
      ::linkat(AT_FDCWD, fmt::format("/proc/self/fd/{}", ::fileno(file_.get())).c_str(), AT_FDCWD,
               temporary_.c_str(), AT_SYMLINK_FOLLOW) != 0)
    return broken("cannot create", path_);
  if (::rename(temporary_.c_str(), path_.c_str()) != 0)
    return broken("cannot rename the temporary file to", path_);
  temporary_.clear();
  return sync_folder(path_);
}

Status WholeFile::commit_to(const std::function<bool(std::string_view)>& out) {
  if (auto done = flush(); !done) return done;
  std::rewind(file_.get());
  std::array<char, 65536> piece;
  for (;;) {
    const std::size_t got = std::fread(piece.data(), 1, piece.size(), file_.get());
    if (got != 0 && !out({piece.data(), got})) break;
    if (got < piece.size()) break;
  }
  return std::ferror(file_.get()) == 0 ? Status{} : broken("cannot read", path_);
}

}  // namespace sluice::config
