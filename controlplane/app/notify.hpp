// Notifies systemd of the state of the process, and feeds its watchdog. Does nothing if the process
// was not started by systemd. A message waits while systemd does not read, so another thread sends
// it. Control thread.
#pragma once

#include <cstdint>
#include <string>

#include "config/process/errands.hpp"
#include "controlplane/routing/link/link.hpp"

namespace sluice::controlplane {

class ServiceManager {
 public:
  ServiceManager();

  void ready();
  void reloading();
  void stopping();
  // Feeds the watchdog, and reports the state of the link when it has changed.
  void tick(const LinkInfo& link, std::uint64_t now_ns);

 private:
  void tell(std::string subject, std::string state);

  bool is_there_;
  std::uint64_t watchdog_ns_ = 0;  // between notifications; 0: no watchdog
  std::uint64_t next_alive_ns_ = 0;
  std::string status_ = "starting";
  Errands errands_{"systemd"};
};

}  // namespace sluice::controlplane
