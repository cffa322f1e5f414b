#include "dataplane/capture/hooks.hpp"

#include <rte_lcore.h>
#include <rte_malloc.h>

#include <algorithm>

namespace sluice::dataplane {

CaptureHooks::~CaptureHooks() {
  for (const auto* callbacks : {&receive_, &transmit_}) {
    for (const auto* callback : *callbacks)
      ::rte_free(const_cast<rte_eth_rxtx_callback*>(callback));
  }
}

std::shared_ptr<void> CaptureHooks::attach(const std::shared_ptr<CaptureHooks>& hooks) {
  CaptureHooks* self = hooks.get();
  const std::uint16_t port = self->device_.dpdk_port;
  // DPDK appends these callbacks, so they also see the frames that earlier callbacks produce.
  for (std::uint16_t queue = 0; queue < self->device_.rx_queues; ++queue)
    self->receive_.push_back(::rte_eth_add_rx_callback(port, queue, on_receive, self));
  TransmitTap::Slot* tap = self->device_.tap;
  // Pairs with the acquire load in PacketOffload::transmit().
  if (tap != nullptr) tap->store(&self->tap_, std::memory_order_release);
  for (std::uint16_t queue = 0; tap == nullptr && queue < self->device_.tx_queues; ++queue)
    self->transmit_.push_back(::rte_eth_add_tx_callback(port, queue, on_transmit, self));
  std::shared_ptr<void> guard(self, [hooks](void* /*self*/) { hooks->detach(); });
  const auto rejected =
      std::ranges::count(self->receive_, nullptr) + std::ranges::count(self->transmit_, nullptr);
  return rejected == 0 ? guard : nullptr;
}

void CaptureHooks::detach() noexcept {
  for (std::uint16_t queue = 0; queue < device_.rx_queues; ++queue)
    ::rte_eth_remove_rx_callback(device_.dpdk_port, queue, receive_[queue]);
  if (device_.tap != nullptr) device_.tap->store(nullptr, std::memory_order_relaxed);
  for (std::uint16_t queue = 0; const auto* callback : transmit_)
    ::rte_eth_remove_tx_callback(device_.dpdk_port, queue++, callback);
  is_detached_.store(true, std::memory_order_release);
}

std::uint16_t CaptureHooks::on_receive(std::uint16_t /*port*/, std::uint16_t queue,
                                       rte_mbuf** frames, std::uint16_t n,
                                       std::uint16_t /*capacity*/, void* self) {
  const auto& hooks = *static_cast<CaptureHooks*>(self);
  hooks.recorder_.record(::rte_lcore_id() - hooks.first_lcore_,
                         {queue, hooks.device_.position, link::CaptureDirection::kReceived},
                         {frames, n});
  return n;
}

std::uint16_t CaptureHooks::on_transmit(std::uint16_t /*port*/, std::uint16_t queue,
                                        rte_mbuf** frames, std::uint16_t n, void* self) {
  const auto& hooks = *static_cast<CaptureHooks*>(self);
  hooks.recorder_.record(::rte_lcore_id() - hooks.first_lcore_,
                         {queue, hooks.device_.position, link::CaptureDirection::kSent},
                         {frames, n});
  return n;
}

}  // namespace sluice::dataplane
