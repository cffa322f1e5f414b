// Metrics of durable jobs. Only the router of the active sluice-jobs has values.
// Any thread.
#pragma once

#include "controlplane/api/metrics/family.hpp"
#include "jobs_link.pb.h"

namespace sluice::controlplane {

void collect_jobs(const jobs::link::Report& report, Families& families);

}  // namespace sluice::controlplane
