// Starts and ends packet captures for `sluice port capture` (sluice/link/capture.hpp), at most one
// per port. A bond is captured on its members, where LACP frames are visible. A capture follows its
// port through device resets. Manager thread; it never waits for a command, a worker or a driver.
// Destroy the server after the workers have stopped.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "dataplane/io/ports.hpp"
#include "dataplane/table/readers.hpp"
#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/link/capture.hpp"

namespace sluice::dataplane {

class CaptureServer {
 public:
  // Arranges for serve() to be called when the descriptor becomes readable (edge-triggered).
  using Watch = std::function<Status(int fd)>;

  CaptureServer(Ports& ports, Readers& workers, unsigned first_lcore);
  ~CaptureServer();
  CaptureServer(const CaptureServer&) = delete;
  CaptureServer& operator=(const CaptureServer&) = delete;

  // Call this once the process has taken over the ports. A failure is only logged.
  void listen(Watch watch);
  void serve();
  // Follows changes of the ports, and frees the captures that have ended. Call this in every turn.
  void follow_ports();

 private:
  struct Capture;

  void accept_all();
  void read_from(Capture& capture);
  Status start(Capture& capture, const link::CaptureRequest& request, int memory_file);
  OpenPort* port_of(const Capture& capture) const;
  Status attach(Capture& capture) const;
  void end(Capture& capture, std::string_view reason) const;
  bool can_free(Capture& capture) const;

  Ports& ports_;
  Readers& workers_;
  unsigned first_lcore_;
  std::string path_;
  Watch watch_;
  UniqueFd listener_;
  std::vector<std::unique_ptr<Capture>> captures_;
};

}  // namespace sluice::dataplane
