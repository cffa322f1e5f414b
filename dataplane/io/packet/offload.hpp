// Adds segmentation offload and jumbo frames to a started device of DPDK's AF_PACKET driver, which
// is a port or a bond member. A receive hook splits joined datagrams, and a transmit callback sends
// through PacketSender. Both work below the pipeline, bonds and captures, which see only
// single datagrams. Other devices run none of this code.
//
// Create the object before a worker transmits on the device. Destroy it when no worker uses the
// device any more, and before the device is closed.
#pragma once

#include <rte_ethdev.h>

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "dataplane/io/card/lost_frames.hpp"
#include "dataplane/io/card/receive_hook.hpp"
#include "dataplane/io/card/transmit_tap.hpp"
#include "dataplane/io/joined_datagrams.hpp"
#include "dataplane/io/packet/peers.hpp"
#include "dataplane/io/packet/sender.hpp"
#include "sluice/base/result.hpp"

namespace sluice::dataplane {

class PacketOffload {
 public:
  // `device` is the device's text with its arguments.
  static Result<std::unique_ptr<PacketOffload>> create(std::uint16_t dpdk_port,
                                                       const std::string& device,
                                                       std::shared_ptr<OffloadPeers> peers);
  ~PacketOffload();
  PacketOffload(const PacketOffload&) = delete;
  PacketOffload& operator=(const PacketOffload&) = delete;

  // Adds what the driver does not see to a new reading of its counters. Any thread.
  void amend(DriverCounters& counters) const;
  TransmitTap::Slot& tap() noexcept { return tap_; }

 private:
  struct Receiver {
    Receiver(int socket, std::size_t slot_bytes, OffloadPeers& known) noexcept
        : splitter(socket, slot_bytes, known.message_port()), peers(known) {}

    JoinedDatagrams splitter;
    OffloadPeers& peers;
  };

  struct Transmitter {
    PacketSender& sender;
    const TransmitTap::Slot& tap;
    const rte_eth_rxtx_callback* callback = nullptr;
  };

  PacketOffload(std::uint16_t dpdk_port, std::shared_ptr<OffloadPeers> peers)
      : dpdk_port_(dpdk_port), peers_(std::move(peers)) {}
  Status add_receiver(int socket, std::size_t slot_bytes);
  Status add_sender(int drivers, unsigned ifindex);
  static std::uint16_t receive(std::uint16_t port, std::uint16_t queue, rte_mbuf** frames,
                               std::uint16_t n, std::uint16_t capacity, void* receiver);
  static std::uint16_t transmit(std::uint16_t port, std::uint16_t queue, rte_mbuf** frames,
                                std::uint16_t n, void* transmitter);

  std::uint16_t dpdk_port_;
  std::shared_ptr<OffloadPeers> peers_;
  std::deque<Receiver> receivers_;
  std::deque<ReceiveHook> hooks_;
  std::deque<PacketSender> senders_;
  std::deque<Transmitter> transmitters_;
  TransmitTap::Slot tap_{nullptr};
  std::vector<int> receive_sockets_;  // These belong to the driver.
  mutable std::atomic<std::uint64_t> overflows_{0};
};

}  // namespace sluice::dataplane
