// Lines of the log that come by the thousand, such as a gateway's record of calls. They are written
// whatever log.level is. Any thread.
#pragma once

#include <string_view>

namespace sluice {

// Logs events of the level info, each with its line end, in few writes. Never waits; lines for
// which the log has no room are counted like others.
void log_records(std::string_view events);

}  // namespace sluice
