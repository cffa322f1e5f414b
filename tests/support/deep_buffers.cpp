// Preloaded into Open vSwitch, this library enlarges the receive buffers of its packet sockets. The
// default buffer holds about 250 frames, Open vSwitch has no setting for it, and
// net.core.rmem_default would affect the whole machine.

#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

extern "C" [[gnu::visibility("default")]] int socket(int domain, int type, int protocol) noexcept {
  constexpr int kBytes = 32 << 20;
  const auto made = static_cast<int>(::syscall(SYS_socket, domain, type, protocol));
  if (made < 0 || domain != AF_PACKET) return made;
  // In a user namespace, net.core.rmem_max is the limit.
  if (::setsockopt(made, SOL_SOCKET, SO_RCVBUFFORCE, &kBytes, sizeof kBytes) != 0)
    ::setsockopt(made, SOL_SOCKET, SO_RCVBUF, &kBytes, sizeof kBytes);
  return made;
}
