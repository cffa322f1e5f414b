#include "controlplane/cli/config/this_router.hpp"

#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "config/change/effects.hpp"
#include "config/change/next_start.hpp"
#include "config/os/users.hpp"
#include "controlplane/cli/config/router_network.hpp"
#include "controlplane/cli/shell/router_socket.hpp"

namespace sluice::cli {
namespace {

bool names_large_files(const std::string& text, const std::string& file) {
  constexpr std::uintmax_t kLargeBytes = 1 << 20;
  const config::Checked checked = config::check_text(text, file, config::Files::kSkip);
  return std::ranges::any_of(config::named_files(checked.config), [&](const std::string& name) {
    std::error_code error;
    const auto bytes = std::filesystem::file_size(config::beside_configuration(file, name), error);
    return !error && bytes > kLargeBytes;
  });
}

}  // namespace

Result<ThisRouter> find_router(Context& c, std::string_view new_text) {
  const std::string usual =
      c.args.has("config") ? c.args.text("config") : c.environment.default_config;
  auto status = c.client.call(api::StatusRequest{});
  if (!status && status.error().code() == ErrorCode::kUnavailable && !c.args.has("socket")) {
    auto socket = socket_serving(usual, c.environment.default_socket, new_text);
    if (!socket) return ThisRouter{usual, false, false};
    c.client.use_socket(std::move(*socket));
    status = c.client.call(api::StatusRequest{});
  }
  if (!status) return std::unexpected(status.error());
  const std::string& file = status->control_plane().config_file();
  return ThisRouter{file.starts_with('/') ? file : usual, true, status->has_cluster()};
}

Result<std::string> settings_in_effect(Client& client) {
  api::ShowConfigRequest request;
  request.set_json(true);
  const auto reply = client.call(request);
  if (!reply) return std::unexpected(reply.error());
  return config::loadable_settings(reply->text());
}

Status check_next_start(const Context& c, const config::Candidate& candidate) {
  const RouterNetwork network(c.client.socket());
  if (!network.is_reached()) return {};
  return config::check_next_start(candidate.base, candidate.text);
}

std::vector<std::string> obstacles(const Context& c, const config::History& history,
                                   const config::Candidate& candidate, bool is_running) {
  std::vector<std::string> found;
  const auto checked = config::with_sizes_required(
      config::check_text(candidate.text, history.file(), config::Files::kRead));
  for (const auto& diagnostic : checked.diagnostics)
    found.push_back(
        printable((diagnostic.key.empty() ? "" : diagnostic.key + ": ") + diagnostic.message));
  if (!found.empty() || !is_running) return found;
  if (const auto ok = check_next_start(c, candidate); !ok) found.push_back(ok.error().message());
  return found;
}

void warn_of_obstacles(const Context& c, const config::History& history,
                       const config::Candidate& candidate) {
  if (names_large_files(candidate.text, history.file())) return;
  const bool is_running = check_socket(c.client.socket()).has_value();
  for (const std::string& error : obstacles(c, history, candidate, is_running))
    c.environment.err("fix before a commit: " + error + "\n");
}

std::string kernel_user() {
  return config::user_text(::geteuid(), config::login_of(::getpid(), ::geteuid()));
}

std::string author_name() {
  std::string name;
  const char* const before_sudo = std::getenv("SUDO_USER");
  if (before_sudo != nullptr) name = before_sudo;
  std::array<char, 16384> buffer;
  passwd entry{};
  passwd* found = nullptr;
  if (name.empty() && ::getpwuid_r(::getuid(), &entry, buffer.data(), buffer.size(), &found) == 0 &&
      found != nullptr) {
    name = found->pw_name;
  }
  if (name.empty()) name = std::to_string(::getuid());
  if (::ttyname_r(STDIN_FILENO, buffer.data(), buffer.size()) != 0) return name;
  std::string_view terminal = buffer.data();
  if (terminal.starts_with("/dev/")) terminal.remove_prefix(5);
  return name.append(" on ").append(terminal);
}

}  // namespace sluice::cli
