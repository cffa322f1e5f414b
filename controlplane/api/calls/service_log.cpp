#include "controlplane/api/calls/service_log.hpp"

#include <spdlog/spdlog.h>

#include "config/process/log.hpp"
#include "controlplane/api/health/table.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

void ServiceLog::tick(bool has_suspects) {
  if (is_running_.load(std::memory_order_acquire) || (!has_suspects && told_.empty())) return;
  is_running_.store(true, std::memory_order_relaxed);  // starting the thread publishes it
  thread_ = std::jthread([this] {
    survey();
    is_running_.store(false, std::memory_order_release);
  });
}

void ServiceLog::survey() {
  constexpr std::size_t kMostKept = 100;
  const api::ListServicesReply troubled = calls::troubled_services(ask_);
  const auto may_log = [&](const Key& key) {
    return lines_.allow(static_cast<std::uint16_t>(std::get<0>(key)), monotonic_ns());
  };
  std::map<Key, std::string_view> now;
  for (const api::ServiceRow& service : troubled.services()) {
    const Key key{service.tenant(), service.kind(), service.name()};
    const auto before = told_.extract(key);
    const std::string_view event = health::problem_name(service);
    const bool is_told = !before.empty() && before.mapped() == event;
    if (!is_told && !may_log(key)) continue;  // the next survey tries again
    now.emplace(key, event);
    if (is_told) continue;
    spdlog::warn("event={} service={} tenant={} problem={} callers={}", event,
                 quoted_value(service.name()), service.tenant(), quoted_value(service.problem()),
                 quoted_value(health::failing_callers(service)));
  }
  // A service may still have its problem if a full list leaves it out, or a router is silent.
  constexpr unsigned kMostSilentSurveys = 30;  // After these, the router is probably down.
  silent_surveys_ = troubled.coverage().silent_routers().empty() ? 0 : silent_surveys_ + 1;
  const bool is_whole = silent_surveys_ == 0 || silent_surveys_ > kMostSilentSurveys;
  for (const auto& [key, event] : told_) {
    if (!is_whole && now.size() < kMostKept) {
      now.emplace(key, event);
      continue;
    }
    if (troubled.more() || !may_log(key)) continue;
    spdlog::info("event=service_problem_ended service={} tenant={}", quoted_value(std::get<2>(key)),
                 std::get<0>(key));
  }
  told_ = std::move(now);
}

}  // namespace sluice::controlplane
