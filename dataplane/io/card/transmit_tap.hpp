// Lets a capture see the frames of a device that sends them from a transmit callback. DPDK can only
// append callbacks, and a later one would see nothing. Workers call the tap, so it must outlive its
// removal by an RCU grace period.
#pragma once

#include <rte_ethdev.h>

#include <atomic>

namespace sluice::dataplane {

struct TransmitTap {
  using Slot = std::atomic<const TransmitTap*>;

  rte_tx_callback_fn function;
  void* context;
};

}  // namespace sluice::dataplane
