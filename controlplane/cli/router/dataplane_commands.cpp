// dataplane replace: starts the installed dataplane beside the running one, which it replaces
#include <fmt/format.h>
#include <signal.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <cstring>
#include <fstream>
#include <string>
#include <string_view>

#include "config/config.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/progress.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::cli {
namespace {

constexpr std::uint64_t kLongestNs = 90 * kNsPerSecond;
constexpr auto kPause = std::chrono::milliseconds(50);

// Returns a field of /proc/<pid>/status; empty: there is no such process.
std::string field_of(pid_t pid, std::string_view name) {
  std::ifstream status(fmt::format("/proc/{}/status", pid));
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with(name)) return line.substr(name.size());
  }
  return {};
}

// Whether this process is a dataplane that can be replaced. Such a dataplane blocks SIGUSR2 and
// waits for it; the signal would end a dataplane of release 0.1.0. The name is checked because a
// dataplane in another container reports the process id that it has there, which may belong to
// another program here.
bool can_be_replaced(pid_t pid) {
  constexpr std::string_view kName = "sluice-dataplan";  // the kernel keeps 15 characters
  if (field_of(pid, "Name:\t") != kName) return false;
  const auto blocked = field_of(pid, "SigBlk:\t");
  std::uint64_t signals = 0;
  std::from_chars(blocked.data(), blocked.data() + blocked.size(), signals, 16);
  return (signals >> (SIGUSR2 - 1) & 1) != 0;
}

bool has_ended(pid_t pid) {
  const auto state = field_of(pid, "State:\t");
  return state.empty() || state.starts_with('Z');
}

// Whether the new dataplane forwards. It connects to the control plane earlier, and begins to
// forward when the old dataplane has ended.
bool is_replaced(const Result<api::StatusReply>& now, std::uint64_t old_instance, pid_t old_pid) {
  return now && now->has_dataplane() && now->dataplane().instance() != old_instance &&
         now->link().state() == api::LINK_READY && has_ended(old_pid);
}

std::string first_line(const std::string& file) {
  std::ifstream in(file);
  std::string line;
  std::getline(in, line);
  return line;
}

}  // namespace

Outcome dataplane_replace(Context& c) {
  const auto before = c.client.call(api::StatusRequest{});
  if (!before) return std::unexpected(before.error());
  if (!before->has_dataplane()) {
    return fail(ErrorCode::kUnavailable,
                "no dataplane is connected; run: systemctl restart sluice-dataplane");
  }
  const auto pid = static_cast<pid_t>(before->dataplane().pid());
  if (!can_be_replaced(pid)) {
    return fail(ErrorCode::kUnsupported,
                fmt::format("the running dataplane (pid {}) is from an earlier release or runs in "
                            "another container; run: systemctl restart sluice-dataplane",
                            pid));
  }
  const auto config = config::load(before->control_plane().config_file(), config::Files::kSkip);
  if (!config) return std::unexpected(config.error());
  const std::string refusal = config->router.run_dir + "/dataplane.refusal";
  ::unlink(refusal.c_str());
  if (::kill(pid, SIGUSR2) != 0) {
    return fail(ErrorCode::kPermissionDenied,
                fmt::format("cannot signal the dataplane (pid {}): {}; run: sudo sluice dataplane "
                            "replace",
                            pid, std::strerror(errno)));
  }
  const std::uint64_t start_ns = monotonic_ns();
  ProgressLine progress(c, "waiting for");
  while (monotonic_ns() - start_ns < kLongestNs) {
    const auto now = c.client.call(api::StatusRequest{});
    if (is_replaced(now, before->dataplane().instance(), pid)) {
      progress.end();
      c.print(c.json ? JsonWriter()
                           .begin_object()
                           .member("old_pid", std::uint64_t{before->dataplane().pid()})
                           .member("new_pid", std::uint64_t{now->dataplane().pid()})
                           .end_object()
                           .take()
                     : fmt::format("dataplane {} has replaced {}\n", now->dataplane().pid(), pid));
      return kDone;
    }
    if (const auto why = first_line(refusal); !why.empty())
      return fail(ErrorCode::kUnavailable, "the running dataplane continues: " + why);
    progress.say("the new dataplane");
    c.environment.sleep(kPause);
  }
  return fail(ErrorCode::kTimeout,
              "the dataplane was not replaced; run: journalctl -u sluice-dataplane");
}

}  // namespace sluice::cli
