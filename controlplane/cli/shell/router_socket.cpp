#include "controlplane/cli/shell/router_socket.hpp"

#include <chrono>
#include <filesystem>
#include <set>
#include <system_error>

#include "config/change/candidate.hpp"
#include "config/config.hpp"
#include "controlplane/cli/shell/client.hpp"
#include "sluice/base/text.hpp"

namespace sluice::cli {
namespace router_socket {
namespace {

constexpr std::size_t kRevisionsTried = 10;
constexpr std::chrono::seconds kAnswerTakes{10};

// Returns the lines of one top-level section, so that an error elsewhere does not hide it.
std::string lines_of_section(std::string_view text, const std::string& name) {
  std::string lines;
  for (bool is_inside = false; !text.empty();) {
    const std::string_view line = cut(text, '\n');
    if (!line.empty() && line.front() != ' ' && line.front() != '#')
      is_inside = line.starts_with(name + ':');
    if (is_inside) lines.append(line).push_back('\n');
  }
  return lines;
}

std::string setting_in(std::string_view text, const config::KeyPath& key) {
  std::string lines = lines_of_section(text, key.front());
  if (lines.empty() && text.contains(key.back())) lines = text;  // for example JSON
  const auto document = config::document_of(lines, {});
  const config::Node* const value = document ? config::find_value(*document, key) : nullptr;
  return value != nullptr ? value->text : std::string();
}

std::string socket_in(std::string_view text) {
  if (std::string socket = setting_in(text, {"api", "socket"}); !socket.empty()) return socket;
  const std::string run_dir = setting_in(text, {"router", "run-dir"});
  return run_dir.empty() ? run_dir : run_dir + "/api.sock";
}

bool is_same_file(const std::filesystem::path& reported, const std::filesystem::path& file) {
  namespace fs = std::filesystem;
  std::error_code ignored;
  return fs::weakly_canonical(reported, ignored) ==
         fs::weakly_canonical(fs::absolute(file, ignored), ignored);
}

// A control plane that was started with a relative path can only report that path. This is enough
// unless the socket is the default one, at which the machine's own router may answer.
bool serves(const std::string& socket, const std::string& file, bool is_default) {
  Client client(socket, kAnswerTakes);
  const auto status = client.call(api::StatusRequest{});
  if (!status) return !is_default && status.error().code() == ErrorCode::kTimeout;
  const std::filesystem::path reported = status->control_plane().config_file();
  if (reported.is_absolute()) return is_same_file(reported, file);
  return !is_default && reported.filename() == std::filesystem::path(file).filename();
}

}  // namespace
}  // namespace router_socket

std::optional<std::string> socket_serving(const std::string& file,
                                          const std::string& default_socket,
                                          std::string_view new_text) {
  using router_socket::socket_in;
  const config::History history(file);
  std::set<std::string> sockets{socket_in(history.text().value_or("")), socket_in(new_text),
                                default_socket};
  for (const std::uint32_t number : history.newest(router_socket::kRevisionsTried))
    if (const auto revision = history.read(number)) sockets.insert(socket_in(revision->text));
  for (const std::string& socket : sockets)
    if (router_socket::serves(socket, file, socket == default_socket)) return socket;
  return std::nullopt;
}

}  // namespace sluice::cli
