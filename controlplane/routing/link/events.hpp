// Handles events of the dataplane, on the control thread. Log lines that could be frequent are
// limited to a few per second; the number of suppressed lines is logged.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/routing/link/link.hpp"
#include "controlplane/routing/link/port_links.hpp"
#include "controlplane/routing/tables/next_hop_table.hpp"
#include "sluice/base/rate_limit.hpp"

namespace sluice::controlplane {

class Events final : public LinkObserver {
 public:
  // `ports`: the port names by index; empty if no port has the index. `router_at` returns the name
  // of the router at an address, which is empty if it is unknown.
  Events(Link& link, NextHopTable& next_hops, const std::vector<std::string>& ports,
         std::function<std::string(const IpAddress&)> router_at)
      : link_(link),
        next_hops_(next_hops),
        ports_(ports),
        port_links_(kMaxPorts,
                    [this](std::uint16_t port, bool up) {
                      const bool exists = port < ports_.size() && !ports_[port].empty();
                      if (exists) next_hops_.set_port_carrier(port, up);
                    }),
        router_at_(std::move(router_at)) {
    link.observe(*this);
  }

  void tick(std::uint64_t now_ns);
  // Reads from the dataplane which ports have a link.
  void read_carriers();

 private:
  // These functions implement the interface LinkObserver, which describes them.
  void on_connected() override;
  void on_state(LinkState state) override;
  void on_event(const link::Event& event) override;

  void on_port_carrier(const link::PortCarrier& event);
  void on_source_denied(const link::SourceDenied& event);
  void on_peer_link(const link::PeerLink& event);
  void on_unknown(const link::UnknownDestination& event);
  std::string port_name(std::uint16_t port) const;

  const Link& link_;
  NextHopTable& next_hops_;
  const std::vector<std::string>& ports_;
  PortLinks port_links_;
  std::function<std::string(const IpAddress&)> router_at_;
  RateLimit denied_{10, 1'000'000'000};
  RateLimit unknown_{10, 1'000'000'000};
  RateLimit links_{50, 100'000'000};
  std::set<std::pair<IpAddress, std::uint16_t>> quiet_;  // links to routers that do not answer
  std::map<IpAddress, std::string> router_names_;
};

}  // namespace sluice::controlplane
