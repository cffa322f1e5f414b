// Runs sluice-jobs: the calling thread handles the router and the control plane, and a second
// thread runs the database's tasks. SIGTERM and SIGINT must be blocked in all threads.
#pragma once

#include <string>
#include "sluice/base/result.hpp"

namespace sluice::jobs {

// Returns after a signal, or if the database can never be used. `signals` is a signalfd. `socket`
// is the path of the control plane's socket.
Status run_daemon(const std::string& socket, int signals);

}  // namespace sluice::jobs
