// Holds the counts of durable jobs for each destination service, for the call statistics. Any
// thread may use this file.
#pragma once

#include <algorithm>
#include <map>

#include "controlplane/delivery/calls/stats_messages.hpp"

namespace sluice::calls {

struct JobBacklogs {
  std::map<ServiceKey, stats::Jobs> services;
};

// The daemon, the routers and the API each have their own message with these fields.
void add_jobs(const auto& from, auto& to) {
  to.set_waiting(to.waiting() + from.waiting());
  to.set_running(to.running() + from.running());
  to.set_failed(to.failed() + from.failed());
  to.set_oldest_s(std::max(to.oldest_s(), from.oldest_s()));
  to.set_stalled(to.stalled() || from.stalled());
}

}  // namespace sluice::calls
