// Notifies systemd (sd_notify) when the dataplane is ready or stopping, and regularly that it is
// alive. Does nothing unless systemd started the process. Manager thread; alive() never blocks.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>

#include "config/process/errands.hpp"

namespace sluice::dataplane {

class ServiceManager {
 public:
  ServiceManager();

  void ready(const std::string& status) const;
  void stopping() const;
  // Notifies systemd that another process is the service from now on, because this one ends.
  void replaced_by(pid_t pid) const;
  // Notifies systemd's watchdog if the interval has passed.
  void alive(std::uint64_t now_ns);

 private:
  std::uint64_t period_ns_ = 0;  // between watchdog notifications; 0: no watchdog
  std::uint64_t next_ns_ = 0;
  Errands errands_{"watchdog"};  // the message waits if systemd does not read
};

}  // namespace sluice::dataplane
