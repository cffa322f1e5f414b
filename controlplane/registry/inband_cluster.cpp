// The checks that a registration needs because other routers may have the same agent.
#include <fmt/format.h>

#include <algorithm>

#include "agent.pb.h"
#include "controlplane/registry/inband_request.hpp"
#include "sluice/base/bytes.hpp"

namespace sluice::controlplane {

bool InBand::is_for_this_router(const Request& request, const std::string& router) const {
  if (router.size() != sizeof(IpAddress)) return false;
  const auto named = load<IpAddress>(router.data());
  return named == request.to || std::ranges::find(public_, named) != public_.end();
}

// Prevents replay: a request that was recorded at one router must not be accepted by another. Newer
// agents name the router in the request. For older agents, the router that has the agent is asked,
// because it knows the agent's latest request.
std::optional<InBand::Outcome> InBand::check_other_routers(const Request& request,
                                                           const std::string& router) {
  if (others_ == nullptr) return std::nullopt;
  if (!router.empty() && !is_for_this_router(request, router)) {
    return refuse_other_router(request, router);
  }
  const Id& id = request.envelope.source;
  const auto slot = registry_.agents().find(id);
  const bool is_here = slot != kNoIndex && !registry_.agents().at(slot).standby;
  const auto is_outdated = [&] {
    return !registry_.leases.check_time(id, request.who().timestamp_ns, request.now);
  };
  // A later request of the agent can be accepted while this one waits for the other router.
  if (request.answer && is_outdated()) return Outcome{};
  // In these cases the leases decide alone. They reject an outdated request.
  if (is_here || !others_->have(id) || is_outdated()) return std::nullopt;
  if (!request.answer) return Outcome{.asks = request.who()};
  switch (*request.answer) {
    case OtherRouters::Answer::kGiven:
      return std::nullopt;
    case OtherRouters::Answer::kOutdated:
      return refuse(request, agent::BAD_TIME,
                    "another router has accepted a later request from this agent");
    case OtherRouters::Answer::kConflict:
      return refuse_conflict(request);
    case OtherRouters::Answer::kSilent:
      if (!router.empty()) return std::nullopt;
      return refuse(request, agent::NOT_READY,
                    "the router at which the agent is registered is not responding");
  }
  return std::nullopt;
}

// Checks a standby registration. The agent remains at its first router, so no other router has to
// be asked.
std::optional<InBand::Outcome> InBand::check_standby(const Request& request,
                                                     const std::string& router) {
  if (!is_for_this_router(request, router)) return refuse_other_router(request, router);
  if (!others_->is_taken(request.envelope.source, request.envelope.tenant.get()))
    return std::nullopt;
  return refuse_conflict(request);
}

InBand::Outcome InBand::refuse_other_router(const Request& request, const std::string& router) {
  const bool is_address = router.size() == sizeof(IpAddress);
  return refuse(
      request, agent::BAD_REQUEST,
      fmt::format("the request is meant for another router; if NAT forwards {} to this router, add "
                  "that address to router.public-addresses",
                  is_address ? to_string(load<IpAddress>(router.data())) : "its address"));
}

InBand::Outcome InBand::refuse_conflict(const Request& request) {
  return refuse(request, agent::CONFLICT,
                "another router has an agent with this id in its configuration or under another "
                "tenant");
}

}  // namespace sluice::controlplane
