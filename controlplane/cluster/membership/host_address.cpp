#include "config/load/router_endpoints.hpp"
#include "controlplane/cluster/membership/driver.hpp"

namespace sluice::membership {
namespace {

// Rank of an address: 0 means unusable; otherwise lower is better.
int rank(const IpAddress& ip) noexcept {
  const auto* b = ip.bytes.data();
  if (ip.is_v4()) {
    b += 12;
    if (b[0] == 127 || b[0] == 0 || b[0] >= 224 || (b[0] == 169 && b[1] == 254)) return 0;
    const bool is_private = b[0] == 10 || (b[0] == 172 && (b[1] & 0xf0) == 16) ||
                            (b[0] == 192 && b[1] == 168) || (b[0] == 100 && (b[1] & 0xc0) == 64);
    return is_private ? 1 : 2;
  }
  const bool link_local = b[0] == 0xfe && (b[1] & 0xc0) == 0x80;
  static constexpr IpAddress kLoopback{{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1}};
  if (link_local || b[0] == 0xff || ip == kLoopback || ip.is_unspecified()) return 0;
  return (b[0] & 0xfe) == 0xfc ? 3 : 4;
}

}  // namespace

Result<IpAddress> host_address(bool ipv6_only) {
  IpAddress best;
  int best_rank = 0;
  for (const auto& own : config::host_addresses()) {
    if (ipv6_only && own.address.is_v4()) continue;
    const int its = rank(own.address);
    if (its == 0 || (best_rank != 0 && its >= best_rank)) continue;
    best = own.address;
    best_rank = its;
  }
  if (best_rank != 0) return best;
  return fail(ErrorCode::kNotFound,
              "no network interface has an address that other cluster nodes can reach; set "
              "cluster.advertise");
}

}  // namespace sluice::membership
