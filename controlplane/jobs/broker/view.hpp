// Answers the control plane's read-only questions about jobs, which the console asks. A reply never
// contains a payload, checkpoint or result, and fits into one packet of the link. Use it from the
// broker's thread.
#pragma once

#include <cstdint>
#include <string_view>
#include "controlplane/jobs/broker/broker.hpp"

namespace sluice::jobs {

struct VisibleTexts {
  bool keys = false;
  bool errors = false;  // A handler's error message can quote the payload.
};

// Runs the operation `status` or `list` as the tenant's operator, and rejects all others.
void view_jobs(Broker& broker, std::uint16_t tenant, std::string_view request, VisibleTexts visible,
               OnReply on_reply);

}  // namespace sluice::jobs
