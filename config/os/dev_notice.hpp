// Lets the control plane tell `sluice dev` that a tenant has called the jobs service, which that
// command starts on demand. NOTIFY_SOCKET cannot be used, because the control plane takes it as a
// promise of restarts. Any thread; nothing blocks.
#pragma once

#include <sys/socket.h>
#include <sys/un.h>

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "sluice/base/unique_fd.hpp"

namespace sluice::config {

inline constexpr const char* kDevSocketVariable = "SLUICE_DEV_SOCKET";  // "@" and an abstract name
inline constexpr std::string_view kJobsWanted = "X_SLUICE_JOBS_WANTED";

// Does nothing unless `sluice dev` has started this process. The caller's resends repeat a notice
// that gets lost.
inline void notify_jobs_wanted(std::uint16_t tenant) {
  const char* name = std::getenv(kDevSocketVariable);
  if (name == nullptr || name[0] != '@') return;
  sockaddr_un to{.sun_family = AF_UNIX, .sun_path = {}};
  const std::size_t length = std::string_view(name).copy(to.sun_path, sizeof to.sun_path);
  to.sun_path[0] = '\0';
  const std::string text = std::string(kJobsWanted) + '=' + std::to_string(tenant);
  const UniqueFd socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!socket) return;
  ::sendto(socket.get(), text.data(), text.size(), 0, reinterpret_cast<const sockaddr*>(&to),
           static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + length));
}

}  // namespace sluice::config
