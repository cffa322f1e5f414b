// loadtest run, clean: a whole load test of the running router. Its agents have ids of their own,
// by which the control plane finds them again, also after this command was killed.
#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <iterator>

#include "config/os/check_run.hpp"
#include "config/os/core_list.hpp"
#include "config/os/spawn.hpp"
#include "config/os/whole_file.hpp"
#include "controlplane/cli/loadtest/generator_cores.hpp"
#include "controlplane/cli/loadtest/load_inputs.hpp"
#include "controlplane/cli/loadtest/router_counts.hpp"
#include "controlplane/cli/loadtest/worker_counts.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/text_file.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/loadtest/loss_places.hpp"

namespace sluice::cli {
namespace load_run {
namespace {

namespace fs = std::filesystem;

constexpr auto kPause = std::chrono::milliseconds(50);
constexpr auto kCallTakes = std::chrono::minutes(5);  // with millions of agents

// Notes the signals that would end the command, until it has cleaned up. It uses a handler because
// gRPC's threads do not block them.
class Interruption {
 public:
  Interruption() {
    has_come() = false;
    struct sigaction action{};
    action.sa_handler = [](int) { has_come() = true; };
    action.sa_flags = SA_RESTART;
    for (std::size_t i = 0; i < kSignals.size(); ++i) {
      ::sigaction(kSignals[i], &action, &before_[i]);
      const bool is_nohup = kSignals[i] == SIGHUP && before_[i].sa_handler == SIG_IGN;
      if (is_nohup) ::sigaction(SIGHUP, &before_[i], nullptr);
    }
  }
  ~Interruption() {
    for (std::size_t i = 0; i < kSignals.size(); ++i)
      ::sigaction(kSignals[i], &before_[i], nullptr);
  }
  Interruption(const Interruption&) = delete;
  Interruption& operator=(const Interruption&) = delete;

  static Status check() {
    if (!has_come()) return {};
    return fail(ErrorCode::kUnavailable, "the test was interrupted");
  }

 private:
  static constexpr std::array kSignals = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGPIPE};
  static std::atomic<bool>& has_come() {
    static constinit std::atomic<bool> flag = false;
    return flag;
  }

  std::array<struct sigaction, kSignals.size()> before_{};
};

// A second test would delete the agents of the first. Locks the directory of the control plane's
// socket, which needs no right to write and leaves nothing behind.
Result<UniqueFd> lock_router(const Context& c) {
  if (auto ok = check_socket(c.client.socket()); !ok) return std::unexpected(ok.error());
  std::error_code ignored;
  const std::string folder =
      fs::weakly_canonical(fs::absolute(c.client.socket(), ignored), ignored).parent_path();
  UniqueFd lock(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (lock && ::flock(lock.get(), LOCK_EX | LOCK_NB) == 0) return lock;
  if (errno == EWOULDBLOCK)
    return fail(ErrorCode::kAlreadyExists, "another 'sluice loadtest run' is testing this router");
  return fail(ErrorCode::kPermissionDenied,
              fmt::format("cannot lock {}: {}", folder, std::strerror(errno)));
}

// ---- The agents.

Status add_agents(Context& c, const LoadPlan& plan) {
  constexpr int kAtOnce = 2000;
  const Words capabilities = load_capabilities(c);
  const std::uint64_t all = std::uint64_t{plan.senders} + plan.agents;
  api::AddAgentsRequest request;
  for (std::uint64_t i = 0; i < all; ++i) {
    const bool sends = i < plan.senders;
    const auto number = static_cast<std::uint32_t>(sends ? i : i - plan.senders);
    api::AddAgentRequest& agent = *request.add_agents();
    agent.set_agent(to_string(sends ? plan.sender_id(number) : plan.agent_id(number)));
    agent.set_tenant(plan.link.tenant);
    agent.set_endpoint(to_string((sends ? plan.sender_places : plan.agent_places).at(number)));
    if (!sends && !capabilities.empty())
      agent.add_capabilities(capabilities[number % capabilities.size()]);
    request.set_more(i + 1 < all);
    if (request.more() && request.agents_size() < kAtOnce) continue;
    if (auto ok = Interruption::check(); !ok) return ok;
    const auto reply = c.client.call(request);
    if (!reply) return fail(reply.error(), "adding the test agents");
    if (!reply->refused().empty()) {
      return fail(ErrorCode::kExhausted,
                  "the router rejected the test agents: " + reply->refused(0).reason());
    }
    request.Clear();
  }
  return {};
}

// Waits for a control plane that is restarting.
Result<std::uint64_t> delete_agents(Context& c) {
  const std::uint64_t end_ns = monotonic_ns() + 30 * kNsPerSecond;
  while (true) {
    const auto reply = Client(c.client.socket(), kCallTakes).call(api::CleanLoadTestRequest{});
    if (reply) return reply->deleted();
    if (!reply.error().retryable() || monotonic_ns() >= end_ns)
      return std::unexpected(reply.error());
    c.environment.sleep(kPause);
  }
}

// ---- The generator.

// Returns the generator's end of a port: from the option, or from what the port is.
Result<std::string> device_for(const Context& c, const char* option, const api::Port& port) {
  if (c.args.has(option)) return c.args.text(option);
  const std::string& device = port.device();
  const auto at = device.find(",iface=");
  const std::string end =
      at == std::string::npos ? "" : device.substr(at + 7, device.find(',', at + 1) - at - 7);
  if (device.starts_with("net_vhost") && !device.contains("client=1"))
    return fmt::format("net_virtio_user{0},path={1},queue_size=1024,mac=02:00:00:00:00:{0:02x}",
                       port.index(), end);
  if (device.starts_with("net_tap") && !end.empty() &&
      ::access(("/sys/class/net/" + end).c_str(), F_OK) == 0) {
    return fmt::format("net_af_packet{},iface={}", port.index(), end);
  }
  return wrong_usage(fmt::format(
      "which device of this machine is cabled to port {}? Name it with --{} DEVICE. For a "
      "generator on another machine, use --files DIRECTORY",
      port.name(), option));
}

Result<GeneratorCores> cores_for(const Context& c, const Tested& router) {
  CoreRequest request{.device = c.args.text("in"),
                      .link_mbps = router.in.speed_mbps(),
                      .is_pktgen = c.args.has("pktgen"),
                      .given = config::parse_strict_core_list(c.args.text("core"))};
  if (c.args.has("core") &&
      (request.given.empty() || (request.given.size() > 1 && !request.is_pktgen)))
    return wrong_usage("--core: must be one core, or with --pktgen a list such as 2-5,8");
  for (const api::Worker& worker : router.status.dataplane().workers())
    request.workers.insert(worker.core());
  return choose_cores(config::Machine(), request);
}

Words warnings_of(const Context& c, const Tested& router, const GeneratorCores& cores) {
  Words warnings;
  if (router.tenant.rate() != 0) {
    warnings.push_back(
        fmt::format("tenant {} has a rate limit, which will cap the result; choose another tenant "
                    "with --tenant",
                    printable(router.tenant.name())));
  }
  if (!c.args.has("files") && !cores.shared.empty()) {
    warnings.push_back(fmt::format(
        "the generator shares core {} or its hyperthread with a worker, which slows both",
        config::to_string(cores.shared)));
  }
  for (const api::Port* port : {&router.in, &router.out}) {
    if (port->driver() != "net_vhost" || port->tx_queues() == 1 || c.args.has("in")) continue;
    warnings.push_back(
        fmt::format("the generator uses one queue of the vhost port {}, so messages on the others "
                    "are lost; remove queues= from the port's device",
                    port->name()));
  }
  if (router.status.dataplane().adaptive()) {
    warnings.emplace_back(
        "the router has 'idle: adaptive', so a queue can overflow while its worker sleeps; set "
        "dataplane.idle to poll for measurements");
  }
  if (c.environment.quick_build) warnings.emplace_back(kQuickBuildWarning);
  return warnings;
}

// The options that also hold for a generator on another machine.
Words method_options(const Context& c) {
  const std::chrono::duration<double> seconds = c.args.duration("seconds");
  Words words = {"--seconds", fmt::format("{:g}", seconds.count())};
  for (const char* option : {"rate", "most", "tries"}) {
    if (c.args.has(option)) words.push_back(fmt::format("--{}={}", option, c.args.number(option)));
  }
  if (c.args.has("loss")) words.push_back("--loss=" + c.args.text("loss"));
  if (c.args.has("replies")) words.emplace_back("--replies");
  if (c.args.has("overload")) words.emplace_back("--overload");
  if (c.args.has("pktgen")) words.push_back("--pktgen=" + c.args.text("pktgen"));
  if (c.args.has("title")) words.push_back("--title=" + c.args.text("title"));
  return words;
}

std::string page_of(const Context& c) {
  if (c.args.has("page")) return c.args.text("page");
  const std::time_t now = std::time(nullptr);
  std::tm local{};
  std::array<char, 64> name{};
  std::strftime(name.data(), name.size(), "loadtest-%Y%m%d-%H%M%S.html",
                ::localtime_r(&now, &local));
  return name.data();
}

Result<Words> command_here(const Context& c, const Tested& router, const GeneratorCores& cores) {
  const std::string program = config::path_of_program("sluice-loadtest");
  if (::access(program.c_str(), X_OK) != 0)
    return fail(ErrorCode::kNotFound, "sluice-loadtest is missing; install the package sluice");
  const auto in = device_for(c, "in", router.in);
  if (!in) return std::unexpected(in.error());
  const bool is_one_port = router.in.index() == router.out.index() && !c.args.has("out");
  const auto out = is_one_port ? in : device_for(c, "out", router.out);
  if (!out) return std::unexpected(out.error());
  Words words = {program,
                 "--in=" + *in,
                 "--out=" + *out,
                 "--core=" + config::to_string(cores.traffic),
                 "--page=" + page_of(c),
                 fmt::format("--router={}", router.status.dataplane().pid())};
  if (!in->starts_with("net_") || !out->starts_with("net_")) words.emplace_back("--huge-pages");
  if (c.args.has("pktgen") && cores.main)
    words.push_back(fmt::format("--main-core={}", *cores.main));
  return words;
}

// Returns a path under which a child can open a new file in memory, which leaves nothing behind.
Result<std::string> in_memory(std::string_view content, std::vector<UniqueFd>& files) {
  const UniqueFd& file = files.emplace_back(::memfd_create("loadtest", 0));
  if (const int error = file ? write_all(file.get(), content) : errno; error != 0)
    return fail(ErrorCode::kExhausted, fmt::format("out of memory: {}", std::strerror(error)));
  return fmt::format("/proc/self/fd/{}", file.get());
}

Status run_program(const Context& c, const Tested& router, Words words) {
  using config::SpawnOptions;
  // It must not load the router after this command's end, even if this command is killed.
  words.push_back(fmt::format("--parent={}", ::getpid()));
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends.data()) != 0)
    return fail(ErrorCode::kExhausted,
                fmt::format("cannot create a socket: {}", std::strerror(errno)));
  const UniqueFd own_end(ends[0]);
  const UniqueFd generators_end(ends[1]);
  words.push_back(fmt::format("--counts-socket={}", generators_end.get()));
  const int output = c.json ? SpawnOptions::kDevNull : SpawnOptions::kInherit;
  const auto pid =
      config::spawn(words[0], words, {.descriptors = {SpawnOptions::kInherit, output}});
  if (!pid) return std::unexpected(pid.error());
  int status = 0;
  while (::waitpid(*pid, &status, WNOHANG) == 0) {
    if (!Interruption::check()) ::kill(*pid, SIGTERM);
    // Each wake-up can disturb a core of the test.
    serve_counts(c, router, own_end.get(), 4 * kPause);
  }
  if (WIFEXITED(status) && WEXITSTATUS(status) == 0) return {};
  if (auto ok = Interruption::check(); !ok) return ok;
  return fail(ErrorCode::kUnavailable, "the traffic generator has failed");
}

Status generate_here(const Context& c, const Tested& router, Words words,
                     const std::vector<Input>& inputs) {
  std::vector<UniqueFd> files;
  for (const Input& input : inputs) {
    const auto path = in_memory(input.content, files);
    if (!path) return std::unexpected(path.error());
    words.push_back(input.option.empty() ? *path : input.option + "=" + *path);
  }
  const auto result = in_memory({}, files);
  if (!result) return std::unexpected(result.error());
  words.push_back("--json=" + *result);
  std::ranges::move(method_options(c), std::back_inserter(words));
  if (auto ok = run_program(c, router, std::move(words)); !ok || !c.json) return ok;
  const auto json = read_data(*result, std::size_t{64} << 20);
  if (!json) return std::unexpected(json.error());
  c.print(*json);
  return {};
}

std::string for_shell(const std::string& word) {
  const auto is_plain = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '.' || c == '=';
  };
  if (std::ranges::all_of(word, is_plain)) return word;
  std::string text = "'";
  for (const char c : word)
    text += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return text + "'";
}

// Compares the router's counters with the generator's totals, if the user has put those in `file`.
std::string remote_losses(const fs::path& file, const loadtest::RouterCounts& router) {
  constexpr std::size_t kMostBytes = 4096;
  const auto text = read_text(file.string(), kMostBytes);
  if (!text) return "compare these with the generator's totals";
  const auto generator = loadtest::parse_totals(*text);
  if (!generator)
    return fmt::format("{} does not contain the four totals from the generator's report",
                       printable(file.string()));
  if (generator->lost() == 0) return "no message was lost";
  auto lost = loadtest::locate_losses(*generator, router);
  if (!lost)
    return "the losses cannot be located, because the router also counted other traffic or another "
           "run of the generator";
  // The warm-up can cause more rejections than all trials lose, and they say nothing about
  // capacity.
  lost->router -= lost->rejected;
  const std::string places = loadtest::places_text(*lost);
  std::string result = fmt::format("over all trials and warm-ups, {} of {} messages were lost{}{}",
                                   generator->lost() - lost->rejected, generator->sent,
                                   places.empty() ? "" : ": ", places);
  if (lost->rejected != 0) {
    result += fmt::format(
        "\nthe router rejected {} more, which is normal until the generator has answered ARP; "
        "'sluice drops' shows the reasons",
        lost->rejected);
  }
  return result;
}

// Writes the files for a generator on another machine, and waits for Ctrl-C.
Status generate_elsewhere(const Context& c, const Tested& router,
                          const std::vector<Input>& inputs) {
  const fs::path folder = c.args.text("files");
  std::error_code ignored;  // writing the first file reports it
  fs::create_directories(folder, ignored);
  const fs::path totals_file = folder / loadtest::kTotalsFile;
  fs::remove(totals_file, ignored);  // It would describe an earlier test.
  Words words = {"sluice-loadtest"};
  for (const Input& input : inputs) {
    auto file = config::WholeFile::create(folder / input.name);
    if (!file) return std::unexpected(file.error());
    if (auto ok = file->write(input.content); !ok) return ok;
    if (auto ok = file->commit(); !ok) return ok;
    if (!input.option.empty()) words.push_back(input.option);
    words.push_back(input.name);
  }
  std::ranges::transform(method_options(c), std::back_inserter(words), for_shell);
  const auto before = worker_counts(c, router.in);
  const auto totals_before = router_counts(c, router);
  const std::string command =
      fmt::format("{} --in DEVICE --out DEVICE --huge-pages --core N --page loadtest.html",
                  fmt::join(words, " "));
  c.print(c.json
              ? JsonWriter().begin_object().member("command", command).end_object().take()
              : fmt::format("Copy {} to the generator's machine, and run this in that directory:\n"
                            "  {}\n"
                            "Then press Ctrl-C here, which deletes the test agents.\n",
                            printable(folder.string()), printable(command)));
  while (Interruption::check())
    c.environment.sleep(kPause);
  wait_for_nic_counters(c, router);
  if (const auto totals = loadtest::counts_between(totals_before, router_counts(c, router))) {
    c.environment.err(fmt::format("{} messages reached the router, and {} left it; {}\n",
                                  totals->received + totals->overflows,
                                  totals->forwarded - std::min(totals->forwarded, totals->unsent),
                                  remote_losses(totals_file, *totals)));
  }
  const auto shares = loadtest::shares_between(before, worker_counts(c, router.in));
  if (shares.size() > 1)
    c.environment.err(
        fmt::format("{}{}\n", is_even(shares) ? "" : "warning: ", spread_text(shares)));
  return {};
}

Outcome run(Context& c) {
  if (c.args.has("overload") && c.args.has("rate"))
    return wrong_usage("--overload needs the search for the NDR, so it cannot be used with --rate");
  const auto lock = lock_router(c);
  if (!lock) return std::unexpected(lock.error());
  auto plan = load_plan(c);
  if (!plan) return std::unexpected(plan.error());
  c.client.set_timeout(kCallTakes);
  // Those of a test that was killed. This also shows that the control plane can delete them.
  if (const auto left = delete_agents(c); !left) return std::unexpected(left.error());
  const auto router = describe(c, *plan);
  if (!router) return std::unexpected(router.error());
  plan->side = loadtest::passing_side(id_of_name(router->status.router_name()));
  const auto cores = cores_for(c, *router);
  if (!cores) return std::unexpected(cores.error());
  Words warnings = warnings_of(c, *router, *cores);
  const auto inputs = inputs_of(c, *plan, *router, warnings);
  if (!inputs) return std::unexpected(inputs.error());
  const auto command = c.args.has("files") ? Words() : command_here(c, *router, *cores);
  if (!command) return std::unexpected(command.error());
  const bool prints_report = !c.json && !command->empty();  // which begins with the warnings
  if (!prints_report) {
    for (const std::string& warning : warnings)
      c.environment.err(fmt::format("warning: {}\n", warning));
  }

  const Interruption interruption;
  Status done = add_agents(c, *plan);
  if (done) {
    c.environment.err(fmt::format("added {} for the test\n",
                                  counted(std::uint64_t{plan->agents} + plan->senders, "agent")));
    done = command->empty() ? generate_elsewhere(c, *router, *inputs)
                            : generate_here(c, *router, *command, *inputs);
  }
  const auto deleted = delete_agents(c);
  if (!deleted) {
    if (!done) c.environment.err(fmt::format("sluice: {}\n", printable(done.error().message())));
    return fail(deleted.error(), "the test agents were not deleted; run 'sluice loadtest clean'");
  }
  c.environment.err(fmt::format("deleted {} of the test\n", counted(*deleted, "agent")));
  return done ? Outcome(kDone) : std::unexpected(done.error());
}

}  // namespace
}  // namespace load_run

Outcome loadtest_run(Context& c) {
  return load_run::run(c);
}

Outcome loadtest_clean(Context& c) {
  const auto lock = load_run::lock_router(c);
  if (!lock) return std::unexpected(lock.error());
  c.client.set_timeout(load_run::kCallTakes);
  const auto reply = c.client.call(api::CleanLoadTestRequest{});
  if (!reply) return std::unexpected(reply.error());
  c.print(c.json ? JsonWriter().value(*reply).take()
                 : fmt::format("deleted {}\n", counted(reply->deleted(), "agent")));
  return kDone;
}

}  // namespace sluice::cli
