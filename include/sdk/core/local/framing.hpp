// The headers between an agent and a router that share memory: Ethernet, IPv4 and UDP, and ARP, by
// which each learns the other's MAC address. The link has no other hosts. What arrives is
// untrusted. No I/O; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "sdk/core/engine/common/datagram.hpp"
#include "sluice/agent/local_port.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::agentlib {

class Framing {
 public:
  static constexpr std::size_t kHeaderBytes =
      sizeof(EthernetHeader) + sizeof(Ipv4Header) + sizeof(UdpHeader);
  static constexpr std::size_t kArpBytes = 60;  // the shortest frame

  Framing() = default;
  explicit Framing(const agent::LocalGreeting& greeting) noexcept;

  const Endpoint& router() const noexcept { return router_; }
  bool knows_router() const noexcept { return knows_router_; }
  bool is_for_gateway() const noexcept { return greeting_.for_gateway.get() != 0; }
  // For a gateway: the UDP port from which the next frames are sent, and the one to which a
  // datagram of datagram_in() was sent.
  void send_from(std::uint16_t port) noexcept { headers_.udp.source_port = Big16(port); }
  static std::uint16_t port_of(Bytes datagram) noexcept {
    return load<UdpHeader>(datagram.data() - sizeof(UdpHeader)).destination_port.get();
  }

  // Writes a frame with the datagram and returns its size. The place must have room for it.
  std::size_t write(std::byte* to, const Datagram& datagram) const noexcept;
  // Asks for the router's MAC address.
  std::size_t write_question(std::byte* to) const noexcept;
  // Tells the router this program's MAC address, after takes_question().
  std::size_t write_answer(std::byte* to) const noexcept;

  // The datagram in a frame from the router, or nullopt.
  std::optional<Bytes> datagram_in(Bytes frame) const noexcept;
  // Takes an ARP frame. Returns whether it must be answered.
  bool takes_question(Bytes frame) noexcept;

 private:
  struct Headers {
    EthernetHeader ethernet;
    Ipv4Header ip;
    UdpHeader udp;
  };

  std::size_t write_arp(std::byte* to, std::uint16_t operation) const noexcept;

  agent::LocalGreeting greeting_{};
  Endpoint router_;
  Headers headers_{};  // of frames to the router, but for lengths and checksum
  std::uint64_t ip_sum_ = 0;
  bool knows_router_ = false;
};

}  // namespace sluice::agentlib
