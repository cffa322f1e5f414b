#include "controlplane/cli/store/streams.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <cstdint>

#include "config/os/file_error.hpp"
#include "controlplane/cli/shell/cli.hpp"
#include "sluice/base/text_file.hpp"
#include "sluice/cpu/memory.hpp"

namespace sluice::cli {
namespace streams {
namespace {

// A socket, which ssh may give, cannot be opened by its name in /dev.
UniqueFd open_or_share(const std::string& path, int flags, int standard, std::string_view device) {
  // Never one of the standard descriptors, which may be closed.
  const auto copy_of = [](int fd) {
    return UniqueFd(::fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
  };
  if (path == "-" || path == device) return copy_of(standard);
  UniqueFd file(::open(path.c_str(), flags | O_CLOEXEC | O_NOCTTY));
  return file ? copy_of(file.get()) : std::move(file);
}

Result<UniqueFd> keep_in_memory(UniqueFd from, const std::string& name,
                                bool (*may_be_right)(std::string_view)) {
  constexpr std::size_t kBeginningBytes = 512;
  const auto memory_bytes =
      static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) * cpu::page_bytes();
  auto input = InputFile::of(std::move(from), name, memory_bytes / 2 >> 20 << 20);
  if (!input) return std::unexpected(input.error());
  UniqueFd copy(::memfd_create("sluice-input", MFD_CLOEXEC));
  if (!copy) return config::file_error("cannot buffer", name);
  std::string bytes;
  for (bool more = true, is_first = true; more;) {
    const auto read = input->append_to(bytes);
    if (!read) return std::unexpected(read.error());
    more = *read;
    if (more && is_first && bytes.size() < kBeginningBytes) continue;
    if (std::exchange(is_first, false) && !may_be_right(bytes)) more = false;
    if (write_all(copy.get(), bytes) != 0) return config::file_error("cannot buffer", name);
    bytes.clear();
  }
  return copy;
}

std::unexpected<Error> reader_left(const std::string& name) {
  return fail(ErrorCode::kUnavailable, "the reader of " + name + " closed the pipe too early");
}

}  // namespace
}  // namespace streams

std::string input_name(const std::string& path) {
  return path == "-" ? "standard input" : path;
}

Result<UniqueFd> open_seekable(const std::string& path, bool (*may_be_right)(std::string_view)) {
  const std::string name = input_name(path);
  UniqueFd file = streams::open_or_share(path, O_RDONLY, STDIN_FILENO, "/dev/stdin");
  struct stat about{};
  if (!file || ::fstat(file.get(), &about) != 0) return config::file_error("cannot open", name);
  if (S_ISREG(about.st_mode) || S_ISDIR(about.st_mode)) return file;
  if (::isatty(file.get()) == 1)
    return fail(ErrorCode::kInvalidArgument,
                name + " is a terminal; specify a file, or use a pipe");
  return streams::keep_in_memory(std::move(file), name, may_be_right);
}

bool is_output_stream(const std::string& path) {
  if (path == "-" || path == "/dev/stdout" || path.starts_with("/dev/fd/") ||
      path.starts_with("/proc/self/fd/")) {
    return true;
  }
  struct stat about{};
  return ::stat(path.c_str(), &about) == 0 && (S_ISFIFO(about.st_mode) || S_ISCHR(about.st_mode));
}

Result<OutputStream> OutputStream::open(const std::string& path) {
  const std::string name = path == "-" ? "standard output" : path;
  UniqueFd file = streams::open_or_share(path, O_WRONLY | O_APPEND, STDOUT_FILENO, "/dev/stdout");
  struct stat about{};
  if (!file || ::fstat(file.get(), &about) != 0) return config::file_error("cannot open", name);
  if (::isatty(file.get()) == 1)
    return fail(ErrorCode::kInvalidArgument,
                name + " is a terminal; specify a file, or use a pipe");
  // A shell makes files that all can read. Some file systems have no modes, so this may fail.
  if (S_ISREG(about.st_mode)) ::fchmod(file.get(), about.st_mode & S_IRWXU);
  std::signal(SIGPIPE, SIG_IGN);
  return OutputStream(name, std::move(file));
}

Result<OutputStream> OutputStream::create(const std::string& path) {
  // An existing file is not reused, because another user may own it or have it open.
  if (struct stat about{}; ::lstat(path.c_str(), &about) == 0) {
    if (!S_ISREG(about.st_mode))
      return fail(ErrorCode::kAlreadyExists, path + " exists and is not a regular file");
    if (::unlink(path.c_str()) != 0) return config::file_error("cannot replace", path);
  }
  UniqueFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!file) return config::file_error("cannot create", path);
  return OutputStream(path, std::move(file));
}

bool OutputStream::is_same_as(int descriptor) const {
  struct stat own{};
  struct stat other{};
  return ::fstat(file_.get(), &own) == 0 && ::fstat(descriptor, &other) == 0 &&
         own.st_dev == other.st_dev && own.st_ino == other.st_ino;
}

Status OutputStream::write(std::string_view bytes) const {
  const int error = write_all(file_.get(), bytes);
  if (error == 0) return {};
  if (error == EPIPE) return streams::reader_left(name_);
  return config::file_error("cannot write to", name_);
}

Status OutputStream::finish() const {
  struct stat about{};
  if (::fstat(file_.get(), &about) != 0 || (S_ISREG(about.st_mode) && ::fsync(file_.get()) != 0))
    return config::file_error("cannot write to", name_);
  if (!S_ISFIFO(about.st_mode)) return {};
  // A small backup fits into the pipe, so writing it succeeds even if nobody ever reads it.
  constexpr int kLookAgainMs = 10;
  for (bool has_left = false;;) {
    int unread = 0;
    if (::ioctl(file_.get(), FIONREAD, &unread) != 0 || unread == 0) return {};
    if (has_left) return streams::reader_left(name_);
    pollfd wait{.fd = file_.get(), .events = 0, .revents = 0};
    has_left = ::poll(&wait, 1, kLookAgainMs) == 1;
  }
}

}  // namespace sluice::cli
