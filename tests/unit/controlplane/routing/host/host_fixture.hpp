// A Host with one port on a fake kernel. The tests report what the kernel would, and pass the time
// themselves. One thread.
#pragma once

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "controlplane/routing/host/host.hpp"
#include "sluice/base/clock.hpp"
#include "tests/unit/controlplane/routing/host/fakes.hpp"

namespace sluice::controlplane::host_test {

class HostTest : public ::testing::Test {
 protected:
  HostTest() { host_.set_listener(recorder_); }

  void pass(std::uint64_t ms) {
    for (std::uint64_t i = 0; i < ms; i += 50)
      host_.tick(now_ns_ += 50 * kNsPerMs);
  }
  // The interface appears as the dataplane creates it, and the kernel does what it is asked.
  void appear(std::uint32_t ifindex) {
    host_.interface_seen({ifindex, "sl-one", true});
    for (const auto& [index, address] : kernel_.added)
      host_.address_seen({index, address});
    kernel_.added.clear();
  }
  void dump_nothing() {
    for (const auto what : {Dump::kLinks, Dump::kAddresses, Dump::kNeighbors}) {
      host_.dump_begins(what);
      host_.dump_ends(what);
    }
  }
  void start() {
    dump_nothing();
    appear(5);
    pass(50);
  }
  void answer(const char* destination, std::uint32_t ifindex = 5, const char* gateway = nullptr) {
    host_.route_found(
        ip(destination),
        {ifindex, true, gateway != nullptr ? std::optional(ip(gateway)) : std::nullopt, own_});
  }
  void neighbor(const char* address, NeighborState state, std::uint8_t last = 1,
                std::uint32_t ifindex = 5) {
    std::optional<MacAddress> mac;
    if (last != 0) mac = MacAddress{2, 0, 0, 0, 0, last};
    host_.neighbor_seen({ifindex, ip(address), state, mac});
  }
  NextHop::State state(const char* destination) { return recorder_.hops[ip(destination)].state; }

  const IpAddress own_ = ip("10.0.0.1");
  FakeKernel kernel_;
  Recorder recorder_;
  Host host_{kernel_,
             {
                 {"sl-one", {{own_, 24}}, {{{ip("10.0.0.96"), 29}, {2, 0, 0, 0, 0, 96}}}},
             }};
  std::uint64_t now_ns_ = 100 * kNsPerSecond;
};

}  // namespace sluice::controlplane::host_test
