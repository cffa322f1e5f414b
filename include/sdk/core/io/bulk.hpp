// Sends and receives many datagrams with few system calls. Datagrams of the same size pass through
// the kernel joined into one (UDP_SEGMENT, UDP_GRO), which the kernel or the network card splits
// again. If the kernel or the interface does not support this, datagrams are sent one by one. One
// thread.
#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <span>
#include <vector>

#include "sdk/core/engine/common/datagram.hpp"

namespace sluice::agentlib {

// The sending side of one socket.
class Outbox {
 public:
  // One call of send() takes at most this many datagrams.
  static constexpr std::size_t kMost = 128;

  // Sends as many datagrams as the kernel accepts at once, and returns their number; or -1, see
  // errno.
  int send(int fd, std::span<const Datagram> datagrams) noexcept;
  // Call this when the route has changed: the new interface may support joined datagrams.
  void try_again() noexcept { joins_ = true; }
  bool joins() const noexcept { return joins_; }

 private:
  // UDP_SEGMENT is used. This is cleared when the kernel accepts only single datagrams.
  bool joins_ = true;
};

// The receiving side; may serve several sockets in turn.
class Inbox {
 public:
  // One call of receive() fills at most this many buffers, each with a single or a joined datagram.
  static constexpr std::size_t kSlots = 16;

  Inbox();
  // Lets the kernel join datagrams of this socket, if it can.
  static void join(int fd) noexcept;
  // Receives without waiting. Returns the number of filled slots, or -1 (see errno).
  int receive(int fd);
  // The datagrams of the last receive(), valid until the next one.
  std::span<const Bytes> datagrams() const noexcept { return datagrams_; }
  // Returns whether the last receive() got several equally long datagrams in a row, which could
  // have been joined but were not.
  bool has_unjoined_burst() const noexcept { return has_unjoined_burst_; }
  void clear() noexcept {
    datagrams_.clear();
    has_unjoined_burst_ = false;
  }

 private:
  static constexpr std::size_t kSlotBytes = 65536;

  std::unique_ptr<std::byte[]> memory_;  // the kernel gives pages only to slots that are used
  std::vector<Bytes> datagrams_;
  bool has_unjoined_burst_ = false;
};

}  // namespace sluice::agentlib
