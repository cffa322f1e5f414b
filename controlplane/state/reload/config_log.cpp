#include "controlplane/state/reload/config_log.hpp"

#include <spdlog/spdlog.h>

#include <ranges>
#include <string>
#include <utility>

#include "config/change/lost_agents.hpp"
#include "config/load/running_rules.hpp"
#include "config/process/log.hpp"

namespace sluice::controlplane {

void log_warnings(const std::vector<config::Diagnostic>& warnings) {
  for (const auto& warning : warnings | std::views::take(config::kMaxInError))
    spdlog::warn("event=config_warning message={}", quoted_value(to_string(warning)));
  if (warnings.size() > config::kMaxInError) {
    spdlog::warn("event=config_warnings more={} remedy=\"sluice config check shows all\"",
                 warnings.size() - config::kMaxInError);
  }
}

Result<config::Config> load_again(const std::string& file, const std::string& running_rules) {
  auto checked = config::check_change(file, running_rules);
  log_warnings(checked.warnings);
  auto next = config::as_result(std::move(checked));
  if (!next) spdlog::error("event=reload_refused error={}", quoted_value(next.error().message()));
  return next;
}

void log_reload(const config::Config& now, const std::vector<config::Difference>& differences,
                std::uint64_t agents_before) {
  const auto keys = [&](config::Change change) {
    std::string text;
    for (const auto& difference : differences)
      if (difference.change == change) text += (text.empty() ? "" : ",") + difference.key;
    return text.empty() ? "nothing" : text;
  };
  spdlog::info("event=config_reloaded changed={} needs_restart={}", keys(config::Change::kLive),
               keys(config::Change::kBoot));
  const auto lost = config::lost_agents(agents_before, config::agents_in(now));
  if (lost.empty()) return;
  spdlog::warn(
      "event=most_agents_removed agents=\"{}\" remedy=\"if this is not intended, correct the "
      "configuration and reload it\"",
      lost);
}

}  // namespace sluice::controlplane
