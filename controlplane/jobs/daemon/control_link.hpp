// The connection to the control plane (link/jobs_link.proto). No call waits, and messages are lost
// while the control plane is down. One thread.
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

  // Does nothing if it is connected. Returns whether it is.
  bool connect();
  int fd() const noexcept { return socket_.get(); }
  void send(const link::FromDaemon& message) const;
  void request_pass(std::uint16_t tenant, const std::string& claims) const;
  std::optional<link::ToDaemon> receive();

 private:
  std::string path_;
  UniqueFd socket_;
  std::string buffer_ = std::string(128 << 10, '\0');
  bool has_warned_ = false;
};

}  // namespace sluice::jobs
