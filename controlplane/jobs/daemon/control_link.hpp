// Connects the daemon to the control plane's Unix socket (link/jobs_link.proto). No call waits, and
// messages are lost while the control plane is down. Use it from one thread only.
#pragma once

#include <jobs_link.pb.h>
#include <cstdint>
#include <optional>
#include <string>
#include "sluice/base/unique_fd.hpp"

namespace sluice::jobs {

class ControlLink {
 public:
  explicit ControlLink(std::string path) : path_(std::move(path)) {}

  // Tries to connect if necessary, and returns whether the link is connected.
  bool connect();
  int fd() const noexcept { return socket_.get(); }
  void send(const link::FromDaemon& message) const;
  // Asks for a job pass with a submitter's claims, or for the daemon's own pass in the tenant if
  // `claims` is empty. The answer arrives through receive().
  void request_pass(std::uint16_t tenant, const std::string& claims) const;
  // Returns nullopt if no message is waiting. An error closes the connection.
  std::optional<link::ToDaemon> receive();

 private:
  std::string path_;
  UniqueFd socket_;
  std::string buffer_ = std::string(128 << 10, '\0');
  bool has_warned_ = false;  // The current outage has been logged.
};

}  // namespace sluice::jobs
