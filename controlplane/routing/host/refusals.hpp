// Reads the ICMP errors about messages, which the dataplane passes to the kernel: "port
// unreachable" if no process receives at an agent's endpoint, "fragmentation needed" and "packet
// too big" if a link on the way is too narrow. Control thread only.
#pragma once

#include <asio/io_context.hpp>
#include <asio/posix/stream_descriptor.hpp>

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>

#include "controlplane/routing/host/next_hop.hpp"
#include "sluice/base/result.hpp"
#include "sluice/wire/envelope.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::controlplane {

// A message that a host refused.
struct Refusal {
  IpAddress host;
  std::uint16_t port = 0;
  Envelope envelope;  // as the host has quoted it, without options
};

// Returns the message that the host at `from` refused. `packet`: the packet from that host,
// beginning with the ICMP header. Returns nullopt unless the packet is about a Sluice message to
// this host.
std::optional<Refusal> parse_refusal(const IpAddress& from, std::span<const std::uint8_t> packet);

// Returns the path that was too narrow for a message. `packet` begins with the ICMP header, and may
// be from any gateway. Returns nullopt unless it quotes a Sluice message, sent from `message_port`
// or a flow port, that is larger than the reported MTU (RFC 8899, 4.6).
std::optional<NarrowPath> parse_too_big(Family family, std::span<const std::uint8_t> packet,
                                        std::uint16_t message_port);

class Refusals {
 public:
  using Handler = std::function<void(const Refusal&)>;
  using OnNarrow = std::function<void(const NarrowPath&)>;

  Refusals(asio::io_context& io, std::uint16_t message_port, Handler handler, OnNarrow on_narrow);

  // Error: kUnavailable, if the process may not open such sockets (CAP_NET_RAW). The sockets that
  // could be opened are used.
  Status start();
  // Instead, for a router without the kernel's network: receives the dataplane's frames here.
  Status start(const std::string& host_socket);
  void stop();

 private:
  Status open(asio::posix::stream_descriptor& socket, Family family);
  void wait(asio::posix::stream_descriptor& socket, Family family);
  void read(int socket, Family family);

  asio::posix::stream_descriptor v4_;
  asio::posix::stream_descriptor v6_;
  std::uint16_t message_port_;
  Handler handler_;
  OnNarrow on_narrow_;
  bool gets_frames_ = false;
};

}  // namespace sluice::controlplane
