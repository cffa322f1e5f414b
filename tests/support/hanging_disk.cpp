// A library to preload (LD_PRELOAD): while the file that SLUICE_DISK_HANGS names exists, calls that
// sync, rename or delete a file do not return, as on a stalled volume. While the file that
// SLUICE_DISK_SLOW names exists, each sync takes 600 ms. Any thread.
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>

namespace {

template <class... Arguments>
int when_disk_answers(long call, Arguments... arguments) noexcept {
  static const char* const path = std::getenv("SLUICE_DISK_HANGS");
  while (path != nullptr && ::access(path, F_OK) == 0)
    ::usleep(20'000);
  return static_cast<int>(::syscall(call, arguments...));
}

int sync_file(long call, int fd) noexcept {
  static const char* const path = std::getenv("SLUICE_DISK_SLOW");
  if (path != nullptr && ::access(path, F_OK) == 0) ::usleep(600'000);
  return when_disk_answers(call, fd);
}

}  // namespace

extern "C" {

int fsync(int fd) {
  return sync_file(SYS_fsync, fd);
}
int fdatasync(int fd) {
  return sync_file(SYS_fdatasync, fd);
}
int unlink(const char* name) noexcept {
  return when_disk_answers(SYS_unlinkat, AT_FDCWD, name, 0);
}
int rename(const char* from, const char* to) noexcept {
  return when_disk_answers(SYS_renameat2, AT_FDCWD, from, AT_FDCWD, to, 0);
}
}
