#include "controlplane/routing/link/port_links.hpp"

#include <algorithm>

#include "sluice/base/clock.hpp"

namespace sluice::controlplane {
namespace {

// Time that a port has to get a link after the dataplane's start: cards need up to three seconds to
// negotiate.
constexpr std::uint64_t kFirstLinkNs = 3 * kNsPerSecond;

}  // namespace

void PortLinks::read(const link::StatusRegion& status, std::uint64_t now_ns) {
  if (instance_ != status.instance) had_link_ = 0;
  instance_ = status.instance;
  const bool is_new = now_ns - status.started_ns < kFirstLinkNs;
  waits_ = false;
  const auto ports = std::min<std::size_t>(ports_, kMaxPorts);
  for (std::uint16_t port = 0; port < ports; ++port) {
    const std::uint32_t bit = std::uint32_t{1} << port;
    const bool up = __atomic_load_n(&status.port[port].link_up, __ATOMIC_RELAXED) != 0;
    if (up) had_link_ |= bit;
    if (up || !is_new || (had_link_ & bit) != 0) {
      report_(port, up);
    } else {
      waits_ = true;
    }
  }
}

}  // namespace sluice::controlplane
