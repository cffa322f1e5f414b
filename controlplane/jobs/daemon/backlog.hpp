// Summarises the stored jobs for the control plane's metrics and problems. Use it from one thread
// only.
#pragma once

#include <jobs_link.pb.h>
#include "controlplane/jobs/broker/broker.hpp"

namespace sluice::jobs {

void add_backlog(const Broker::Leadership& leadership, link::Report& report);

}  // namespace sluice::jobs
