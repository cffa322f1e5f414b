// The connections to an agent's routers, as the Driver uses them: sockets and shared memory in a
// program, a model in simulations. Routers are numbered as in Identity::routers. One thread at a
// time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <tuple>

#include "sdk/core/engine/common/datagram.hpp"
#include "sluice/base/result.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::agentlib {

class Network {
 public:
  // One call of send() passes at most this many datagrams.
  static constexpr std::size_t kMaxDatagrams = 128;

  // Sends the datagrams in order. They can be lost, also without an error.
  virtual Status send(std::size_t router, std::span<const Datagram> datagrams) = 0;
  // Sends a datagram whose UDP checksum is not left to the NIC, and ignores errors.
  virtual void send_with_checksum(std::size_t router, const Datagram& datagram) {
    std::ignore = send(router, std::span(&datagram, 1));
  }
  // Switches to another source address if the host's address has changed. Returns whether it did.
  virtual bool choose_source(std::size_t router) = 0;
  // Returns the largest datagram that is certain to fit the path to the router.
  virtual std::uint32_t datagram_bytes(std::size_t router) const = 0;
  // Returns the largest datagram that fits the MTU of this host's interface.
  virtual std::uint32_t interface_bytes(std::size_t router) const { return datagram_bytes(router); }
  // The address and port from which datagrams go to the router; nullopt if no NAT can lie between.
  virtual std::optional<Endpoint> source(std::size_t /*router*/) const { return std::nullopt; }

 protected:
  ~Network() = default;
};

}  // namespace sluice::agentlib
