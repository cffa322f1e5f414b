// Keeps the configured routes in the kernel's table: sets them whenever their interfaces exist,
// again if another program removes them, and removes those that are no longer configured, also
// those of an earlier process. Touches no route of anybody else. Used by Host only, which passes
// the time.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "controlplane/routing/host/interfaces.hpp"
#include "controlplane/routing/host/kernel.hpp"

namespace sluice::controlplane {

// One next hop of a configured route. All those with the same prefix share its messages.
struct ConfiguredWay {
  InterfaceAddress to;
  IpAddress gateway;
  std::string interface;  // empty: the one in whose subnet the gateway is
};

class StaticRoutes {
 public:
  StaticRoutes(Kernel& kernel, const HostInterfaces& interfaces)
      : kernel_(kernel), interfaces_(interfaces) {}

  void set(std::vector<ConfiguredWay> ways);
  void seen(const OwnRoute& route);
  void answered(const OwnRoute& route, int error);
  void add_entries(std::vector<KernelEntry>& entries) const;
  // Call these when the interfaces or their addresses have changed, and when routes have.
  void check_now() { check_ns_ = 0; }
  void check_soon();
  // Whether the next tick() may have routes to add or remove.
  bool is_due() const { return check_ns_ == 0 && !(configured_.empty() && in_kernel_.empty()); }
  // Call this only while the interfaces are ready.
  void tick(std::uint64_t now_ns);

  // Returns the longest configured route to the destination if its prefix has at least this length;
  // otherwise null.
  const OwnRoute* find(const IpAddress& destination, std::uint8_t prefix_length) const;

 private:
  using Routes = std::map<InterfaceAddress, OwnRoute>;
  struct Answer {
    OwnRoute route;
    int error = 0;
  };

  std::optional<RouteWay> way_for(const ConfiguredWay& configured) const;
  Routes possible() const;

  Kernel& kernel_;
  const HostInterfaces& interfaces_;
  std::vector<ConfiguredWay> configured_;
  Routes wanted_;
  Routes in_kernel_;                            // as far as this process knows
  std::map<InterfaceAddress, Answer> answers_;  // the kernel's latest one for each wanted route
  bool has_read_ = false;
  std::uint64_t checked_ns_ = 0;
  std::uint64_t check_ns_ = 0;
};

}  // namespace sluice::controlplane
