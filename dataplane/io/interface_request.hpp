// Questions and requests to the kernel about its interfaces in this namespace, by ioctl. Each needs
// a control socket; callers that ask often keep one, because a process can run out of descriptors.
// Any thread. For a name that it does not know, the kernel runs modprobe before it answers.
#pragma once

#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <string>

#include "sluice/base/unique_fd.hpp"

namespace sluice::dataplane {

inline ifreq request_for(const std::string& name) {
  ifreq request{};
  std::memcpy(request.ifr_name, name.data(), std::min(name.size(), std::size_t{IFNAMSIZ - 1}));
  return request;
}

// Opens a control socket; empty if no descriptor was available.
inline UniqueFd control_socket() noexcept {
  return UniqueFd(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
}

// Returns whether the interface is up and has a carrier; false also if there is no such interface,
// and nullopt if the kernel did not answer.
inline std::optional<bool> interface_runs(int control, const std::string& name) noexcept {
  auto request = request_for(name);
  constexpr int kRuns = IFF_UP | IFF_RUNNING;
  if (::ioctl(control, SIOCGIFFLAGS, &request) == 0) return (request.ifr_flags & kRuns) == kRuns;
  return errno == ENODEV ? std::optional(false) : std::nullopt;
}

// Returns the name of the interface, an empty one if there is no such interface, and nullopt if the
// kernel did not answer.
inline std::optional<std::string> interface_name(int control, unsigned index) {
  ifreq request{};
  request.ifr_ifindex = static_cast<int>(index);
  if (::ioctl(control, SIOCGIFNAME, &request) == 0)
    return std::string(request.ifr_name, ::strnlen(request.ifr_name, IFNAMSIZ));
  return errno == ENODEV ? std::optional(std::string()) : std::nullopt;
}

// Waits for the kernel. Returns 0, or the negative error.
inline int set_interface_mtu(const std::string& name, unsigned mtu) noexcept {
  const UniqueFd control = control_socket();
  auto request = request_for(name);
  request.ifr_mtu = static_cast<int>(mtu);
  return control && ::ioctl(control.get(), SIOCSIFMTU, &request) == 0 ? 0 : -errno;
}

// Sets an interface up. Waits for the kernel; errno tells why it has failed.
inline bool switch_on(const std::string& name) noexcept {
  const UniqueFd control = control_socket();
  auto request = request_for(name);
  if (::ioctl(control.get(), SIOCGIFFLAGS, &request) != 0) return false;
  request.ifr_flags = static_cast<short>(request.ifr_flags | IFF_UP);
  return ::ioctl(control.get(), SIOCSIFFLAGS, &request) == 0;
}

}  // namespace sluice::dataplane
