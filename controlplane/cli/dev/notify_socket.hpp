// Receives the sd_notify(3) messages of one child of `sluice dev`. Messages from other users are
// ignored. Each message raises SIGIO, which the process must have blocked. Main thread only.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::cli::dev {

class NotifySocket {
 public:
  static Result<NotifySocket> create();

  // Returns the value for the child's NOTIFY_SOCKET variable.
  const std::string& address() const noexcept { return address_; }
  // Appends the name and value of each assignment that has arrived, without blocking.
  void receive(std::vector<std::pair<std::string, std::string>>& assignments) const;

 private:
  NotifySocket(UniqueFd socket, std::string address)
      : socket_(std::move(socket)), address_(std::move(address)) {}

  UniqueFd socket_;
  std::string address_;
};

}  // namespace sluice::cli::dev
