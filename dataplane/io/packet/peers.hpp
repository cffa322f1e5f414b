// Decides which receivers may get joined datagrams from an AF_PACKET port. A veth or bridge passes
// a joined packet on unsegmented. A kernel socket splits it, but a program that reads raw frames,
// such as an older router or a switch in user space, loses it. A received packet that is longer
// than any jumbo frame proves that the path has no such program. The port remembers its address and
// UDP port for as long as their checksums stay partial, which shows that the sender is a kernel
// socket.
//
// All workers of a port share one object, and write to it only when an entry changes. All accesses
// are relaxed, because no other data depends on them.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "config/config.hpp"
#include "dataplane/io/packet/udp_frame.hpp"

namespace sluice::dataplane {

class OffloadPeers {
 public:
  explicit OffloadPeers(std::uint16_t message_port) noexcept : message_port_(message_port) {}

  std::uint16_t message_port() const noexcept { return message_port_; }
  void set_mode(config::Offload mode) noexcept { mode_.store(mode, std::memory_order_relaxed); }
  // Takes a received frame, or its beginning, before its checksum is completed.
  void learn(FrameBytes frame) noexcept;
  // Whether the receiver of this outgoing UDP datagram accepts it as part of a joined packet.
  bool accepts(FrameBytes frame, const UdpLayout& layout) const noexcept;

 private:
  static constexpr unsigned kSlotBits = 13;

  static std::size_t slot_of(std::uint64_t hash) noexcept { return hash >> (64 - kSlotBits); }

  std::uint16_t message_port_;
  std::atomic<config::Offload> mode_{config::Offload::kAuto};
  // A socket whose hash is displaced gets single datagrams until it sends again.
  std::array<std::atomic<std::uint64_t>, 1 << kSlotBits> sockets_{};
};

}  // namespace sluice::dataplane
