#include "controlplane/cli/traffic/router_links.hpp"

#include <poll.h>

#include <algorithm>
#include <tuple>
#include <utility>

namespace sluice::cli {

void sleep_on(agentlib::Links& links, std::uint64_t until_ns) {
  until_ns = std::min(until_ns, links.next_ns());
  const std::uint64_t now_ns = monotonic_ns();
  if (until_ns <= now_ns) return;
  const timespec limit{static_cast<time_t>((until_ns - now_ns) / kNsPerSecond),
                       static_cast<long>((until_ns - now_ns) % kNsPerSecond)};
  std::vector<pollfd> polls = links.descriptors();
  if (links.prepare_to_sleep()) ::ppoll(polls.data(), polls.size(), &limit, nullptr);
  links.set_signals(false);  // each one costs the router a system call
}

Status open_links(agentlib::Links& links, std::vector<agentlib::RouterAddress>& routers) {
  if (auto ok = links.share_memory(); !ok) return ok;
  std::size_t missing = 0;
  std::size_t unattached = 0;
  for (std::size_t router = 0; router < routers.size(); ++router) {
    auto ok = links.open(router);
    if (!ok && (!ok.error().retryable() || ++missing == routers.size())) return ok;
    if (!routers[router].socket.empty()) ++unattached;
  }
  const bool is_alone = routers.size() == 1;
  const std::uint64_t end_ns = monotonic_ns() + (is_alone ? kRouterPatienceNs : kNsPerSecond);
  while (unattached != 0 && monotonic_ns() < end_ns) {
    sleep_on(links, end_ns);
    std::ignore = links.follow_addresses();  // or its reports would end each sleep
    for (std::size_t router = 0; router < routers.size(); ++router)
      if (!routers[router].socket.empty()) std::ignore = links.receive(router);
    while (const auto router = links.go_on(monotonic_ns())) {
      Endpoint& address = routers[*router];
      if (std::exchange(address, links.address(*router)) == Endpoint{}) --unattached;
    }
  }
  const auto why = is_alone ? links.why_silent(0) : std::nullopt;
  return why ? Status(std::unexpected(*why)) : Status();
}

}  // namespace sluice::cli
