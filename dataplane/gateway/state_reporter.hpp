// Reports the gateway's state to the control plane (sluice/link/gateway_report.hpp). The main loop
// sends the reports, so they stop if it hangs. Sending never blocks, and nothing is sent to a
// control plane that does not listen. The thread `files` checks whether a restart would succeed.
// Call this class from the main thread only.
#pragma once

#include <unistd.h>

#include <string>

#include "dataplane/gateway/http/server_state.hpp"
#include "dataplane/gateway/side_thread.hpp"
#include "sluice/base/delay_watch.hpp"

namespace sluice::gateway {

class StateReporter {
 public:
  struct FileCheck {
    // The files are read again only after an error, or when this fingerprint of them has changed.
    std::string stamp;
    std::string error;  // If a restart would fail, this text says why.
  };

  // Construct this before the process changes its user.
  StateReporter(const ServerState& server, Clock& clock, const std::string& file);

  // Sends a report now, and then once a second.
  void report();

 private:
  // Takes the result of a finished check of the files, and starts the next one.
  void poll_file_check();
  // Measures how late the main loop runs a timer.
  void measure_delay();

  const ServerState& server_;
  std::string file_;  // This is the absolute path of the configuration file.
  // The control plane's address derives from this path of the router's port.
  std::string port_socket_;
  const uid_t starting_user_ = ::geteuid();
  UniqueFd socket_;
  Timer timer_;
  Timer delay_timer_;
  DelayWatch delays_;
  FileCheck files_;
  bool is_checking_ = false;
  SideThread<FileCheck> checker_{"files"};
};

}  // namespace sluice::gateway
