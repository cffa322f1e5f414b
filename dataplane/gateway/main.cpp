// sluice-gateway: HTTP and WebSocket for agents that cannot send UDP to a router.
#include <fmt/format.h>
#include <getopt.h>
#include <unistd.h>

#include <cerrno>

#include "config/check_record.hpp"
#include "config/process/arguments.hpp"
#include "config/process/hangup.hpp"
#include "config/process/log.hpp"
#include "config/process/service.hpp"
#include "dataplane/gateway/certificate.hpp"
#include "dataplane/gateway/check_token.hpp"
#include "dataplane/gateway/issuer.hpp"
#include "dataplane/gateway/server.hpp"
#include "dataplane/gateway/sockets.hpp"
#include "dataplane/gateway/span_sender.hpp"
#include "sluice/agent/local_port.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/base/version.hpp"

namespace sluice::gateway {
namespace {

constexpr std::string_view kUsage =
    "usage: sluice-gateway [--config FILE] [--check | --check-token] [--user NAME] [--pid-file "
    "FILE]\n"
    "\n"
    "  -c, --config FILE    configuration file, default /etc/sluice/gateway.yaml\n"
    "      --check          check the configuration and the certificate, and exit\n"
    "      --tsv            with --check: print tab-separated records for programs\n"
    "      --check-token    say how the token on standard input would be treated, and exit\n"
    "      --user NAME      without systemd: become this user once the ports are open\n"
    "      --pid-file FILE  without systemd: lock this file, and write the process id into it\n"
    "  -V, --version        print the version\n"
    "  -h, --help           print this help\n"
    "\n"
    "SIGHUP reloads the configuration and certificate. SIGTERM lets open calls finish.\n";

struct Options {
  std::string file{config::kDefaultGatewayPath};
  bool only_checks = false;
  bool tsv = false;
  bool checks_token = false;
  std::string user;
  std::string pid_file;
};

// Returns the exit status if there is nothing more to do.
std::optional<int> read_options(int argc, char** argv, Options& options) {
  static constexpr option kOptions[] = {{"config", required_argument, nullptr, 'c'},
                                        {"check", no_argument, nullptr, 'k'},
                                        {"check-token", no_argument, nullptr, 't'},
                                        {"user", required_argument, nullptr, 'u'},
                                        {"pid-file", required_argument, nullptr, 'p'},
                                        {"version", no_argument, nullptr, 'V'},
                                        {"help", no_argument, nullptr, 'h'},
                                        {"tsv", no_argument, nullptr, 's'},
                                        {nullptr, 0, nullptr, 0}};
  const auto wrong = [](const std::string& why) {
    fmt::print(stderr, "sluice-gateway: {}\n{}", why, kUsage);
    return kExitUsage;
  };
  ::opterr = 0;
  for (int letter = 0; (letter = ::getopt_long(argc, argv, ":c:hV", kOptions, nullptr)) != -1;) {
    if (letter == ':') return wrong(fmt::format("{} needs a value", argv[::optind - 1]));
    if (letter == '?') return wrong(fmt::format("unknown option {}", argv[::optind - 1]));
    if (letter == 'h') fmt::print("{}", kUsage);
    if (letter == 'V') fmt::print("sluice-gateway {}\n", build::version());
    if (letter == 'h' || letter == 'V') return kExitOk;
    if (letter == 'c') options.file = ::optarg;
    if (letter == 'k') options.only_checks = true;
    if (letter == 's') options.tsv = true;
    if (letter == 't') options.checks_token = true;
    if (letter == 'u') options.user = ::optarg;
    if (letter == 'p') options.pid_file = ::optarg;
  }
  if (::optind < argc && options.checks_token)
    return wrong("--check-token reads the token from standard input");
  if (::optind < argc) return wrong(fmt::format("unexpected argument {}", argv[::optind]));
  if (options.tsv && !options.only_checks) return wrong("--tsv needs --check");
  return std::nullopt;
}

Result<CertificateVerdict> read_files(const std::string& file) {
  if (::access(file.c_str(), R_OK) != 0 && errno == EACCES) {
    return fail(ErrorCode::kPermissionDenied,
                fmt::format("{0} cannot be read: Permission denied; chmod 644 {0}", file));
  }
  const auto settings = config::load_gateway(file);
  const auto tls = settings ? tls_for(*settings) : std::unexpected(settings.error());
  if (!tls) return std::unexpected(tls.error());
  const auto pass = read_users_pass(settings->sign_in);
  if (!pass) return std::unexpected(pass.error());
  if (const auto receiver = read_span_receiver(settings->traces); !receiver)
    return std::unexpected(receiver.error());
  const std::uint64_t now_s = realtime_ns() / kNsPerSecond;
  CertificateVerdict verdict = judge_certificate(tls->get(), *settings, now_s);
  if (const config::GatewayTraces& traces = settings->traces;
      !traces.headers_file.empty() && traces.url.starts_with("http:") &&
      !config::is_loopback_url(traces.url)) {
    verdict.warnings.emplace_back(
        "gateway.traces.url is not https, so the lines of headers-file are sent in plaintext");
  }
  for (std::string& warning : config::gateway_warnings(*settings))
    verdict.warnings.push_back(std::move(warning));
  if (pass->text.empty()) return verdict;
  if (std::string warning = agent::pass_warning(pass->claims, now_s); !warning.empty())
    verdict.warnings.push_back(std::move(warning));
  for (std::string& warning : grant_warnings(settings->sign_in, pass->claims))
    verdict.warnings.push_back(std::move(warning));
  return verdict;
}

// Root can read what the gateway cannot, so the files are read again as its user. Only the unit as
// it is installed is sure to fail then: a drop-in may give it more rights, and with --user the
// gateway starts as root.
Result<CertificateVerdict> check_files(const Options& options) {
  const auto exists = [](const char* path) { return ::access(path, F_OK) == 0; };
  auto verdict = read_files(options.file);
  const bool is_for_unit = options.user.empty() && options.file == config::kDefaultGatewayPath;
  const std::string user = is_for_unit ? agent::kGatewayUser : options.user;
  if (!verdict || ::geteuid() != 0 || user.empty() || !become_user(user)) return verdict;
  const auto again = read_files(options.file);
  if (again) return verdict;
  const std::string why = fmt::format("for the user {}, {}", user, again.error().message());
  if (is_for_unit && exists("/run/systemd/system") &&
      !exists("/etc/systemd/system/sluice-gateway.service.d")) {
    return fail(ErrorCode::kPermissionDenied, why);
  }
  verdict->warnings.push_back(why);
  return verdict;
}

int check(const Options& options) {
  constexpr int kExitExpired = 3;  // it would start, but serve nobody
  const auto verdict = check_files(options);
  if (!verdict || !verdict->wrong_dates.empty()) {
    const std::string why = verdict ? verdict->wrong_dates : verdict.error().message();
    if (options.tsv) {
      print_check_records(CheckRecord::Level::kFail, "gateway", why, "; ");
    } else {
      complain({.name = "sluice-gateway"}, why);
    }
    return verdict ? kExitExpired : kExitFailed;
  }
  if (options.tsv) {
    for (const std::string& warning : verdict->warnings)
      print_check_records(CheckRecord::Level::kWarn, "gateway", warning, "; ");
    if (verdict->warnings.empty())
      print_check_records(CheckRecord::Level::kPass, "gateway", "its files are valid");
    return kExitOk;
  }
  for (const std::string& warning : verdict->warnings)
    fmt::print(stderr, "warning: {}\n", warning);
  fmt::print("{} {}\n", options.file,
             verdict->warnings.empty() ? "is valid" : "can be used, but has warnings");
  return kExitOk;
}

Status run(const Options& options) {
  auto settings = config::load_gateway(options.file);
  if (!settings) return std::unexpected(settings.error());
  const auto log = ProcessLog::open({}, "sluice-gateway");
  if (!log) return std::unexpected(log.error());
  const auto server = Server::create(std::move(*settings), options.file, **log);
  if (!server) return std::unexpected(server.error());
  const auto lock =
      options.pid_file.empty() ? UniqueFd() : lock_pid_file(options.pid_file, "gateway");
  if (!lock) return std::unexpected(lock.error());
  if (auto ok = options.user.empty() ? Status() : become_user(options.user); !ok) return ok;
  (*server)->run();
  return {};
}

}  // namespace
}  // namespace sluice::gateway

int main(int argc, char** argv) {
  sluice::hold_hangup();
  sluice::gateway::Options options;
  if (const auto status = sluice::gateway::read_options(argc, argv, options)) return *status;
  if (options.only_checks) return sluice::gateway::check(options);
  if (options.checks_token) {
    const auto is_good = sluice::gateway::check_token(options.file);
    if (!is_good) return sluice::complain({.name = "sluice-gateway"}, is_good.error().message());
    return *is_good ? sluice::kExitOk : sluice::kExitFailed;
  }
  const auto ok = sluice::gateway::run(options);
  return ok ? sluice::kExitOk : sluice::complain({.name = "sluice-gateway"}, ok.error().message());
}
