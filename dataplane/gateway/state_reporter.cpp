#include "dataplane/gateway/state_reporter.hpp"

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <vector>

#include "config/os/file_stamp.hpp"
#include "dataplane/gateway/issuer.hpp"
#include "dataplane/gateway/sockets.hpp"
#include "dataplane/gateway/span_sender.hpp"
#include "sluice/link/gateway_report.hpp"

namespace sluice::gateway {
namespace reporting {
namespace {

using FileCheck = StateReporter::FileCheck;

std::string start_error(const config::Gateway& settings) {
  if (const auto tls = tls_for(settings); !tls) return tls.error().message();
  if (const auto pass = read_users_pass(settings.sign_in); !pass) return pass.error().message();
  const auto receiver = read_span_receiver(settings.traces);
  return receiver ? "" : receiver.error().message();
}

// A pipe cannot be read again. With --user, a restart can read more files than this process can.
FileCheck check_restart(const std::string& file, bool has_changed_user, const FileCheck& before) {
  std::error_code ignored;
  const auto cannot_judge = [&](const std::string& path) {
    return std::filesystem::is_other(path, ignored) ||
           (has_changed_user && ::access(path.c_str(), R_OK) != 0 && errno == EACCES);
  };
  if (!std::filesystem::exists(file, ignored) || cannot_judge(file)) return {};
  std::string stamp = config::stamp_of_files({file});
  const auto settings = config::load_gateway(file);
  if (!settings) return {{}, settings.error().message()};
  if (std::ranges::any_of(settings->files(), cannot_judge)) return {};
  stamp += config::stamp_of_files(settings->files());
  // An error may be temporary, such as a lack of file descriptors.
  if (stamp == before.stamp && before.error.empty()) return before;
  return {stamp, start_error(*settings)};
}

link::GatewayState state_of(const ServerState& server) {
  const Spans& spans = server.services.calls.spans;
  link::GatewayState state{.certificate_ends_s = server.certificate_ends_s,
                           .certificate_lasts_s = server.certificate_lasts_s,
                           .log_lost = server.log_lost(),
                           .log_waits_ns = server.log_waits_ns(),
                           .expired_pass_services = server.services.expired_passes.services(),
                           .is_attached = server.is_attached,
                           .reload_failed = server.reload_failed,
                           .certificate_is_foreign = server.certificate_is_foreign,
                           .span_receiver_is_away = spans.is_on() && spans.receiver_is_away()};
  if (const SignIn& sign_in = server.services.sign_in; sign_in.is_on()) {
    state.issuer_keys = sign_in.keys();
    state.issuer_is_away = sign_in.issuer_is_away();
    state.issuer_keys_are_unusable = sign_in.keys_are_unusable();
    state.users_pass_is_refused = sign_in.pass_is_refused();
    state.users_pass_ends_s = static_cast<std::uint32_t>(sign_in.pass_end_s());
    state.users_pass_lasts_s = static_cast<std::uint32_t>(sign_in.pass_lifetime_s());
  }
  return state;
}

link::GatewayReport::Text first_line(std::string_view text) {
  link::GatewayReport::Text line{};
  text.copy(line.data(), std::min(text.find('\n'), line.size()));
  return line;
}

UniqueFd connect_to_control_plane(const std::string& port_socket) {
  const auto address = link::gateway_report_address(port_socket);
  UniqueFd socket(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!address || !socket ||
      ::connect(socket.get(), reinterpret_cast<const sockaddr*>(&*address), sizeof *address) != 0)
    return {};
  return socket;
}

}  // namespace
}  // namespace reporting

StateReporter::StateReporter(const ServerState& server, Clock& clock, const std::string& file)
    : server_(server),
      timer_(clock, [this] { report(); }),
      delay_timer_(clock, [this] { measure_delay(); }) {
  std::error_code ignored;
  file_ = std::filesystem::absolute(file, ignored);
  std::filesystem::path port = server.settings.router;
  if (std::filesystem::is_symlink(port, ignored))
    port.replace_filename(std::filesystem::read_symlink(port, ignored));
  port_socket_ = port;
  delay_timer_.after(0);
}

void StateReporter::measure_delay() {
  constexpr std::uint64_t kPeriodNs = 100 * kNsPerMs;
  delays_.tick(monotonic_ns(), kPeriodNs);
  delay_timer_.after(kPeriodNs);
}

void StateReporter::poll_file_check() {
  if (auto checked = checker_.take()) {
    files_ = *std::move(checked);
  } else if (std::exchange(is_checking_, true)) {
    return;
  }
  checker_.begin([file = file_, has_changed_user = ::geteuid() != starting_user_,
                  before = files_](const auto&) {
    return reporting::check_restart(file, has_changed_user, before);
  });
}

void StateReporter::report() {
  timer_.after(kNsPerSecond);
  if (!socket_) socket_ = reporting::connect_to_control_plane(port_socket_);
  if (!socket_) return;
  poll_file_check();
  const config::GatewayLimits& limits = server_.settings.limits;
  // Unauthenticated connections do not count, because they are closed to make room for others.
  const std::size_t strangers = std::min(server_.connections, server_.strangers.size());
  const link::GatewayReport report{
      .state = reporting::state_of(server_),
      .connections = {server_.connections - strangers, limits.connections},
      .agents = {server_.pool.agents(), limits.agents},
      .memory_mb = {server_.pool.counters().memory >> 20, limits.memory_mb},
      .file = reporting::first_line(file_),
      .users_pass_file = reporting::first_line(server_.settings.sign_in.pass_file),
      .restart_error = reporting::first_line(files_.error),
      .delay_ns = delays_.typical_ns(monotonic_ns())};
  if (::send(socket_.get(), &report, sizeof report, MSG_NOSIGNAL) < 0 && errno != EAGAIN)
    socket_ = UniqueFd();
}

}  // namespace sluice::gateway
