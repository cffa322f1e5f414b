#include "controlplane/app/notify.hpp"

#include <fmt/format.h>
#include <systemd/sd-daemon.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

ServiceManager::ServiceManager() : is_there_(std::getenv("NOTIFY_SOCKET") != nullptr) {
  std::uint64_t microseconds = 0;
  // Frequent notifications leave almost the whole limit for a stalled disk or a paused machine.
  if (::sd_watchdog_enabled(0, &microseconds) > 0)
    watchdog_ns_ = std::min(microseconds * 1000 / 2, kNsPerSecond);
}

void ServiceManager::tell(std::string subject, std::string state) {
  if (!is_there_) return;
  errands_.post(std::move(subject), [text = std::move(state)] { ::sd_notify(0, text.c_str()); });
}

void ServiceManager::ready() {
  tell("", "READY=1\nSTATUS=" + status_);
}

void ServiceManager::reloading() {
  tell("", fmt::format("RELOADING=1\nMONOTONIC_USEC={}", monotonic_ns() / 1000));
}

void ServiceManager::stopping() {
  tell("", "STOPPING=1");
}

void ServiceManager::tick(const LinkInfo& link, std::uint64_t now_ns) {
  if (watchdog_ns_ != 0 && now_ns >= next_alive_ns_) {
    next_alive_ns_ = now_ns + watchdog_ns_;
    tell("watchdog", "WATCHDOG=1");
  }
  auto status =
      fmt::format("dataplane {}{}", to_string(link.state), link.stalled ? ", stalled" : "");
  if (status == status_) return;
  status_ = std::move(status);
  tell("", "STATUS=" + status_);
}

}  // namespace sluice::controlplane
