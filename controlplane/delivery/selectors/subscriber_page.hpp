// One reply to a query for a record's subscribers, while this router and the others add to it.
// Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "agent.pb.h"
#include "sluice/wire/subscribers.hpp"

namespace sluice::controlplane {

struct SubscriberPage {
  std::vector<SubscriberMatch> matches;
  std::optional<SmallFilter> fields = SmallFilter();  // is nullopt if a router grants no leases
  std::vector<std::string> silent;
  std::string next;
  bool is_stalled = false;

  agent::ResolveReply leased_reply() const;
  // For a publisher that knows no groups. `random` chooses one member of each.
  agent::ResolveReply plain_reply(std::uint64_t random) const;
};

}  // namespace sluice::controlplane
