// A function that sees every burst of a receive queue before the worker does, also an empty one,
// and by default before the functions that were added earlier. DPDK would keep it for the next port
// with the same number, so this object removes it. Destroy it while no worker polls the queue, and
// before the port is closed.
#pragma once

#include <rte_ethdev.h>
#include <rte_malloc.h>

#include <cstdint>

namespace sluice::dataplane {

class ReceiveHook {
 public:
  enum class Order : std::uint8_t { kFirst, kLast };

  ReceiveHook(std::uint16_t dpdk_port, std::uint16_t queue, rte_rx_callback_fn function,
              void* context, Order order = Order::kFirst) noexcept
      : dpdk_port_(dpdk_port),
        queue_(queue),
        added_(order == Order::kLast
                   ? ::rte_eth_add_rx_callback(dpdk_port, queue, function, context)
                   : ::rte_eth_add_first_rx_callback(dpdk_port, queue, function, context)) {}
  ~ReceiveHook() {
    if (added_ != nullptr && ::rte_eth_remove_rx_callback(dpdk_port_, queue_, added_) == 0)
      ::rte_free(const_cast<rte_eth_rxtx_callback*>(added_));
  }
  ReceiveHook(const ReceiveHook&) = delete;
  ReceiveHook& operator=(const ReceiveHook&) = delete;

  // False if DPDK had no memory for it.
  explicit operator bool() const noexcept { return added_ != nullptr; }

 private:
  std::uint16_t dpdk_port_;
  std::uint16_t queue_;
  const rte_eth_rxtx_callback* added_;
};

}  // namespace sluice::dataplane
