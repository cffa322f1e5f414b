// Reports what the agents lose if their program exits without closing them, because the senders of
// waiting messages already have a confirmation. The report comes after all exit handlers and static
// destructors, which may still use or close an agent. Any thread.
#pragma once

#include <memory>

namespace sluice::agentlib {

class Core;

// Includes the agent in the report for as long as it exists and is open.
void report_at_exit(const std::shared_ptr<Core>& agent);

}  // namespace sluice::agentlib
