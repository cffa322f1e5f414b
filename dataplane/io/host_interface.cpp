#include "dataplane/io/host_interface.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <utility>

#include "config/without_kernel.hpp"
#include "dataplane/io/interface_request.hpp"

namespace sluice::dataplane {
namespace {

constexpr std::size_t kMaxPieces = 8;

std::unexpected<Error> failed(const std::string& name, const char* what, std::string_view remedy) {
  return fail(errno == EPERM ? ErrorCode::kPermissionDenied : ErrorCode::kUnavailable,
              fmt::format("host interface {}: {}: {}{}{}", name, what, std::strerror(errno),
                          remedy.empty() ? "" : "; ", remedy));
}

// Any host of a port's network can send an IPv6 router advertisement. Its default route must not
// come before the configured ones, which have the metric 7600, or that of a card for management.
void put_advertised_routes_last(const std::string& name) {
  std::ofstream("/proc/sys/net/ipv6/conf/" + name + "/ra_defrtr_metric") << "7601\n";
}

}  // namespace

Result<HostInterface> HostInterface::open(const std::string& name, const MacAddress& mac,
                                          std::uint32_t mtu, bool has_device) {
  UniqueFd fd(::open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC));
  if (!fd)
    return failed(name, "cannot open /dev/net/tun",
                  "run modprobe tun, and start the dataplane with CAP_NET_ADMIN");
  HostInterface interface(std::move(fd), name);
  if (auto ok = interface.attach(); !ok) return std::unexpected(ok.error());
  if (auto ok = interface.set_up(mac, mtu); !ok) return std::unexpected(ok.error());
  interface.set_carrier(has_device);
  return interface;
}

Result<HostInterface> HostInterface::open(const config::Router& router, const config::Port& port,
                                          const MacAddress& mac, bool has_device) {
  if (router.kernel) return open(port.host_interface, mac, port.mtu, has_device);
  UniqueFd socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket) return failed(port.host_interface, "cannot open a socket", "");
  HostInterface interface(std::move(socket), port.host_interface);
  interface.socket_ = config::host_socket(router);
  return interface;
}

HostInterface HostInterface::share(UniqueFd fd, const std::string& name) {
  HostInterface interface(std::move(fd), name);
  interface.index_ = ::if_nametoindex(name.c_str());
  ifreq request{};
  if (::ioctl(interface.fd(), SIOCGIFHWADDR, &request) == 0)
    interface.mac_ = load<MacAddress>(request.ifr_hwaddr.sa_data);
  return interface;
}

// The kernel lets only one process attach, so nobody can take the interface in between.
bool HostInterface::remove_unused(const std::string& name) {
  const UniqueFd fd(::open("/dev/net/tun", O_RDWR | O_CLOEXEC));
  auto request = request_for(name);
  request.ifr_flags = IFF_TAP | IFF_NO_PI;
  return fd && ::ioctl(fd.get(), TUNSETIFF, &request) == 0 &&
         ::ioctl(fd.get(), TUNSETPERSIST, 0) == 0;
}

// Leaves the interface without a carrier. The control plane may bring it up at any time, and Linux
// derives the link-local address at the first carrier, which must wait for the NIC's MAC address.
Status HostInterface::attach() {
  constexpr short kNoCarrier = 0x0040;  // IFF_NO_CARRIER, which Linux ignores before 6.0
  auto request = request_for(name_);
  request.ifr_flags = IFF_TAP | IFF_NO_PI | kNoCarrier;
  if (::ioctl(fd(), TUNSETIFF, &request) != 0) {
    if (errno == EBUSY)
      return failed(
          name_, "cannot attach",
          "the interface is in use by another process; stop that process, or choose another "
          "ports[].host-interface");
    if (errno == EINVAL)
      return failed(name_, "cannot attach",
                    "an interface of another kind has this name; choose another "
                    "ports[].host-interface");
    return failed(name_, "cannot attach", "");
  }
  set_carrier(false);
  if (::ioctl(fd(), TUNSETOFFLOAD, 0) != 0) return failed(name_, "cannot disable offloads", "");
  if (::ioctl(fd(), TUNSETPERSIST, 1) != 0)
    return failed(name_, "cannot make the interface persistent", "");
  index_ = ::if_nametoindex(name_.c_str());
  return {};
}

// Sets the MAC address only if it differs, because the kernel then forgets its neighbours.
Status HostInterface::set_mac() const {
  const UniqueFd control = control_socket();
  if (!control) return failed(name_, "cannot open a socket", "");
  auto request = request_for(name_);
  if (::ioctl(control.get(), SIOCGIFHWADDR, &request) != 0)
    return failed(name_, "cannot read the MAC address", "");
  if (std::memcmp(request.ifr_hwaddr.sa_data, mac_.data(), mac_.size()) != 0) {
    request.ifr_hwaddr.sa_family = ARPHRD_ETHER;
    std::memcpy(request.ifr_hwaddr.sa_data, mac_.data(), mac_.size());
    if (::ioctl(control.get(), SIOCSIFHWADDR, &request) != 0)
      return failed(name_, "cannot set the MAC address", "");
  }
  return {};
}

Status HostInterface::set_up(const MacAddress& mac, std::uint32_t mtu) {
  mac_ = mac;
  put_advertised_routes_last(name_);
  if (auto ok = set_mac(); !ok) return ok;
  if (auto ok = set_mtu(mtu); !ok) return ok;
  return switch_on(name_) ? Status() : failed(name_, "cannot bring the interface up", "");
}

Status HostInterface::set_mtu(std::uint32_t mtu) const {
  if (!socket_.empty()) return {};
  const UniqueFd control = control_socket();
  auto request = request_for(name_);
  request.ifr_mtu = static_cast<int>(mtu);
  if (!control || ::ioctl(control.get(), SIOCSIFMTU, &request) != 0)
    return failed(name_, "cannot set the MTU", "");
  return {};
}

std::size_t HostInterface::read(void* buffer, std::size_t bytes) noexcept {
  const auto got = ::read(fd(), buffer, bytes);
  return got > 0 ? static_cast<std::size_t>(got) : 0;
}

bool HostInterface::write(std::span<const Piece> pieces) noexcept {
  std::array<iovec, kMaxPieces> vector;
  if (pieces.size() > vector.size()) return false;
  for (std::size_t i = 0; i < pieces.size(); ++i)
    vector[i] = {const_cast<void*>(pieces[i].data), pieces[i].bytes};
  if (socket_.empty()) return ::writev(fd(), vector.data(), static_cast<int>(pieces.size())) > 0;
  // The socket is not connected, because the control plane may start later, or again.
  sockaddr_un to{.sun_family = AF_UNIX};
  socket_.copy(to.sun_path, sizeof to.sun_path - 1);
  const msghdr message{.msg_name = &to,
                       .msg_namelen = sizeof to,
                       .msg_iov = vector.data(),
                       .msg_iovlen = pieces.size()};
  return ::sendmsg(fd(), &message, 0) > 0;
}

// Before Linux 5.0, the interface always has a carrier.
void HostInterface::set_carrier(bool up) const noexcept {
  const int carrier = up ? 1 : 0;
  ::ioctl(fd(), TUNSETCARRIER, &carrier);
}

void HostInterface::remove() noexcept {
  if (fd_) ::ioctl(fd(), TUNSETPERSIST, 0);
}

}  // namespace sluice::dataplane
