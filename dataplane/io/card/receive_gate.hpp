// Discards everything that a disabled port receives. The workers keep polling the port, so no stale
// frames are delivered when it is enabled again. A port that was never disabled has no hooks.
// One thread at a time, also while workers poll. Destroy the gate as described in receive_hook.hpp.
#pragma once

#include <rte_mbuf.h>

#include <atomic>
#include <cstdint>
#include <deque>

#include "dataplane/io/card/receive_hook.hpp"

namespace sluice::dataplane {

class ReceiveGate {
 public:
  ReceiveGate(std::uint16_t dpdk_port, std::uint16_t queues)
      : dpdk_port_(dpdk_port), queues_(queues) {}

  // Returns false if DPDK has no memory for the hooks.
  bool set_open(bool open) {
    while (!open && hooks_.size() < queues_) {
      const auto queue = static_cast<std::uint16_t>(hooks_.size());
      // The hook comes last, because other hooks can add frames.
      if (hooks_.emplace_back(dpdk_port_, queue, filter, this, ReceiveHook::Order::kLast)) continue;
      hooks_.pop_back();
      return false;
    }
    is_open_.store(open, std::memory_order_relaxed);
    return true;
  }

 private:
  static std::uint16_t filter(std::uint16_t /*port*/, std::uint16_t /*queue*/, rte_mbuf** frames,
                              std::uint16_t n, std::uint16_t /*capacity*/, void* gate) {
    if (static_cast<ReceiveGate*>(gate)->is_open_.load(std::memory_order_relaxed)) return n;
    ::rte_pktmbuf_free_bulk(frames, n);
    return 0;
  }

  std::uint16_t dpdk_port_;
  std::uint16_t queues_;
  std::atomic<bool> is_open_{true};  // relaxed, because no other data depends on it
  std::deque<ReceiveHook> hooks_;
};

}  // namespace sluice::dataplane
