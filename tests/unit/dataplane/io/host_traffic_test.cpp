// The kernel's frames for all ports share a worker's ring with the router's own frames.
#include "dataplane/io/host_traffic.hpp"

#include <gtest/gtest.h>
#include <rte_mbuf.h>
#include <rte_ring.h>
#include <sys/eventfd.h>

#include <array>
#include <memory>
#include <vector>

#include "tests/support/eal.hpp"

namespace sluice::dataplane::host_traffic_test {
namespace {

TEST(HostTraffic, AFloodFromTheKernelLeavesRoomForOtherPortsAndForTheRouter) {
  testing::start_eal(64);
  rte_mempool* pool = rte_pktmbuf_pool_create("host", 511, 0, 0, 256, SOCKET_ID_ANY);
  rte_ring* ring = rte_ring_create("host", 256, SOCKET_ID_ANY, RING_F_SP_ENQ | RING_F_SC_DEQ);
  const UniqueFd event(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC));
  Waker waker(event.get());
  WorkerContext worker;
  worker.rings.transmit = ring;
  worker.waker = &waker;
  PortTable ports;
  std::vector<HostInterface> interfaces;
  for (std::uint16_t port = 0; port < 2; ++port) {
    ports.port[port].dpdk_port = port;
    // Each read returns a frame of eight bytes, without end.
    const int flood = ::eventfd(UINT32_MAX, EFD_SEMAPHORE | EFD_CLOEXEC);
    interfaces.push_back(HostInterface::share(UniqueFd(flood), "flood"));
  }
  HostTraffic traffic({.workers = {&worker}, .ports = &ports, .mempool = pool},
                      std::move(interfaces));
  std::array<unsigned, 2> sent{};
  const auto transmit = [&](unsigned n) {
    for (void* frame = nullptr; n != 0 && rte_ring_dequeue(ring, &frame) == 0; --n) {
      ++sent.at(static_cast<rte_mbuf*>(frame)->port);
      rte_pktmbuf_free(static_cast<rte_mbuf*>(frame));
    }
  };
  for (unsigned turn = 0; turn < 200; ++turn) {
    transmit(32);
    traffic.from_kernel(0);
    traffic.from_kernel(1);
  }
  EXPECT_GT(sent[1], sent[0] / 3);
  EXPECT_GE(rte_ring_free_count(ring), 127U);
  transmit(256);
  rte_ring_free(ring);
  rte_mempool_free(pool);
}

}  // namespace
}  // namespace sluice::dataplane::host_traffic_test
