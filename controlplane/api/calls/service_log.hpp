// Logs when a service gets a problem, and when that ends. A survey waits for the other routers, so
// it has a thread; and it is made only while this router's own callers have trouble, so a healthy
// cluster exchanges nothing for it.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <string>
#include <thread>
#include <tuple>
#include <utility>

#include "controlplane/api/calls/call_survey.hpp"
#include "controlplane/registry/shares.hpp"

namespace sluice::controlplane {

class ServiceLog {
 public:
  explicit ServiceLog(calls::AskRouters ask) : ask_(std::move(ask)) {}

  // Call this every few seconds, on the control thread.
  void tick(bool has_suspects);
  // Waits for the survey, which waits for the control thread. So call it on another one, after the
  // last tick().
  void stop() { thread_ = {}; }

 private:
  using Key = std::tuple<std::uint32_t, int, std::string>;  // tenant, kind and name
  void survey();

  calls::AskRouters ask_;
  // While it is set, the members below belong to the thread. Its release store pairs with the
  // acquire load in tick().
  std::atomic<bool> is_running_{false};
  std::map<Key, std::string_view> told_;
  unsigned silent_surveys_ = 0;
  TenantLines lines_{40, kNsPerSecond};
  std::jthread thread_;
};

}  // namespace sluice::controlplane
