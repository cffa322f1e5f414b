#include "dataplane/loadtest/living_command.hpp"

#include <fmt/format.h>
#include <poll.h>
#include <rte_eal.h>
#include <rte_ethdev.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cstdio>
#include <fstream>
#include <map>
#include <sstream>
#include <thread>

#include "dataplane/loadtest/devices.hpp"
#include "dataplane/loadtest/living_agents.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/json_writer.hpp"
#include "sluice/base/parse_number.hpp"
#include "sluice/base/result.hpp"
#include "sluice/base/text_file.hpp"
#include "sluice/loadtest/neighbor.hpp"

namespace sluice::loadtest {
namespace {

constexpr unsigned kLivingBuffers = 32'767;
constexpr std::uint16_t kLivingDescriptors = 8192;
constexpr std::uint16_t kFramesAtOnce = 64;
constexpr std::uint64_t kFirstAnswerNs = 20 * kNsPerSecond;
constexpr std::chrono::microseconds kNap{250};

struct LivingArguments {
  std::uint32_t agents = 0;
  std::string device;
  std::string address;
  std::string mac;
  std::string key_file;
  std::uint32_t hosts = 250;
  LivingOptions fleet;
  bool at_once = false;
  double messages = 0;
  double seconds = 60;
  bool orders = false;
  int core = 0;
  bool huge_pages = false;
  std::string json;
};

void add_living_options(CLI::App& app, LivingArguments& to) {
  CLI::AsNumberWithUnit unit(std::map<std::string, std::uint32_t>{{"k", 1000}, {"M", 1'000'000}});
  unit.description("");
  app.add_option("--living", to.agents, "number of agents, such as 250k or 10M")
      ->transform(unit)
      ->check(CLI::Range(1U, 100'000'000U))
      ->required();
  app.add_option("--in", to.device, "device connected to the router: PCI address or virtual device")
      ->required();
  app.add_option("--address", to.address, "IP address of the router's port, such as 10.0.1.1/24")
      ->required();
  app.add_option("--mac", to.mac,
                 "MAC address of the router's port; 'sluice port show NAME' shows it")
      ->required();
  app.add_option("--key-file", to.key_file, "file with the tenant's token-key");
  app.add_option("--tenant", to.fleet.link.tenant, "id of the tenant")->capture_default_str();
  app.add_option("--vlan", to.fleet.link.vlan, "VLAN of the port")->check(CLI::Range(1, 4094));
  app.add_option("--port", to.fleet.link.message_port, "router.message-port")
      ->capture_default_str();
  app.add_option("--hosts", to.hosts, "addresses of the subnet to use, each for up to 64000 agents")
      ->check(CLI::Range(1U, 1U << 24))
      ->capture_default_str();
  app.add_option("--lease", to.fleet.lease_s,
                 "lease duration to request, in seconds; default: the router's");
  app.add_option("--capabilities", to.fleet.capabilities,
                 "number of capabilities; each agent offers one of them");
  app.add_flag("--signed", to.fleet.signed_only, "sign every heartbeat, as older agents do");
  app.add_flag("--at-once", to.at_once, "register all agents at once, instead of 500 at a time");
  app.add_option("--messages", to.messages,
                 "messages per second that the agents send to each other")
      ->check(CLI::Range(0.0, 1e8));
  app.add_option("--seconds", to.seconds,
                 "how long the agents keep running after all have registered")
      ->check(CLI::Range(0.05, 86400.0))
      ->capture_default_str();
  app.add_flag("--orders", to.orders, "read commands from standard input until end of file");
  app.add_option("--core", to.core, "core for the generator")->capture_default_str();
  app.add_flag("--huge-pages", to.huge_pages, "use huge pages; NICs need them");
  app.add_option("--json", to.json, "also write the result to this file, as JSON");
}

// Returns nothing unless the whole text is pairs of hexadecimal digits.
std::vector<std::uint8_t> from_hex(std::string_view text) {
  std::vector<std::uint8_t> bytes(text.size() / 2);
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    const char* end = text.data() + 2 * i + 2;
    if (std::from_chars(end - 2, end, bytes[i], 16).ptr != end) return {};
  }
  if (text.size() % 2 != 0) bytes.clear();
  return bytes;
}

Result<LivingAgents> make_agents(const LivingArguments& arguments) {
  const auto wrong = [](std::string why) {
    return fail(ErrorCode::kInvalidArgument, std::move(why));
  };
  LivingOptions options = arguments.fleet;
  std::string digits = arguments.mac;
  std::erase(digits, ':');
  const auto mac = from_hex(digits);
  if (mac.size() != sizeof(MacAddress))
    return wrong("--mac: expected an address such as 02:00:00:00:00:01");
  std::ranges::copy(mac, options.link.port_mac.begin());
  if (!arguments.key_file.empty()) {
    const auto text = read_only_value(arguments.key_file);
    if (!text) return std::unexpected(text.error());
    options.key = from_hex(*text);
    if (options.key.empty())
      return wrong("--key-file: cannot read a hexadecimal key from the file");
  }
  const std::string& text = arguments.address;
  const std::size_t slash = std::min(text.find('/'), text.size());
  const auto router = parse_ip(text.substr(0, slash));
  const unsigned prefix =
      slash < text.size() ? parse_number<unsigned>(text.substr(slash + 1)).value_or(0) : 0;
  const unsigned bits = router && router->is_v4() ? 32 : 128;
  if (!router || prefix == 0 || prefix > bits - 3)
    return wrong(
        "--address: expected the router's address in a subnet of 8 or more addresses, such as "
        "10.0.1.1/24");
  const Hosts hosts(*router, bits - prefix);
  LivingAgents agents(std::move(options), Places({hosts}, std::min(arguments.hosts, hosts.count()),
                                                 Places::kFirstAgentPort));
  if (!agents.start(arguments.agents, arguments.at_once))
    return wrong(
        "--living: a simulated host can have at most 64000 agents; use more --hosts or a larger "
        "subnet");
  return agents;
}

std::string json_of(const LivingCounts& c) {
  JsonWriter json(false);
  json.begin_object().member("agents", c.agents).member("registered", c.registered);
  json.member("signed_sent", c.signed_sent).member("accepted", c.accepted);
  json.member("refused", c.refused).member("busy", c.busy).member("short_sent", c.short_sent);
  json.member("renewed", c.renewed).member("without_control", c.without_control);
  json.member("unknown", c.unknown).member("late", c.late).member("messages_sent", c.messages_sent);
  json.member("messages_received", c.messages_received).member("callers", c.callers);
  json.member("reports_sent", c.reports_sent).member("reported", c.reported);
  return json.end_object().take();
}

std::string summary_of(const LivingCounts& c) {
  return fmt::format(
      "agents           {} of {} registered\n"
      "signed requests  {} sent, {} accepted, {} refused, {} told to wait\n"
      "short heartbeats {} sent, {} renewed, {} without a control plane, {} told to register\n"
      "late             {} times an agent had no answer for a whole lease\n"
      "messages         {} sent, {} received\n",
      c.registered, c.agents, c.signed_sent, c.accepted, c.refused, c.busy, c.short_sent, c.renewed,
      c.without_control, c.unknown, c.late, c.messages_sent, c.messages_received);
}

// Moves frames between the agents and the port.
class Wire {
 public:
  Wire(LivingAgents& agents, const GeneratorPort& port, rte_mempool* pool)
      : agents_(agents), port_(port), pool_(pool) {}

  // Sleeps if there is little to do, so that a router on this machine can have the core.
  void turn(bool may_send = true) {
    agents_.set_time(monotonic_ns(), realtime_ns());
    while (receive() == kFramesAtOnce) {
    }
    if (may_send && waiting_.empty()) make();
    const auto sent =
        rte_eth_tx_burst(port_.id, 0, waiting_.data(), static_cast<std::uint16_t>(waiting_.size()));
    waiting_.erase(waiting_.begin(), waiting_.begin() + sent);
    if (sent < kFramesAtOnce) std::this_thread::sleep_for(kNap);
  }

 private:
  void add(rte_mbuf* frame, std::size_t bytes) {
    frame->data_len = static_cast<std::uint16_t>(bytes);
    frame->pkt_len = frame->data_len;
    waiting_.push_back(frame);
  }

  void make() {
    while (waiting_.size() < kFramesAtOnce) {
      rte_mbuf* frame = rte_pktmbuf_alloc(pool_);
      if (frame == nullptr) return;
      const std::size_t bytes = agents_.write(rte_pktmbuf_mtod(frame, std::uint8_t*));
      if (bytes == 0) return rte_pktmbuf_free(frame);
      set_source_mac(rte_pktmbuf_mtod(frame, std::uint8_t*), port_.mac);
      add(frame, bytes);
    }
  }

  unsigned receive() {
    std::array<rte_mbuf*, kFramesAtOnce> frames{};
    const unsigned n = rte_eth_rx_burst(port_.id, 0, frames.data(), kFramesAtOnce);
    for (rte_mbuf* frame : std::span(frames).first(n)) {
      auto* start = rte_pktmbuf_mtod(frame, std::uint8_t*);
      if (const std::size_t bytes = answer_neighbor(start, frame->data_len, port_.mac);
          bytes != 0) {
        add(frame, bytes);
        continue;
      }
      agents_.read(start, frame->data_len);
      rte_pktmbuf_free(frame);
    }
    return n;
  }

  LivingAgents& agents_;
  GeneratorPort port_;
  rte_mempool* pool_;
  std::vector<rte_mbuf*> waiting_;  // for room in the port
};

// Returns whether the line is an order that could be followed.
bool follow(const std::string& line, LivingAgents& agents) {
  std::istringstream words(line);
  std::string order;
  std::uint32_t number = 0;
  words >> order;
  if (order == "report") return true;
  if (!(words >> number) || number > 100'000'000) return false;
  if (order == "start" || order == "rush") return agents.start(number, order == "rush");
  if (order == "kill") agents.kill(number);
  if (order == "sign") agents.sign(number);
  if (order == "send") agents.send_messages(number);
  if (order == "call") agents.report_calls(number);
  if (order == "stretch") agents.stretch(number);
  return order == "kill" || order == "sign" || order == "send" || order == "call" ||
         (order == "stretch" && number != 0);
}

Status live_by_orders(LivingAgents& agents, Wire& wire) {
  std::string input;
  for (;;) {
    for (const std::uint64_t until = monotonic_ns() + 5 * kNsPerMs; monotonic_ns() < until;)
      wire.turn();
    pollfd waiting{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0};
    if (::poll(&waiting, 1, 0) <= 0) continue;
    std::array<char, 256> bytes{};
    const auto got = ::read(STDIN_FILENO, bytes.data(), bytes.size());
    if (got <= 0) return {};
    input.append(bytes.data(), static_cast<std::size_t>(got));
    for (auto end = input.find('\n'); end != std::string::npos; end = input.find('\n')) {
      if (!follow(input.substr(0, end), agents))
        return fail(ErrorCode::kInvalidArgument,
                    "invalid command on standard input; see the man page");
      input.erase(0, end + 1);
      fmt::print("{}", json_of(agents.counts()));
      std::fflush(stdout);
    }
    if (input.size() > bytes.size())
      return fail(ErrorCode::kInvalidArgument, "a command on standard input is too long");
  }
}

Status live_for_a_time(const LivingArguments& arguments, LivingAgents& agents, Wire& wire) {
  const LivingCounts& counts = agents.counts();
  std::uint64_t progress_ns = monotonic_ns();
  while (counts.registered < counts.agents) {
    const std::uint64_t before = counts.registered;
    const std::uint64_t until = monotonic_ns() + kNsPerSecond;
    while (monotonic_ns() < until && counts.registered < counts.agents)
      wire.turn();
    fmt::print(stderr, "{} of {} agents have registered\n", counts.registered, counts.agents);
    if (counts.registered != before) {
      progress_ns = until;
    } else if (counts.refused != 0 && (before == 0 || until > progress_ns + kFirstAnswerNs)) {
      std::string why = agents.last_refusal();
      std::ranges::replace_if(why, [](char c) { return c < ' ' || c > '~'; }, '?');
      return fail(ErrorCode::kPermissionDenied, "the router rejects agents: " + why);
    } else if (until > progress_ns + kFirstAnswerNs) {
      return fail(ErrorCode::kTimeout,
                  "the router does not answer. On the router, 'sluice port show NAME' shows "
                  "whether its port is up and has the address given with --mac, and 'sluice drops' "
                  "shows why requests were dropped");
    }
  }
  agents.send_messages(arguments.messages);
  const auto end_ns = monotonic_ns() + static_cast<std::uint64_t>(arguments.seconds * 1e9);
  while (monotonic_ns() < end_ns)
    wire.turn();
  const std::uint64_t last_ns = monotonic_ns() + 2 * kNsPerSecond;
  while (counts.messages_received < counts.messages_sent && monotonic_ns() < last_ns)
    wire.turn(false);
  fmt::print("{}", summary_of(counts));
  return {};
}

Status live(const LivingArguments& arguments) {
  auto agents = make_agents(arguments);
  if (!agents) return std::unexpected(agents.error());
  if (auto error = start_dpdk({arguments.device}, arguments.core, arguments.huge_pages))
    return fail(ErrorCode::kUnavailable, *error);
  rte_mempool* pool = rte_pktmbuf_pool_create("frames", kLivingBuffers, 256, 0,
                                              RTE_MBUF_DEFAULT_BUF_SIZE, SOCKET_ID_ANY);
  if (pool == nullptr)
    return fail(ErrorCode::kExhausted, "there is not enough memory for packet buffers");
  const auto port = open_port(arguments.device, pool, kLivingDescriptors);
  if (!port)
    return fail(ErrorCode::kUnavailable,
                fmt::format("the device {} cannot be used", arguments.device));
  Wire wire(*agents, *port, pool);
  Status done = wait_for_port(arguments.device, port->id);
  if (done)
    done = arguments.orders ? live_by_orders(*agents, wire)
                            : live_for_a_time(arguments, *agents, wire);
  rte_eth_dev_stop(port->id);
  rte_eth_dev_close(port->id);
  rte_eal_cleanup();
  if (arguments.json.empty()) return done;
  std::ofstream file(arguments.json);
  file << json_of(agents->counts());
  if (!file.flush().good())
    return fail(ErrorCode::kUnavailable, arguments.json + " cannot be written");
  return done;
}

}  // namespace

int living(int argc, char** argv) {
  LivingArguments arguments;
  CLI::App app(
      "Registers agents at a Sluice router and keeps them alive with heartbeats, through one port. "
      "The agents run on simulated hosts in the port's subnet.");
  add_living_options(app, arguments);
  CLI11_PARSE(app, argc, argv);
  const Status done = live(arguments);
  if (!done) fmt::print(stderr, "sluice-loadtest: {}\n", done.error().message());
  return done ? 0 : 1;
}

}  // namespace sluice::loadtest
