// Preloaded into a dataplane, this library makes every transmission on a TAP port take a quarter of
// a millisecond. A few thousand messages per second then overload a worker without using a core.
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <chrono>
#include <thread>

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): libc's are reserved
extern "C" ssize_t writev(int file, const iovec* parts, int count) {
  std::this_thread::sleep_for(std::chrono::microseconds(250));
  return ::syscall(SYS_writev, file, parts, count);
}
