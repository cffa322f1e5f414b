#include "config/os/check_run.hpp"

#include <poll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <filesystem>
#include <system_error>

#include "config/os/spawn.hpp"

namespace sluice::config {
namespace {

using Clock = std::chrono::steady_clock;

std::string why(int error) {
  return std::generic_category().message(error);
}

std::string content_of(int file) {
  constexpr std::size_t kMostBytes = std::size_t{1} << 20;
  std::string text(kMostBytes, '\0');
  const auto got = ::pread(file, text.data(), text.size(), 0);
  text.resize(got < 0 ? 0 : static_cast<std::size_t>(got));
  return text;
}

}  // namespace

Result<CheckRun> CheckRun::start(const std::string& program,
                                 const std::vector<std::string>& arguments) {
  UniqueFd output(::memfd_create("check", MFD_CLOEXEC));
  if (!output) return fail(ErrorCode::kUnavailable, "memfd: " + why(errno));
  std::vector<std::string> words{program};
  words.insert(words.end(), arguments.begin(), arguments.end());
  const auto pid =
      spawn(program, words, {.descriptors = {SpawnOptions::kDevNull, output.get(), output.get()}});
  if (!pid) return std::unexpected(pid.error());
  return CheckRun(*pid, std::move(output));
}

CheckRun::~CheckRun() {
  if (pid_ > 0) finish(Clock::time_point::min());
}

CheckOutput CheckRun::finish(Clock::time_point deadline) {
  // The header of glibc 2.36 declares pidfd_open() for C only.
  const UniqueFd process(static_cast<int>(::syscall(SYS_pidfd_open, pid_, 0)));
  pollfd end{process.get(), POLLIN, 0};
  const auto now = Clock::now();
  const auto left = deadline <= now ? std::chrono::milliseconds(0)
                                    : std::chrono::ceil<std::chrono::milliseconds>(deadline - now);
  bool hangs = false;  // on a disk, where not even SIGKILL ends it
  if (::poll(&end, 1, static_cast<int>(left.count())) <= 0) {
    constexpr int kLongestEndMs = 1000;
    ::kill(pid_, SIGKILL);
    hangs = ::poll(&end, 1, kLongestEndMs) == 0;
  }
  int status = SIGKILL;
  while (::waitpid(pid_, &status, hangs ? WNOHANG : 0) < 0 && errno == EINTR) {
  }
  pid_ = -1;
  return {content_of(output_.get()),
          WIFEXITED(status) ? std::optional(WEXITSTATUS(status)) : std::nullopt};
}

std::string path_of_program(std::string_view name) {
  // Directories, relative to this program, that can contain the other one: after installation, and
  // in a build directory.
  constexpr std::array<std::string_view, 8> kFolders = {".",
                                                        "../sbin",
                                                        "..",
                                                        "../jobs",
                                                        "../dataplane/gateway",
                                                        "../../dataplane",
                                                        "../../dataplane/gateway",
                                                        "../../dataplane/bridges"};
  std::error_code error;
  const auto own = std::filesystem::read_symlink("/proc/self/exe", error).parent_path();
  for (const auto folder : kFolders) {
    const auto path = (own / folder / name).lexically_normal();
    if (::access(path.c_str(), X_OK) == 0) return path;
  }
  return (own / "../sbin" / name).lexically_normal();
}

}  // namespace sluice::config
