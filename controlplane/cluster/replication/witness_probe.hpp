// Asks other routers over the agents' network whether they are in service. The question is a short
// heartbeat without a ticket, which their dataplanes answer like an agent's. Control thread only.
#pragma once

#include <asio/io_context.hpp>
#include <asio/ip/udp.hpp>

#include <array>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "sluice/base/ids.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::replication {

class WitnessProbe {
 public:
  WitnessProbe(asio::io_context& io, const Id& self);

  using Answered = std::function<void(const Id& router, bool is_in_service)>;

  void start(std::vector<Endpoint> witnesses) { witnesses_ = std::move(witnesses); }
  bool is_running() const noexcept { return !witnesses_.empty(); }
  // Reads the answers that have arrived, and asks again when that is due. Never waits.
  void tick(std::uint64_t now_ns, const Answered& answered);
  void stop();

 private:
  void ask(const Endpoint& witness);
  void collect(const Answered& answered);

  std::vector<Endpoint> witnesses_;
  std::uint64_t next_round_ns_ = 0;
  Id self_;
  std::uint32_t nonce_;
  std::array<asio::ip::udp::socket, 2> sockets_;  // IPv4 and IPv6; each opens on its first use
};

}  // namespace sluice::replication
