// What stands on both sides of a Host in its tests: a kernel and a listener that record what they
// are told.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "controlplane/routing/host/kernel.hpp"

namespace sluice::controlplane::host_test {

inline IpAddress ip(const char* text) {
  return *parse_ip(text);
}

// Records the requests that it receives.
class FakeKernel final : public Kernel {
 public:
  void find_route(const IpAddress& destination) override { lookups.push_back(destination); }
  void ask_neighbor(std::uint32_t ifindex, const IpAddress& address) override {
    asked.emplace_back(ifindex, address);
  }
  void probe_neighbor(std::uint32_t ifindex, const IpAddress& address, const MacAddress&) override {
    probed.emplace_back(ifindex, address);
  }
  void set_up(std::uint32_t ifindex) override { upped.push_back(ifindex); }
  void add_address(std::uint32_t ifindex, const InterfaceAddress& address) override {
    added.emplace_back(ifindex, address);
  }
  void remove_address(std::uint32_t ifindex, const InterfaceAddress& address) override {
    removed.emplace_back(ifindex, address);
  }
  void add_route(const OwnRoute& route) override { routes[route.to] = route; }
  void remove_route(const InterfaceAddress& to) override {
    routes.erase(to);
    ++routes_removed;
  }
  void read_own_routes() override {}
  void read_again() override { ++read; }
  std::vector<IpAddress> lookups;
  std::vector<std::pair<std::uint32_t, IpAddress>> asked;
  std::vector<std::pair<std::uint32_t, IpAddress>> probed;
  std::vector<std::uint32_t> upped;
  std::vector<std::pair<std::uint32_t, InterfaceAddress>> added;
  std::vector<std::pair<std::uint32_t, InterfaceAddress>> removed;
  std::map<InterfaceAddress, OwnRoute> routes;
  int routes_removed = 0;
  int read = 0;
};

class Recorder final : public NextHopListener {
 public:
  void next_hop_changed(const IpAddress& destination, const NextHop& next_hop) override {
    hops[destination] = next_hop;
    ++changes;
  }
  void addresses_changed(std::uint16_t port, std::span<const InterfaceAddress> all) override {
    addresses[port] = {all.begin(), all.end()};
    ++announcements;
  }
  std::map<IpAddress, NextHop> hops;
  std::map<std::uint16_t, std::vector<InterfaceAddress>> addresses;
  int changes = 0;
  int announcements = 0;
};

}  // namespace sluice::controlplane::host_test
