// A preloaded library that limits socket buffers as Debian's default net.core.rmem_max and wmem_max
// do. Those settings belong to the whole machine, so a network namespace cannot lower them.
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

extern "C" int setsockopt(int fd, int level, int name, const void* value, socklen_t size) noexcept {
  static constexpr int kLimitBytes = 212'992;
  const bool sets_buffer =
      level == SOL_SOCKET && (name == SO_RCVBUF || name == SO_SNDBUF) && size == sizeof(int);
  if (sets_buffer && *static_cast<const int*>(value) > kLimitBytes) value = &kLimitBytes;
  return static_cast<int>(::syscall(SYS_setsockopt, fd, level, name, value, size));
}
