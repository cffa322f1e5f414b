#include "controlplane/cli/dev/jobs.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "config/change/history.hpp"
#include "config/os/check_run.hpp"
#include "config/os/dev_notice.hpp"
#include "controlplane/cli/dev/files.hpp"
#include "controlplane/cli/dev/router.hpp"
#include "controlplane/cli/setup/system.hpp"
#include "controlplane/cli/shell/client.hpp"
#include "controlplane/cli/shell/text.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::cli::dev {
namespace {

constexpr const char* kJobsProgram = "sluice-jobs";

// Returns whether the file has changed.
Result<bool> write_jobs_settings(const Folder& folder, std::uint16_t tenant) {
  config::History history(folder.file(kRouterFile));
  const auto lock = history.lock();
  const auto text = lock ? history.text() : std::unexpected(lock.error());
  const auto next = text ? with_jobs(*text, folder, tenant) : text;
  if (!next) return std::unexpected(next.error());
  if (*next == *text) return false;
  if (auto ok = history.check_settled(); !ok) return std::unexpected(ok.error());
  const auto revision = history.replace(
      {.revision = {
           .time_ns = realtime_ns(), .by = "sluice dev", .how = "first job", .text = *next}});
  if (!revision) return std::unexpected(revision.error());
  return true;
}

}  // namespace

void JobsLauncher::resume() {
  const auto config = config::load(folder_.file(kRouterFile), config::Files::kSkip);
  if (!config || std::ranges::none_of(config->tenants, &config::Tenant::jobs)) return;
  const Status installed = check_installed(kJobsProgram, kJobsProgram);
  warn_of(installed ? start() : installed);
}

void JobsLauncher::handle_notifications() {
  for (const auto& [name, value] : processes_.take_notifications("controlplane")) {
    if (name != config::kJobsWanted) continue;
    Status ok = check_installed(kJobsProgram, kJobsProgram);
    if (ok) ok = enable(static_cast<std::uint16_t>(setup::number_in(value)));
    warn_of(ok ? start() : ok);
  }
}

Status JobsLauncher::enable(std::uint16_t tenant) const {
  const auto is_changed = write_jobs_settings(folder_, tenant);
  if (!is_changed) return std::unexpected(is_changed.error());
  if (!*is_changed && is_started_) return {};
  const auto config = config::load(folder_.file(kRouterFile), config::Files::kSkip);
  if (!config) return std::unexpected(config.error());
  const auto reply =
      Client(config->api.socket, std::chrono::seconds(10)).call(api::ReloadConfigRequest{});
  return reply ? Status() : fail(reply.error(), "restart 'sluice dev'");
}

Status JobsLauncher::start() {
  if (is_started_) return {};
  // SIGINT does not wait for running attempts, which resume at the next start.
  Status ok = processes_.start({.name = "jobs",
                                .words = {config::path_of_program(kJobsProgram), "--socket",
                                          folder_.run_dir() + "/jobs.sock"},
                                .end_signal = SIGINT});
  is_started_ = ok.has_value();
  return ok;
}

void JobsLauncher::warn_of(const Status& outcome) {
  if (outcome || outcome.error().message() == last_warning_) return;
  last_warning_ = outcome.error().message();
  print_error_(fmt::format("warning: jobs are unavailable: {}\n", printable_lines(last_warning_)));
}

}  // namespace sluice::cli::dev
