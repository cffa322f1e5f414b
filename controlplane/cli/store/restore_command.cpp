// restore: has the files of a backup put in place, and says what to know before the start.
#include <fmt/format.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <ranges>

#include "config/load/router_endpoints.hpp"
#include "config/os/check_run.hpp"
#include "controlplane/cli/config/router_files.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/progress.hpp"
#include "controlplane/cli/store/restorer.hpp"

namespace sluice::cli {
namespace after_restore {
namespace {

using State = RestoredPlace::State;

// Whether another host takes connections at the address that this router will announce.
bool is_original_alive(const config::Cluster& cluster) {
  const auto& endpoint = cluster.advertise;
  const auto own = config::host_addresses();
  if (!endpoint || !cluster.bind ||
      std::ranges::find(own, endpoint->address, &config::HostAddress::address) != own.end()) {
    return false;
  }
  sockaddr_in6 to{};  // an IpAddress has IPv4 in the mapped form
  to.sin6_family = AF_INET6;
  to.sin6_port = htons(endpoint->port);
  std::memcpy(&to.sin6_addr, endpoint->address.bytes.data(), sizeof to.sin6_addr);
  const UniqueFd socket(::socket(AF_INET6, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket) return false;
  if (::connect(socket.get(), reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0) return true;
  pollfd wait{.fd = socket.get(), .events = POLLOUT, .revents = 0};
  return errno == EINPROGRESS && ::poll(&wait, 1, 1000) == 1 && wait.revents == POLLOUT;
}

void load_drop_ins(Restored& done) {
  const bool are_new = std::ranges::any_of(done.places, [](const RestoredPlace& place) {
    return place.role == SavedFile::Role::kDropIn && place.state != State::kSame;
  });
  std::error_code error;
  if (!are_new || !std::filesystem::exists("/run/systemd/system", error)) return;
  auto reload = config::CheckRun::start("/bin/systemctl", {"daemon-reload"});
  const auto limit = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  if (!reload || reload->finish(limit).status != 0)
    done.warnings.emplace_back("systemd has not read the drop-ins; run: systemctl daemon-reload");
}

void add_warnings(Restored& done) {
  const auto checked = config::check(done.file);
  for (const auto& wrong : checked.diagnostics | std::views::take(config::kMaxInError))
    done.warnings.push_back("correct this before you start the router: " + to_string(wrong));
  if (!done.config.cluster.bind && !done.has_later_revocations) {
    done.warnings.emplace_back(
        "without a cluster, revocations made after the backup are lost; repeat them");
  }
  if (is_original_alive(done.config.cluster)) {
    done.warnings.emplace_back(
        "the original router seems to be still running, at the address that this router would use. "
        "Stop it first, or give this one another router.name and other addresses");
  }
}

std::string start_command(const Restored& done) {
  if (!done.config.router.kernel)
    return "sluice dev --dir " + std::filesystem::path(done.file).parent_path().string();
  return done.file == config::kDefaultPath ? "sluice setup" : "sluice setup --config " + done.file;
}

void print_text(Context& c, const BackupList& list, const Restored& done) {
  const bool is_dry = c.args.has("dry-run");
  std::string text =
      fmt::format("backup of the router {}, made {} with release {}\n", printable(list.router),
                  time_text(list.time_ns), printable(list.release));
  for (const RestoredPlace& place : done.places) {
    if (place.files.empty() && place.state != State::kOther) continue;
    text += fmt::format("{} {}",
                        place.state == State::kSame    ? "unchanged"
                        : !is_dry                      ? "restored"
                        : place.state == State::kOther ? "would replace"
                                                       : "would restore",
                        printable(place.path));
    text += place.aside.empty() ? "\n" : "; the earlier one is " + printable(place.aside) + "\n";
  }
  for (const std::string& note : done.notes)
    text += printable(note) + "\n";
  for (const std::string& warning : done.warnings)
    text += fmt::format("{}: {}\n", c.paint.warn("warning"), printable(warning));
  const std::string_view but = done.warnings.empty() ? "" : ", but see the warnings";
  c.print(text +
          (is_dry ? fmt::format("The backup is intact{}. Nothing was changed.\n", but)
                  : fmt::format("Start the router with: {}\n", printable(start_command(done)))));
}

void print_json(Context& c, const BackupList& list, const Restored& done) {
  JsonWriter json;
  json.begin_object().member("router", list.router).member("release", list.release);
  json.member("time_ns", list.time_ns).member("dry_run", c.args.has("dry-run"));
  json.member("config_file", done.file).key("places").begin_array();
  for (const RestoredPlace& place : done.places) {
    json.begin_object().member("path", place.path).member("old", place.aside);
    json.member("replaces", place.state == State::kOther).end_object();
  }
  json.end_array().list("notes", done.notes).list("warnings", done.warnings);
  c.print(json.end_object().take());
}

Result<RestoreWishes> wishes_of(const Context& c) {
  RestoreWishes wishes;
  wishes.replace = c.args.has("replace");
  wishes.only_plan = c.args.has("dry-run");
  std::error_code error;
  if (c.args.has("config")) wishes.file = std::filesystem::absolute(c.args.text("config"), error);
  if (!c.args.has("token-file")) return wishes;
  if (c.args.text("token-file") == "-" && c.args.text("FILE") == "-")
    return wrong_usage("the backup and the join token cannot both come from standard input");
  const auto text = read_join_token(c.args.text("token-file"));
  auto token = text ? config::parse_join_token(*text) : std::unexpected(text.error());
  if (!token) return std::unexpected(token.error());
  if (token->keys.empty())
    return wrong_usage(
        "--token-file: the join token has no cluster keys; run 'sluice cluster join-token' on a "
        "router of an encrypted cluster");
  if (!token->tenants.empty())
    c.environment.err("warning: only 'sluice cluster join' imports the tenants in a join token\n");
  wishes.keys = std::move(token->keys);
  return wishes;
}

}  // namespace
}  // namespace after_restore

Outcome restore_router(Context& c) {
  const auto wishes = after_restore::wishes_of(c);
  if (!wishes) return std::unexpected(wishes.error());
  ProgressLine progress(c, "checking");
  const auto backup = BackupFile::open(
      c.args.text("FILE"),
      [&](std::uint64_t done, std::uint64_t total) { progress.show(done, total); });
  progress.end();
  if (!backup) return std::unexpected(backup.error());
  auto done = restore_files(*backup, *wishes);
  if (!done) return std::unexpected(done.error());
  if (!wishes->only_plan) {
    after_restore::load_drop_ins(*done);
    after_restore::add_warnings(*done);
  } else {
    std::ranges::move(start_problems(backup->list(), &*backup), std::back_inserter(done->warnings));
  }
  (c.json ? after_restore::print_json : after_restore::print_text)(c, backup->list(), *done);
  return kDone;
}

}  // namespace sluice::cli
