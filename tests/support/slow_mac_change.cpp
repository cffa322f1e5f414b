// A library to preload (LD_PRELOAD): setting an interface's MAC address is delayed, as if the
// process were preempted just before. Any thread.
#include <linux/sockios.h>
#include <sys/syscall.h>
#include <unistd.h>

extern "C" int ioctl(int fd, unsigned long request, void* data) {
  if (request == SIOCSIFHWADDR) ::usleep(300'000);
  return static_cast<int>(::syscall(SYS_ioctl, fd, request, data));
}
