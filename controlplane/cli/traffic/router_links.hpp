// Waits on the library's links to the routers, for commands that have no thread for that. One
// thread.
#pragma once

#include <cstdint>
#include <vector>

#include "sdk/core/io/links.hpp"

namespace sluice::cli {

inline constexpr std::uint64_t kRouterPatienceNs = 5 * kNsPerSecond;

// Opens the sockets, and waits for the routers on this host, whose addresses it then fills in. Of
// several routers, those that cannot be reached yet are tried again later.
Status open_links(agentlib::Links& links, std::vector<agentlib::RouterAddress>& routers);
// Returns when something has arrived, or at the latest at this time.
void sleep_on(agentlib::Links& links, std::uint64_t until_ns);

}  // namespace sluice::cli
