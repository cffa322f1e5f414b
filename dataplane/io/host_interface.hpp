// The host interface of a port: a TAP interface in the kernel (`sl-<port>`) that carries the port's
// frames other than messages, so that the kernel manages addresses, neighbours and routes. Manager
// thread; a copy stands for the same interface, so that another thread can change its settings,
// which waits for the kernel. The interface is persistent: if the dataplane is killed, the
// interface and its addresses remain. At an orderly stop, remove() deletes the interface.
//
// A router without the kernel's network has a socket in its place, which passes the frames to the
// control plane (config/without_kernel.hpp). Nothing comes back, and it has no settings.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "config/config.hpp"
#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::dataplane {

class HostInterface {
 public:
  // No interface: reads nothing and accepts nothing.
  HostInterface() = default;
  // Creates the interface, or takes over the one that an earlier dataplane left. Sets the port's
  // MAC address and MTU, brings the interface up, and disables offloads so that the kernel delivers
  // complete checksums. If the port has no device yet, the interface starts without a carrier.
  static Result<HostInterface> open(const std::string& name, const MacAddress& mac,
                                    std::uint32_t mtu, bool has_device = true);
  // Opens the interface of this port, or the socket in its place.
  static Result<HostInterface> open(const config::Router& router, const config::Port& port,
                                    const MacAddress& mac, bool has_device = true);

  // Shares an interface with the process that made it; two processes can read from it.
  static HostInterface share(UniqueFd fd, const std::string& name);

  // Deletes an interface that a killed dataplane has left, unless a process has it open. Returns
  // whether it did.
  static bool remove_unused(const std::string& name);

  int fd() const noexcept { return fd_ ? fd_->get() : -1; }
  const std::string& name() const noexcept { return name_; }
  std::uint32_t index() const noexcept { return index_; }

  // Reads one frame from the kernel. Returns 0 if there is none or if reading fails.
  std::size_t read(void* buffer, std::size_t bytes) noexcept;
  // Writes one frame, given in pieces, to the kernel. Returns false if the kernel does not accept
  // it (queue full, interface down).
  struct Piece {
    const void* data;
    std::size_t bytes;
  };
  bool write(std::span<const Piece> pieces) noexcept;

  // The port's MAC address, which set_mac() gives to the interface.
  const MacAddress& mac() const noexcept { return mac_; }
  void note_mac(const MacAddress& mac) noexcept { mac_ = mac; }
  Status set_mac() const;
  Status set_mtu(std::uint32_t mtu) const;
  // Shows the kernel, and routing daemons with it, whether the port has a link.
  void set_carrier(bool up) const noexcept;

  void remove() noexcept;

 private:
  HostInterface(UniqueFd fd, std::string name)
      : fd_(std::make_shared<UniqueFd>(std::move(fd))), name_(std::move(name)) {}
  Status attach();
  Status set_up(const MacAddress& mac, std::uint32_t mtu);

  std::shared_ptr<const UniqueFd> fd_;  // the interface stays after it is closed
  MacAddress mac_{};
  std::string name_;
  std::uint32_t index_ = 0;
  std::string socket_;  // empty: it is an interface
};

}  // namespace sluice::dataplane
