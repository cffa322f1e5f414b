// Signs of life of one other router. Workers record them without a ring, a lock or a wake-up; the
// manager thread reads them when it needs to. The times are TSC values of the workers. Several
// workers may write the same fields: the latest message counts, whichever worker received it.
#pragma once

#include <array>
#include <atomic>
#include <bitset>
#include <cstddef>
#include <cstdint>

#include "sluice/wire/flow_port.hpp"

namespace sluice::dataplane {

class PeerSigns {
 public:
  // The workers' functions. A message counts only if it arrived on a port that leads to the router:
  // on other ports, anyone could forge its address.
  bool counts_on(std::uint16_t port) const noexcept {
    return (ports_.load(std::memory_order_relaxed) >> port & 1) != 0;
  }
  void note_message(std::uint64_t now_tsc) const noexcept {
    // Writes only now and then, because other cores read this cache line.
    const std::uint64_t last = message_.load(std::memory_order_relaxed);
    if (now_tsc - last >= kResolutionTsc) message_.store(now_tsc, std::memory_order_relaxed);
  }
  void note_probe(std::uint64_t now_tsc, std::uint16_t bits) const noexcept {
    probe_.store((now_tsc & ~std::uint64_t{0xffff}) | bits, std::memory_order_relaxed);
  }
  void note_flow_reply(std::size_t index) const noexcept {
    flow_replies_[index / 64].fetch_or(std::uint64_t{1} << index % 64, std::memory_order_relaxed);
  }

  // The UDP port at which the router accepts messages; 0: unknown. Set by the manager.
  std::uint16_t message_port() const noexcept {
    return message_port_.load(std::memory_order_relaxed);
  }

  // The manager's functions. A value that has not changed since the last call means that nothing
  // has arrived; 0: never.
  std::uint64_t message() const noexcept { return message_.load(std::memory_order_relaxed); }
  std::uint64_t probe() const noexcept { return probe_.load(std::memory_order_relaxed); }
  static std::uint16_t bits_of(std::uint64_t probe) noexcept {
    return static_cast<std::uint16_t>(probe);
  }
  // Returns the flow ports whose probes were answered since the last call.
  std::bitset<kFlowPorts> take_flow_replies() const noexcept {
    std::bitset<kFlowPorts> ports;
    for (std::size_t i = 0; i < flow_replies_.size(); ++i) {
      if (flow_replies_[i].load(std::memory_order_relaxed) == 0) continue;
      ports |= std::bitset<kFlowPorts>(flow_replies_[i].exchange(0, std::memory_order_relaxed))
               << 64 * i;
    }
    return ports;
  }
  void expect_on(std::uint32_t ports) const noexcept {
    if (ports_.load(std::memory_order_relaxed) != ports)
      ports_.store(ports, std::memory_order_relaxed);
  }
  void set_message_port(std::uint16_t udp_port) const noexcept {
    if (message_port() != udp_port) message_port_.store(udp_port, std::memory_order_relaxed);
  }
  void copy_from(const PeerSigns& other) noexcept {
    message_ = other.message();
    probe_ = other.probe();
    ports_ = other.ports_.load(std::memory_order_relaxed);
    message_port_ = other.message_port();
  }

 private:
  static constexpr std::uint64_t kResolutionTsc = 1 << 20;  // less than a millisecond

  mutable std::atomic<std::uint64_t> message_{0};
  mutable std::atomic<std::uint64_t> probe_{0};  // the lowest 16 bits are those of the probe
  mutable std::atomic<std::uint32_t> ports_{0};  // bit per port
  mutable std::atomic<std::uint16_t> message_port_{0};
  mutable std::array<std::atomic<std::uint64_t>, kFlowPorts / 64> flow_replies_{};
};

}  // namespace sluice::dataplane
