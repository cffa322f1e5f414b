// The keys of static routes, as part of the table in table.hpp, and the limits that the checks
// share with them. Constant data; any thread.
#pragma once

#include <cstddef>
#include <tuple>

#include "config/schema/table_entry.hpp"

namespace sluice::config {

inline constexpr std::size_t kMaxNextHops = 16;  // of one prefix
inline constexpr std::size_t kMaxStaticRoutes = 256;

inline constexpr std::tuple kRouteKeys{
    Key{"to",
        &StaticRoute::to,
        {.help = "Network that the route leads to; 0.0.0.0/0 or ::/0: the default route.",
         .change = Change::kLive,
         .required = true,
         .network = true}},
    Key{"via",
        &StaticRoute::via,
        {.help = "Next hops. Traffic is balanced across all next hops of a network, even if they "
                 "are in separate entries. An IPv4 network may have IPv6 next hops.",
         .change = Change::kLive,
         .max_items = kMaxNextHops,
         .required = true}},
    Key{"port",
        &StaticRoute::port,
        {.help = "Port through which the next hops are reached. Needed if they are link-local, or "
                 "in no subnet of a port.",
         .change = Change::kLive,
         .syntax = &kPortName,
         .omit_empty = true}},
};

}  // namespace sluice::config
