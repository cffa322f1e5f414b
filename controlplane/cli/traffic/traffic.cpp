#include "controlplane/cli/traffic/traffic.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <pthread.h>
#include <sys/file.h>
#include <sys/signalfd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <filesystem>

#include "controlplane/cli/shell/values.hpp"
#include "sluice/agent/options.hpp"
#include "sluice/base/expression.hpp"
#include "sluice/base/subscription.hpp"
#include "sluice/base/text_file.hpp"

namespace sluice::cli {
namespace {

struct Quantile {
  const char* text;
  const char* key;
  double percent;
};
constexpr Quantile kQuantiles[] = {{"p50", "p50_ns", 50},
                                   {"p90", "p90_ns", 90},
                                   {"p99", "p99_ns", 99},
                                   {"p99.9", "p999_ns", 99.9}};

Status read_credential(const Context& c, agent::Options& options) {
  if (c.args.has("token") && c.args.has("token-file")) {
    return wrong_usage("--token and --token-file cannot be combined");
  }
  std::string text = c.args.text("token");
  if (c.args.has("token-file")) {
    const std::string path = c.args.text("token-file");
    auto value = read_only_value(path);
    if (!value) return std::unexpected(value.error());
    text = *std::move(value);
    if (text.starts_with(agent::kPassPrefix)) {
      auto pass = agent::parse_pass(text);
      if (!pass) return fail(ErrorCode::kCorrupt, path + ": " + pass.error().message());
      options.pass = std::move(*pass);
      return {};
    }
    if (!parse_token(text)) {
      return fail(ErrorCode::kCorrupt, path + " does not contain a token of 64 hexadecimal digits");
    }
  }
  if (text.empty()) return {};
  auto token = parse_token(text);
  if (!token) return std::unexpected(token.error());
  options.token = *token;
  return {};
}

// Whether each program that reads this file is another instance, as it has a pass and no name.
bool names_no_agent(const std::string& path) {
  const auto lines = agentlib::read_agent_lines(path);
  return lines && agentlib::value_of(*lines, "name").empty() && !agentlib::pass_in(*lines).empty();
}

// Returns what --file says, with the routers of --router, else of the file, else of SLUICE_ROUTERS.
Result<agentlib::Identity> identity_of(const Context& c) {
  agentlib::Identity identity;
  if (c.args.has("file")) {
    if (auto ok = agentlib::read_identity(identity, c.args.text("file")); !ok)
      return std::unexpected(ok.error());
    for (const std::string& warning : identity.warnings)
      c.environment.err(fmt::format("warning: {}\n", printable(warning)));
  }
  const char* variable = std::getenv("SLUICE_ROUTERS");
  Status ok;
  if (c.args.has("router")) {
    ok = agentlib::set_identity(identity, "routers",
                                fmt::format("{}", fmt::join(c.args.all("router"), ",")));
  } else if (identity.routers.empty() && variable != nullptr) {
    ok = agentlib::set_identity(identity, "routers", variable);
  }
  if (!ok) return fail(ok.error(), c.args.has("router") ? "--router" : "SLUICE_ROUTERS");
  return identity;
}

// The options take precedence over the agent's file.
Result<agent::Options> options_of(const Context& c, const agentlib::Identity& identity) {
  agent::Options options;
  options.name = c.args.has("name") || c.args.has("id") ? c.args.text("name") : identity.name;
  if (c.args.has("id")) options.id = parse_id(c.args.text("id"));
  if (auto ok = read_credential(c, options); !ok) return std::unexpected(ok.error());
  if (!options.token && !options.pass) {
    options.token = identity.token;
    options.pass = identity.pass;
  }
  const bool has_pass =
      options.pass || (!options.token && std::getenv(agent::kPassVariable) != nullptr);
  if (options.name.empty() && !options.id && !has_pass) {
    return wrong_usage(
        "specify the agent to act as: --file FILE, --name ORGANISATION/NAMESPACE/SERVICE/INSTANCE "
        "or --id ID");
  }
  options.tenant =
      c.args.has("tenant") ? static_cast<std::uint16_t>(c.args.number("tenant")) : identity.tenant;
  if (options.tenant == 0 && !has_pass)
    return wrong_usage("specify the agent's tenant: --tenant N, from 1 to 65535");
  if (c.args.has("local")) {
    // Port 0 means any port, which parse_endpoint does not accept.
    const std::string text = c.args.text("local");
    options.local = parse_endpoint(text);
    const auto address = parse_ip(text);
    if (!options.local && address) options.local = Endpoint{*address, 0};
    if (!options.local) return wrong_usage("--local: '" + text + "' is not an address");
  }
  // For ping and send, --capability means that the destination is a capability.
  const bool listens = c.args.command->noun == "listen";
  options.capabilities = c.args.all(listens ? "capability" : "offer");
  return options;
}

}  // namespace

DeferredSigpipe::DeferredSigpipe() noexcept {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGPIPE);
  ::pthread_sigmask(SIG_BLOCK, &set, &before_);
}

DeferredSigpipe::~DeferredSigpipe() {
  ::pthread_sigmask(SIG_SETMASK, &before_, nullptr);
}

StopSignal::StopSignal() {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGINT);
  sigaddset(&set, SIGTERM);
  ::pthread_sigmask(SIG_BLOCK, &set, &before_);
  fd_ = ::signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
}

StopSignal::~StopSignal() {
  restore();
}

void StopSignal::restore() noexcept {
  if (fd_ < 0) return;
  ::close(fd_);
  fd_ = -1;
  ::pthread_sigmask(SIG_SETMASK, &before_, nullptr);
}

bool StopSignal::requested() noexcept {
  signalfd_siginfo info{};
  if (!requested_ && fd_ >= 0 && ::read(fd_, &info, sizeof info) == sizeof info) {
    requested_ = true;
    restore();
  }
  return requested_;
}

Result<OwnAgent> own_agent(const Context& c, bool sends_data) {
  if (c.args.has("register") && c.args.has("no-register")) {
    return wrong_usage("--register and --no-register cannot be combined");
  }
  auto identity = identity_of(c);
  if (!identity) return std::unexpected(identity.error());
  if (!identity->payload_keys.empty() && sends_data) {
    return fail(ErrorCode::kUnsupported,
                "this agent has 'payload-keys' set, but this command sends single datagrams, which "
                "cannot be encrypted; use 'sluice ask'");
  }
  auto options = options_of(c, *identity);
  if (!options) return std::unexpected(options.error());
  if (identity->routers.empty()) {
    return wrong_usage(
        "specify a router: --router ADDRESS, the line 'routers' in --file, or the environment "
        "variable SLUICE_ROUTERS");
  }
  if (!options->token && !(options->id && options->name.empty())) {
    const auto ok = agent::apply_pass(options->pass, options->name, options->tenant);
    if (!ok) return std::unexpected(ok.error());
  }
  const auto id = agent::check_options(*options);
  if (!id) return std::unexpected(id.error());

  OwnAgent own;
  own.identity = {.name = options->name,
                  .id = *id,
                  .tenant = options->tenant,
                  .token = options->token,
                  .routers = identity->routers,
                  .payload_keys = identity->payload_keys,
                  .pass = options->pass,
                  .routers_file = identity->routers_file};
  if ((identity->token || identity->pass) && !c.args.has("token") && !c.args.has("token-file"))
    own.identity.credential_file = c.args.text("file");
  own.local = options->local;
  own.capabilities = options->capabilities;
  for (const std::string& typed : c.args.all("want")) {
    own.selectors.add.push_back(typed_selector(typed));
    if (auto ok = check_subscription(own.selectors.add.back()); !ok)
      return std::unexpected(ok.error());
  }
  return own;
}

Status check_agent_is_given(const Context& c) {
  if (c.args.has("file") || std::getenv(agent::kPassVariable) != nullptr) return {};
  return wrong_usage(
      "specify the agent to act as: --file FILE, or the environment variable SLUICE_PASS; for "
      "'sluice dev', run: eval \"$(sluice dev --env)\"");
}

UniqueFd wait_for_turn(const Context& c) {
  constexpr unsigned kSilentTries = 200;
  const std::string path = c.args.text("file");
  std::error_code ignored;
  // A pipe can be read only once.
  if (!std::filesystem::is_regular_file(path, ignored) || names_no_agent(path)) return {};
  UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file) return file;  // whoever reads the file reports the error
  for (unsigned i = 0; i < kSilentTries; ++i) {
    if (::flock(file.get(), LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) return file;
    c.environment.sleep(std::chrono::milliseconds(10));
  }
  c.environment.err(
      fmt::format("waiting for another command that acts as the agent of {}\n", printable(path)));
  while (::flock(file.get(), LOCK_EX) != 0 && errno == EINTR) {
  }
  return file;
}

Result<Destination> destination_of(const Context& c) {
  std::string text = c.args.text("DESTINATION");
  Destination to;
  const bool capability =
      text.starts_with('@') || c.args.has("capability") || c.args.has("all-members");
  if (text.starts_with('@')) text.erase(0, 1);
  if (capability) to.capability = text;
  if (capability) to.flags |= message_flag::kCapability;
  if (c.args.has("all-members")) to.flags |= message_flag::kAllMembers;
  if (const auto id = parse_id(text)) {
    to.id = *id;
    return to;
  }
  if (capability && !check_capability_name(text)) {
    const auto parsed = Expression::parse(text);
    if (!parsed) return std::unexpected(parsed.error());
    to.id = parsed->id();
    to.expression = text;
    return to;
  }
  const bool router = text.starts_with("router/");  // a router's id is derived from this name
  if (!capability && !router && !check_agent_name(text)) {
    return wrong_usage(
        fmt::format("'{}' is not an agent's name (organisation/namespace/service/instance), an id "
                    "or router/NAME; for a capability, add --capability or a leading @",
                    text));
  }
  to.id = id_of_name(text);
  if (router) to.router = text.substr(text.find('/') + 1);
  return to;
}

std::string advice_on(const Destination& to, std::string_view reason) {
  if (!to.capability.empty() && reason == to_string(NoticeReason::kUnknownDestination)) {
    return fmt::format(
        "no agent that this tenant may address offers '{}'; 'sluice capability list' on the router "
        "shows the names\n",
        printable(to.capability));
  }
  if (to.router.empty()) return {};
  if (reason == to_string(NoticeReason::kUnknownDestination)) {
    return fmt::format(
        "the router at --router does not know a router named '{}'; 'sluice node list' on that "
        "router shows all names\n",
        to.router);
  }
  if (reason == to_string(NoticeReason::kUnreachable)) {
    return fmt::format(
        "router '{}' is down, or there is no link to it; run 'sluice node list' on another router "
        "to find out which\n",
        to.router);
  }
  return {};
}

bool Progress::due(std::uint64_t now_ns) noexcept {
  if (now_ns < next_ns_) return false;
  while (next_ns_ <= now_ns)
    next_ns_ += kNsPerSecond;
  return true;
}

void Progress::print(std::string_view line) {
  if (!on_) return;
  shown_ = true;
  c_.print(fmt::format("\r\x1b[K{}", line));
}

void Progress::clear() {
  if (shown_) c_.print("\r\x1b[K");
  shown_ = false;
}

std::string latency_text(const loadtest::Histogram& h) {
  if (h.count() == 0) return {};
  std::string text;
  for (const auto& q : kQuantiles)
    text += fmt::format("{} {}, ", q.text, duration_text(h.percentile(q.percent)));
  return text + "max " + duration_text(h.max());
}

void write_latency(JsonWriter& json, std::string_view name, const loadtest::Histogram& h) {
  json.key(name).begin_object();
  json.member("count", h.count()).member("min_ns", h.min()).member("mean_ns", h.mean());
  for (const auto& q : kQuantiles)
    json.member(q.key, h.percentile(q.percent));
  json.member("max_ns", h.max()).end_object();
}

std::string notices_text(const Notices& notices) {
  std::string text;
  for (const auto& [reason, count] : notices) {
    text += fmt::format("{}{} {}", text.empty() ? "" : ", ", with_commas(count), reason);
  }
  return text.empty() ? "none" : text;
}

void write_notices(JsonWriter& json, const Notices& notices) {
  json.key("notices").begin_object();
  for (const auto& [reason, count] : notices)
    json.member(reason, count);
  json.end_object();
}

std::string reason_of(const Envelope& notice) {
  return std::string(to_string(static_cast<NoticeReason>(notice.reason)));
}

double rate_of(std::uint64_t count, std::uint64_t ns) noexcept {
  return ns == 0 ? 0 : static_cast<double>(count) * 1e9 / static_cast<double>(ns);
}

}  // namespace sluice::cli
