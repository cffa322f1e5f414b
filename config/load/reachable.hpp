// Decides from the configuration whether messages can be sent to an address at all. The control
// plane asks the kernel whether there is a route. Any thread.
#pragma once

#include <string>

#include "config/config.hpp"

namespace sluice::config {

// Returns why no other host can have this address: it is a loopback or multicast address or the
// like, an address of the router itself, or a broadcast address of one of its networks. Empty if
// another host can have it.
std::string why_unreachable(const Config& config, const IpAddress& address);

// Returns the address without the bits behind the prefix.
IpAddress network_of(IpAddress address, unsigned length);
bool is_in_subnet(const Prefix& subnet, const IpAddress& address);
bool has_in_subnet(const Port& port, const IpAddress& address);

}  // namespace sluice::config
