#include "dataplane/loadtest/rate_test.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <rte_eal.h>
#include <rte_ethdev.h>
#include <rte_mbuf.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "config/os/machine.hpp"
#include "config/os/processor.hpp"
#include "config/os/whole_file.hpp"
#include "dataplane/loadtest/counts_socket.hpp"
#include "dataplane/loadtest/devices.hpp"
#include "dataplane/loadtest/generator.hpp"
#include "dataplane/loadtest/overload.hpp"
#include "dataplane/loadtest/pktgen_process.hpp"
#include "dataplane/loadtest/placement.hpp"
#include "dataplane/loadtest/trials.hpp"
#include "sluice/base/text_file.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::loadtest {
namespace {

constexpr unsigned kBuffers = 32'767;
constexpr std::uint16_t kDescriptors = 1024;

// Whether write() is likely to succeed; nobody wants to learn that after the test.
bool is_writable(const std::string& path) {
  if (path.empty()) return true;
  std::error_code ignored;
  if (std::filesystem::is_directory(path, ignored)) return false;
  if (::access(path.c_str(), F_OK) == 0) return ::access(path.c_str(), W_OK) == 0;
  return ::access(std::filesystem::absolute(path, ignored).parent_path().c_str(), W_OK) == 0;
}

Status write(const std::string& path, const std::string& text) {
  if (path.empty()) return {};
  std::error_code ignored;
  const bool is_new = !std::filesystem::exists(path, ignored);
  auto file = config::WholeFile::create(path);
  if (!file) return std::unexpected(file.error());
  if (auto ok = file->write(text); !ok) return ok;
  if (std::filesystem::is_regular_file(path, ignored)) std::ignore = file->take_attributes_of(path);
  if (auto ok = file->commit(); !ok || !is_new) return ok;
  // A result is no secret, and often read by another user than root.
  const mode_t mask = ::umask(0);
  ::umask(mask);
  ::chmod(path.c_str(), 0666 & ~mask);
  return {};
}

// Writes what is known so far, so that an interrupted test leaves it. Pipes get only the end.
void write_so_far(const Options& options, Report& report) {
  const auto can_be_replaced = [](const std::string& path) {
    std::error_code ignored;
    const auto status = std::filesystem::symlink_status(path, ignored);
    return !path.empty() &&
           (std::filesystem::is_regular_file(status) || !std::filesystem::exists(status));
  };
  report.about.emplace_back(
      "ended early",
      fmt::format("after {} of {} captures", report.series.size(), options.captures.size()));
  if (can_be_replaced(options.json)) std::ignore = write(options.json, to_json(report));
  if (can_be_replaced(options.page) && write(options.page, to_page(report)))
    fmt::print(stderr, "{} has the results so far\n", without_controls(options.page));
  report.about.pop_back();
}

int complain(const std::string& message) {
  fmt::print(stderr, "sluice-loadtest: {}\n", without_controls(message));
  return 1;
}

Result<Traffic> read_traffic(const Options& options, const std::string& capture) {
  auto templates = read_templates(capture);
  if (!templates) return std::unexpected(templates.error());
  Traffic traffic{.templates = *std::move(templates),
                  .classes = {options.classes.begin(), options.classes.end()},
                  .replies = options.method.replies,
                  .agents = {},
                  .router = options.router,
                  .counts_as_sent = options.method.overload};
  const bool capabilities = std::ranges::any_of(traffic.templates, &Template::to_capability);
  if (!options.method.replies || !capabilities) return traffic;
  if (options.agents.empty()) {
    return fail(ErrorCode::kInvalidArgument,
                "replies need --agents when messages are addressed to capabilities, because such "
                "messages do not identify their receiver");
  }
  auto agents = read_agents(options.agents);
  if (!agents) return std::unexpected(agents.error());
  traffic.agents = *std::move(agents);
  return traffic;
}

Series series_of(const Traffic& traffic) {
  Series series;
  series.least_bytes = SIZE_MAX;
  series.messages = traffic.templates.size();
  std::set<Id> senders;
  std::array<std::set<Id>, 2> receivers;  // agents, capabilities
  std::set<std::string_view> forms;
  for (const Template& one : traffic.templates) {
    series.least_bytes = std::min(series.least_bytes, one.frame.size());
    series.frame_bytes = std::max(series.frame_bytes, one.frame.size());
    series.mean_bytes += static_cast<double>(one.frame.size());
    const auto envelope = load<Envelope>(one.frame.data() + one.at.envelope());
    senders.insert(envelope.source);
    receivers[one.to_capability ? 1 : 0].insert(envelope.destination);
    forms.insert(one.at.family == Family::kIpv4 ? "IPv4" : "IPv6");
    if (one.at.ip != sizeof(EthernetHeader)) forms.insert("VLAN");
  }
  series.mean_bytes /= static_cast<double>(series.messages);
  series.traffic = fmt::format("{} different messages in turn; {}; senders: {}", series.messages,
                               fmt::join(forms, ", "), senders.size());
  if (!receivers[0].empty()) series.traffic += fmt::format("; receivers: {}", receivers[0].size());
  if (!receivers[1].empty())
    series.traffic += fmt::format("; capabilities: {}", receivers[1].size());
  if (series.least_bytes != series.frame_bytes)
    series.traffic += fmt::format("; mean size: {:.0f} bytes", series.mean_bytes);
  return series;
}

Result<Facts> facts_at_start(const Options& options, const GeneratorPlacement& placement,
                             std::string_view version) {
  constexpr std::size_t kMostBytes = 64 << 10;
  const std::time_t now = std::time(nullptr);
  std::tm utc{};
  std::array<char, 32> date{};
  std::strftime(date.data(), date.size(), "%Y-%m-%d %H:%M UTC", ::gmtime_r(&now, &utc));
  Facts facts = {{"date", date.data()}};
  const auto text = options.about.empty()
                        ? std::string("router: not described; 'sluice loadtest run' does that")
                        : read_text(options.about, kMostBytes);
  if (!text) return std::unexpected(text.error());
  for (const ValueLine& line : value_lines(*text)) {
    const std::string_view fact = line.text;
    const auto colon = fact.find(": ");
    const bool has_label = colon != std::string_view::npos;
    facts.emplace_back(has_label ? fact.substr(0, colon) : "note",
                       has_label ? trimmed(fact.substr(colon + 1)) : fact);
  }
  facts.emplace_back("generator", fmt::format("sluice-loadtest {}{}, on core{} {} of {}", version,
                                              options.pktgen.empty() ? "" : " with Pktgen-DPDK",
                                              placement.cores.size() == 1 ? "" : "s",
                                              config::to_string(placement.cores),
                                              config::describe_processor(config::Machine())));
  for (const std::string& warning : placement.warnings)
    facts.emplace_back("warning", warning);
  facts.emplace_back("sends on", options.in);
  facts.emplace_back("receives on", options.out);
  return facts;
}

struct Ports {
  rte_mempool* pool = nullptr;
  GeneratorPort in;
  GeneratorPort out;
};

Result<Ports> open_ports(const Options& options, int core, const std::vector<Traffic>& captures) {
  std::vector<std::string> devices = {options.in};
  if (options.out != options.in) devices.push_back(options.out);
  if (auto error = start_dpdk(devices, core, options.huge_pages))
    return fail(ErrorCode::kUnavailable, *std::move(error));
  std::size_t largest = 0;  // IP packet
  for (const Traffic& traffic : captures)
    for (const Template& one : traffic.templates)
      largest = std::max(largest, one.frame.size() - one.at.ip);
  // The router may change a packet to IPv6, whose header is longer.
  const auto mtu = static_cast<std::uint32_t>(largest > RTE_ETHER_MTU ? largest + 20 : 0);
  const auto room =
      static_cast<std::uint16_t>(std::max<std::size_t>(2048, largest + 128) + RTE_PKTMBUF_HEADROOM);
  rte_mempool* pool = rte_pktmbuf_pool_create("messages", kBuffers, 256, 0, room, SOCKET_ID_ANY);
  if (pool == nullptr)
    return fail(ErrorCode::kExhausted, "there is not enough memory for packet buffers");
  const auto in = open_port(options.in, pool, kDescriptors, mtu);
  const auto out = devices.size() == 1 ? in : open_port(options.out, pool, kDescriptors, mtu);
  if (in && out) return Ports{pool, *in, *out};
  return fail(ErrorCode::kUnavailable,
              fmt::format("the device {} cannot be used{}", in ? options.out : options.in,
                          mtu == 0 ? "" : fmt::format(" with an MTU of {}", mtu)));
}

// Other virtual devices share their queues with the router.
bool reaches_network(const std::string& device) {
  constexpr std::array kOnInterfaces = {"net_af_packet", "net_af_xdp", "net_pcap", "net_tap"};
  return !is_virtual_device(device) || std::ranges::any_of(kOnInterfaces, [&](const char* name) {
    return device.starts_with(name);
  });
}

ReadRouter router_of(const Options& options) {
  return [socket = options.counts_socket](CountsRequest request) {
    return request_router_counts(socket, request);
  };
}

Status measure_with_shares(const Options& options, Trials& trials, Series& series) {
  const WorkerCounts before = request_worker_counts(options.counts_socket);
  if (auto ok = trials.measure(); !ok) return ok;
  series.workers = shares_between(before, request_worker_counts(options.counts_socket));
  return {};
}

// Tests one capture with this program's generator.
Status test_here(const Options& options, const Ports& ports, const TrialLog& log, Traffic traffic,
                 Method& method, Series& series) {
  if (auto ok = wait_for_port(options.in, ports.in.id); !ok) return ok;
  if (auto ok = wait_for_port(options.out, ports.out.id); !ok) return ok;
  Generator generator(ports.in, ports.out, ports.pool, std::move(traffic));
  Trials trials([&](double rate, double seconds) { return generator.run(rate, seconds); }, log,
                method, series, router_of(options));
  generator.check_checksums(true);
  if (auto ok = trials.warm_up(); !ok) return ok;
  generator.check_checksums(false);
  if (generator.damaged() != 0) {
    return fail(ErrorCode::kCorrupt,
                fmt::format("{} of the first messages came back with a wrong UDP checksum",
                            generator.damaged()));
  }
  method.watches_router = generator.watches_router();
  if (!method.is_virtual)
    method.link_bits_per_s = std::min(link_bits_per_s(ports.in.id), link_bits_per_s(ports.out.id));
  if (auto ok = measure_with_shares(options, trials, series); !ok || !method.overload) return ok;
  generator.begin_overload(
      {.classes = overload_classes(options.classes), .shares_queue = !reaches_network(options.in)});
  return trials.overload();
}

// Pktgen reads its capture only when it starts, so each one gets a Pktgen of its own.
Status test_with_pktgen(const Options& options, PktgenOptions& placed, const TrialLog& log,
                        const Traffic& traffic, Report& report, Series& series) {
  fmt::print(stderr, "{}: starting Pktgen\n", size_text(series));
  const auto started = PktgenProcess::create(placed, traffic.templates);
  if (!started) return std::unexpected(started.error());
  PktgenProcess& pktgen = **started;
  if (report.series.empty())
    report.about.emplace_back("Pktgen", fmt::format("{}, {}", pktgen.version(), options.pktgen));
  Method& method = report.method;
  Trials trials(
      [&](double rate, double seconds) { return run_trial(pktgen, pktgen.setup(), rate, seconds); },
      log, method, series, router_of(options));
  // Pktgen 24.10 reports a link without a speed as down, so the first messages decide.
  const Status has_links = placed.reports_links ? pktgen.wait_for_links(placed) : Status();
  fmt::print(stderr, "{}: waiting for the first messages to come back\n", size_text(series));
  if (auto ok = trials.warm_up(); !ok) return has_links ? ok : has_links;
  if (!has_links) placed.reports_links = false;
  method.watches_router = !pktgen.router_times().empty();
  if (!method.is_virtual) method.link_bits_per_s = pktgen.link_bits_per_s();
  if (auto ok = measure_with_shares(options, trials, series); !ok || !method.overload) return ok;
  return trials.overload();
}

// Adds the result of each capture to the report, until one fails.
Status test_all(const Options& options, const GeneratorPlacement& placement,
                std::vector<Traffic> captures, Report& report) {
  std::ofstream log_file;
  TrialLog log;
  if (!options.log.empty()) {
    log_file.open(options.log);
    log = [&](std::string_view line) { log_file << line << std::flush; };
  }
  const auto core = static_cast<int>(*placement.cores.begin());
  const auto ports = report.method.is_pktgen ? Ports() : open_ports(options, core, captures);
  if (!ports) return std::unexpected(ports.error());
  PktgenOptions pktgen = placement.pktgen;
  Status done;
  for (std::size_t i = 0; i < captures.size() && done; ++i) {
    if (i != 0) write_so_far(options, report);
    Series series = series_of(captures[i]);
    done = report.method.is_pktgen
               ? test_with_pktgen(options, pktgen, log, captures[i], report, series)
               : test_here(options, *ports, log, std::move(captures[i]), report.method, series);
    // A router that does not survive the overload is a result.
    if (done || !series.overloads.empty()) report.series.push_back(std::move(series));
  }
  if (!report.method.is_pktgen) {
    for (const std::uint16_t port : std::set{ports->in.id, ports->out.id}) {
      rte_eth_dev_stop(port);
      rte_eth_dev_close(port);
    }
    rte_eal_cleanup();
  }
  if (done && !log_file) return fail(ErrorCode::kUnavailable, options.log + " cannot be written");
  return done;
}

Status check_options(const Options& options) {
  const auto wrong = [](std::string why) {
    return fail(ErrorCode::kInvalidArgument, std::move(why));
  };
  if (options.method.replies && options.in == options.out)
    return wrong("--replies needs two devices");
  if (options.method.overload && options.method.rate != 0)
    return wrong("--overload needs the search for the NDR, so it cannot be used with --rate");
  for (const std::string& path : {options.json, options.log, options.page})
    if (!is_writable(path)) return wrong(path + " cannot be written");
  if (options.pktgen.empty()) return {};
  if (options.method.replies || !options.classes.empty())
    return wrong(
        "Pktgen can only replay the capture file unchanged, so --replies and --classes do not work "
        "with it");
  return {};
}

}  // namespace

int test_rates(const Options& options, std::string_view version) {
  if (auto ok = check_options(options); !ok) return complain(ok.error().message());
  const auto model = options.pktgen.empty() ? PktgenModel() : check_pktgen(options.pktgen);
  if (!model) return complain(model.error().message());
  const auto placement = place_generator(config::Machine(), options, *model);
  if (!placement) return complain(placement.error().message());
  std::vector<Traffic> captures;
  for (const std::string& capture : options.captures) {
    auto traffic = read_traffic(options, capture);
    if (!traffic) return complain(traffic.error().message());
    captures.push_back(*std::move(traffic));
  }
  auto facts = facts_at_start(options, *placement, version);
  if (!facts) return complain(facts.error().message());

  Report report{.about = *std::move(facts), .method = options.method, .series = {}};
  if (!options.title.empty()) report.title = options.title;
  report.method.is_pktgen = !options.pktgen.empty();
  report.method.is_virtual = is_virtual_device(options.in) || is_virtual_device(options.out);
  report.method.crosses_network = reaches_network(options.in) || reaches_network(options.out);
  report.method.hides_overflows =
      options.out.starts_with("net_af_packet") || options.out.starts_with("net_tap");
  const Status done = test_all(options, *placement, std::move(captures), report);
  if (report.series.empty()) return complain(done.error().message());
  if (!done) report.about.emplace_back("ended early", done.error().message());
  if (report.method.link_bits_per_s != 0)
    report.about.emplace_back("link",
                              fmt::format("{:g} Gbit/s", report.method.link_bits_per_s / 1e9));
  const Status has_json = write(options.json, to_json(report));
  const Status has_page = write(options.page, to_page(report));
  fmt::print("{}", to_text(report));
  std::fflush(stdout);
  if (!has_json || !has_page) return complain((has_json ? has_page : has_json).error().message());
  if (!options.page.empty()) fmt::print(stderr, "the page is {}\n", without_controls(options.page));
  return done ? 0 : complain(done.error().message());
}

}  // namespace sluice::loadtest
