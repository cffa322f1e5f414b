#include "config/load/reachable.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace sluice::config {

std::string why_unreachable(const Config& config, const IpAddress& address) {
  if (const auto why = why_no_host(address); !why.empty()) return std::string(why);
  for (const IpAddress& own : config.router.service_addresses)
    if (own == address) return "a service address of this router";
  for (const Port& port : config.ports) {
    for (const Prefix& own : port.addresses) {
      if (own.address == address) {
        return fmt::format("this router's own address on port {}", port.name);
      }
      if (is_broadcast_of(address, own.address, own.length)) {
        return fmt::format("the broadcast address of port {}'s subnet", port.name);
      }
    }
  }
  return {};
}

IpAddress network_of(IpAddress address, unsigned length) {
  for (unsigned bit = length + (address.is_v4() ? 96 : 0); bit < 128; ++bit)
    address.bytes[bit / 8] &= static_cast<std::uint8_t>(~(0x80U >> bit % 8));
  return address;
}

bool is_in_subnet(const Prefix& subnet, const IpAddress& address) {
  return subnet.address.family() == address.family() &&
         network_of(subnet.address, subnet.length) == network_of(address, subnet.length);
}

bool has_in_subnet(const Port& port, const IpAddress& address) {
  return std::ranges::any_of(port.addresses,
                             [&](const Prefix& own) { return is_in_subnet(own, address); });
}

}  // namespace sluice::config
