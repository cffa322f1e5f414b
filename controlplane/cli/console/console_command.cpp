// console: serves the pages until it is stopped
#include <fmt/format.h>
#include <pthread.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <filesystem>

#include "config/load/read_socket.hpp"
#include "config/os/private_file.hpp"
#include "config/os/read_file.hpp"
#include "controlplane/cli/console/site.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "sluice/base/random.hpp"
#include "sluice/base/text.hpp"
#include "sluice/base/text_file.hpp"

namespace sluice::cli {
namespace web {
namespace {

constexpr const char* kUnitSecret = "/var/lib/sluice-console/secret";

std::string new_secret() {
  return hex_of(random_bytes<16>());
}

Result<std::string> secret_in(const std::string& file) {
  constexpr std::size_t kShortest = 16;
  constexpr std::size_t kLongest = 256;
  auto text = config::read_file(file, kMaxSecretFileBytes);
  if (!text) return text;
  const auto lines = value_lines(*text);
  *text = lines.size() == 1 ? lines[0].text : "";
  const auto fits_a_link = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("-_.+/=").contains(c);
  };
  if (text->size() >= kShortest && text->size() <= kLongest &&
      std::ranges::all_of(*text, fits_a_link)) {
    return text;
  }
  return fail(ErrorCode::kInvalidArgument,
              fmt::format("{} must have {} to {} letters, digits and -_.+/= on one line; delete it "
                          "to get a new secret",
                          file, kShortest, kLongest),
              ErrorSource::kConfig);
}

Result<std::string> secret_for(const Invocation& args) {
  if (args.has("link") && !args.has("secret-file")) {
    auto secret = secret_in(kUnitSecret);
    if (secret) return secret;
    return fail(ErrorCode::kNotFound,
                secret.error().message() +
                    "; run this as root, after: systemctl enable --now sluice-console");
  }
  if (!args.has("secret-file")) return new_secret();
  const std::string file = args.text("secret-file");
  if (!args.has("link") && ::access(file.c_str(), F_OK) != 0) {
    if (auto made = config::create_private_file(file, new_secret() + "\n"); !made)
      return std::unexpected(made.error());
  }
  return secret_in(file);
}

// Below the prefix of an installed command; in a build directory, a link leads to the source.
Result<std::string> find_pages() {
  namespace fs = std::filesystem;
  std::error_code error;
  const fs::path programs = fs::read_symlink("/proc/self/exe", error).parent_path();
  const fs::path installed = programs.parent_path() / "share/sluice/console";
  for (const fs::path& folder : {programs / "console-pages", installed})
    if (fs::exists(folder / "index.html", error)) return folder.string();
  return fail(ErrorCode::kNotFound,
              fmt::format("the console's web pages are missing from {}; install the package sluice",
                          installed.string()));
}

// --socket may also name the read-only socket itself.
std::string read_socket_for(const std::string& socket) {
  const std::string beside = config::read_socket_of(socket);
  return config::is_read_socket(socket) && ::access(beside.c_str(), F_OK) != 0 ? socket : beside;
}

// A secret from a file lasts, so it stays out of logs.
void print_link(Context& c, std::uint16_t port, const std::string& secret) {
  std::string link =
      c.args.has("url") ? c.args.text("url") : fmt::format("http://127.0.0.1:{}", port);
  if (!link.ends_with('/')) link += '/';
  const bool whole = !c.args.has("secret-file") || c.args.has("link") || c.environment.terminal;
  if (whole) link += "#secret=" + secret;
  if (c.json) {
    c.print(JsonWriter(false).begin_object().member("link", link).end_object().take());
  } else {
    c.print(link + "\n");
  }
  if (!whole) c.environment.err("the same command with --link prints the link with its secret\n");
}

// Blocks the signals that end the console, for threads that start later, too.
sigset_t hold_signals() {
  sigset_t signals;
  ::sigemptyset(&signals);
  ::sigaddset(&signals, SIGINT);
  ::sigaddset(&signals, SIGTERM);
  ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  return signals;
}

Outcome serve(Context& c, SiteOptions options, std::uint16_t port) {
  const std::string socket = read_socket_for(c.client.socket());
  // A control plane that is not there may still come, and the first page says that it is missing.
  if (auto ok = check_socket(socket); !ok) {
    if (!ok.error().retryable()) return std::unexpected(ok.error());
    const bool is_older = socket != c.client.socket() && check_socket(c.client.socket());
    c.environment.err(fmt::format(
        "warning: {}\n", is_older ? "the control plane has no read-only socket; if it runs an "
                                    "earlier release, restart it, otherwise see its log"
                                  : printable(ok.error().message())));
  }
  std::vector<std::string> program = {"sluice"};
  if (c.args.has("socket") || c.args.has("config"))
    program.insert(program.end(), {"--socket", c.client.socket()});
  const sigset_t signals = hold_signals();
  const std::string secret = options.secret;
  Queries queries(socket, std::move(program), c.environment);
  Sampler sampler(socket);
  const Site site(std::move(options), queries, sampler);
  const auto server = HttpServer::create(port, std::bind_front(&Site::answer, &site));
  if (!server) return std::unexpected(server.error());
  sampler.sample_after({});
  print_link(c, (*server)->port(), secret);
  ::sd_notify(0, "READY=1");
  if (c.environment.terminal)
    c.environment.err("open this link in a browser; Ctrl-C stops the console\n");
  // A little later than an open page would ask.
  constexpr std::chrono::milliseconds kWithoutPage{1200};
  constexpr timespec kPause{.tv_sec = 0, .tv_nsec = 300'000'000};
  while (c.can_print() && ::sigtimedwait(&signals, nullptr, &kPause) < 0)
    sampler.sample_after(kWithoutPage);
  return kDone;
}

}  // namespace
}  // namespace web

Outcome console(Context& c) {
  if (c.args.number("port") > UINT16_MAX) return wrong_usage("--port must be 0 to 65535");
  const auto port = static_cast<std::uint16_t>(c.args.number("port"));
  web::SiteOptions options;
  for (const std::string& url : c.args.all("url")) {
    auto origin = web::origin_of(url);
    if (!origin) return std::unexpected(origin.error());
    options.origins.push_back(std::move(*origin));
  }
  auto secret = web::secret_for(c.args);
  if (!secret) return std::unexpected(secret.error());
  if (c.args.has("link")) {
    web::print_link(c, port, *secret);
    return kDone;
  }
  auto pages = web::find_pages();
  if (!pages) return std::unexpected(pages.error());
  options.secret = std::move(*secret);
  options.pages = std::move(*pages);
  return web::serve(c, std::move(options), port);
}

}  // namespace sluice::cli
