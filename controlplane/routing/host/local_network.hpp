// Stands for the kernel in a router that has only local ports (router.kernel: false). Each port is
// up and takes every address, its networks are on the link, and the link address of a program
// follows from its IP address. Like netlink, it answers later, from the event loop. Control thread
// only.
#pragma once

#include <asio/io_context.hpp>

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "controlplane/routing/host/kernel.hpp"

namespace sluice::controlplane {

class LocalNetwork final : public Kernel {
 public:
  // `names` returns the interfaces that the ports have at that time.
  using Names = std::function<std::vector<std::string>()>;
  LocalNetwork(asio::io_context& io, Names names) : io_(io), names_(std::move(names)) {}

  void start(KernelListener& listener);

  void find_route(const IpAddress& destination) override;
  void ask_neighbor(std::uint32_t ifindex, const IpAddress& address) override;
  void add_address(std::uint32_t ifindex, const InterfaceAddress& address) override;
  void remove_address(std::uint32_t ifindex, const InterfaceAddress& address) override;
  void read_again() override;
  // Link addresses never change, ports are always up, and the configuration can have no routes.
  void probe_neighbor(std::uint32_t, const IpAddress&, const MacAddress&) override {}
  void set_up(std::uint32_t) override {}
  void add_route(const OwnRoute&) override {}
  void remove_route(const InterfaceAddress&) override {}
  void read_own_routes() override {}

 private:
  struct Interface {
    std::string name;
    std::set<InterfaceAddress> addresses;
  };

  void later(std::function<void()> answer);
  void follow_ports();
  RouteFact route_to(const IpAddress& destination) const;
  NeighborFact neighbor(std::uint32_t ifindex, const IpAddress& address) const;

  asio::io_context& io_;
  Names names_;
  KernelListener* listener_ = nullptr;
  std::map<std::uint32_t, Interface> interfaces_;  // by index
  std::uint32_t last_index_ = 1;                   // which stands for loopback
};

}  // namespace sluice::controlplane
