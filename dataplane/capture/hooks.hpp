// The ethdev callbacks that pass the frames of one device to a recorder. They exist only during a
// capture, so forwarding costs nothing extra at other times. A worker can still be inside a
// callback after its removal, so destroy this object only after an RCU grace period. Manager
// thread.
#pragma once

#include <rte_ethdev.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <vector>

#include "dataplane/capture/recorder.hpp"
#include "dataplane/io/card/transmit_tap.hpp"

namespace sluice::dataplane {

class CaptureHooks {
 public:
  struct Device {
    std::uint16_t dpdk_port;
    std::uint8_t position;  // in a bond, or 0
    std::uint16_t rx_queues;
    std::uint16_t tx_queues;
    TransmitTap::Slot* tap = nullptr;  // replaces the transmit callbacks
  };

  // The workers have consecutive lcores, starting at `first_lcore`.
  CaptureHooks(CaptureRecorder& recorder, const Device& device, unsigned first_lcore) noexcept
      : recorder_(recorder), device_(device), first_lcore_(first_lcore) {}
  ~CaptureHooks();
  CaptureHooks(const CaptureHooks&) = delete;
  CaptureHooks& operator=(const CaptureHooks&) = delete;

  // Adds the callbacks, and returns a guard that removes them. Any thread may release the guard,
  // but it must do so before the device is closed. Returns null if DPDK rejects a callback.
  static std::shared_ptr<void> attach(const std::shared_ptr<CaptureHooks>& hooks);
  // Pairs with the release store in detach().
  bool is_detached() const noexcept { return is_detached_.load(std::memory_order_acquire); }

 private:
  void detach() noexcept;
  static std::uint16_t on_receive(std::uint16_t port, std::uint16_t queue, rte_mbuf** frames,
                                  std::uint16_t n, std::uint16_t capacity, void* self);
  static std::uint16_t on_transmit(std::uint16_t port, std::uint16_t queue, rte_mbuf** frames,
                                   std::uint16_t n, void* self);

  CaptureRecorder& recorder_;
  Device device_;
  unsigned first_lcore_;
  std::vector<const rte_eth_rxtx_callback*> receive_;  // by queue
  std::vector<const rte_eth_rxtx_callback*> transmit_;
  const TransmitTap tap_{on_transmit, this};
  std::atomic<bool> is_detached_{false};
};

}  // namespace sluice::dataplane
