#include "dataplane/loadtest/pktgen_process.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <poll.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>
#include <thread>
#include <tuple>
#include <utility>

#include "config/os/memory_file.hpp"
#include "config/os/spawn.hpp"
#include "dataplane/loadtest/devices.hpp"
#include "dataplane/loadtest/link_wait.hpp"
#include "dataplane/loadtest/pktgen_script.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/text.hpp"
#include "sluice/base/text_file.hpp"
#include "sluice/cpu/cycles.hpp"

namespace sluice::loadtest {
namespace {

constexpr double kStartPatienceS = 120;  // it touches gigabytes of buffers
constexpr double kAnswerPatienceS = 30;
constexpr std::size_t kLargestPlainFrame = 1514;
constexpr std::size_t kLargestJumboFrame = 9230;

// Pktgen's descriptors after the standard ones.
enum Descriptor : std::uint8_t { kCommands = 3, kScript, kCapture, kOrders, kAnswers };

std::string path_of(int descriptor) {
  return fmt::format("/proc/self/fd/{}", descriptor);
}

std::unexpected<Error> cannot_prepare() {
  return fail(ErrorCode::kUnavailable,
              fmt::format("cannot prepare the start of Pktgen: {}", std::strerror(errno)));
}

// Returns the end for reading and that for writing.
std::pair<UniqueFd, UniqueFd> make_pipe() {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return {};
  return {UniqueFd(ends[0]), UniqueFd(ends[1])};
}

// Pktgen does not start unless its input is a terminal. `terminal` must stay open while it runs.
Result<pid_t> launch(const std::vector<std::string>& words, UniqueFd& terminal, int screen,
                     const std::vector<int>& more) {
  terminal = UniqueFd(::posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC));
  std::array<char, 64> name{};
  if (screen < 0 || !terminal || ::unlockpt(terminal.get()) != 0 ||
      ::ptsname_r(terminal.get(), name.data(), name.size()) != 0) {
    return cannot_prepare();
  }
  const UniqueFd input(::open(name.data(), O_RDWR | O_NOCTTY | O_CLOEXEC));
  if (!input) return cannot_prepare();
  config::SpawnOptions options{.descriptors = {input.get(), screen, screen},
                               .closes_other_descriptors = true,
                               .signal_at_parents_end = SIGKILL};
  options.descriptors.insert(options.descriptors.end(), more.begin(), more.end());
  return config::spawn(words.front(), words, options);
}

void end_child(pid_t child) {
  ::kill(child, SIGKILL);
  while (::waitpid(child, nullptr, 0) < 0 && errno == EINTR) {
  }
}

// Returns the text of Pktgen's screen, without the sequences that move the cursor.
std::string text_of(const UniqueFd& screen) {
  const std::string all = read_data(path_of(screen.get()), 16 << 20).value_or("");
  std::string text;
  for (std::size_t at = 0; at < all.size(); ++at) {
    if (all[at] != '\x1b') {
      text += all[at] == '\r' ? '\n' : all[at];
    } else {
      at = std::min(all.find_first_not_of("[0123456789;?", at + 1), all.size());
    }
  }
  return text;
}

// Returns the first lines that sound like trouble, else the last line.
std::string complaints_in(std::string_view text) {
  constexpr std::array<std::string_view, 7> kSigns = {"panic",   "error",   "fail",   "cannot",
                                                      "invalid", "no such", "fault\n"};
  constexpr std::size_t kLongestLine = 240;  // a whole page of statistics is one line
  std::vector<std::string_view> lines;
  std::string_view last;
  while (!text.empty() && lines.size() < 3) {
    const std::string_view line = trimmed(cut(text, '\n'));
    if (line.empty() || line.size() > kLongestLine) continue;
    last = line;
    const std::string lower = lower_case(line) + "\n";
    if (std::ranges::any_of(kSigns, [&](auto sign) { return lower.contains(sign); }))
      lines.push_back(line);
  }
  if (lines.empty() && !last.empty()) lines.push_back(last);
  return lines.empty() ? "" : fmt::format("; it said: {}", fmt::join(lines, " | "));
}

// Pktgen reads only classic pcap, and would also send the frames that are no messages. It makes one
// buffer for each frame, so the messages are repeated until they can fill all transmit queues.
std::string capture_of(const std::vector<Template>& messages, std::size_t queues,
                       const std::optional<MacAddress>& source_mac) {
  constexpr std::size_t kFramesPerQueue = 4096;
  const std::size_t copies = (queues * kFramesPerQueue + messages.size() - 1) / messages.size();
  std::string capture;
  const auto add = [&](const auto& words) {
    capture.append(reinterpret_cast<const char*>(words.data()), words.size() * sizeof words[0]);
  };
  add(std::array<std::uint32_t, 1>{0xa1b2c3d4});
  add(std::array<std::uint16_t, 2>{2, 4});
  add(std::array<std::uint32_t, 4>{0, 0, 65535, 1});
  for (std::size_t i = 0; i < copies * messages.size(); ++i) {
    const Template& message = messages[i % messages.size()];
    const auto bytes = static_cast<std::uint32_t>(message.frame.size());
    add(std::array<std::uint32_t, 4>{0, 0, bytes, bytes});
    add(message.frame);
    set_source_mac(reinterpret_cast<std::uint8_t*>(&capture[capture.size() - bytes]), source_mac);
  }
  return capture;
}

std::string script_for(const PktgenLayout& layout) {
  return fmt::format("local SENDER, RECEIVER, BURST, ORDERS, ANSWERS = {}, {}, {}, '{}', '{}'{}",
                     layout.sending_port, layout.receiving_port, kPktgenBurst, path_of(kOrders),
                     path_of(kAnswers), kPktgenScript);
}

std::vector<std::string> command_for(const PktgenOptions& options, const PktgenLayout& layout,
                                     bool has_jumbo_frames) {
  std::vector<std::string> devices = {options.in};
  if (options.out != options.in) devices.push_back(options.out);
  std::vector<std::string> words = dpdk_arguments(devices, options.huge_pages, layout.memory_mb);
  words.insert(words.begin(), {options.program, layout.lcores_option});
  words.insert(words.end(), {"--", "-f", path_of(kCommands)});
  // virtio-user accepts every frame but has no promiscuous mode, which is fatal to Pktgen 24.10.
  if (options.is_promiscuous && !options.out.starts_with("net_virtio_user"))
    words.emplace_back("-P");
  words.insert(words.end(), layout.port_options.begin(), layout.port_options.end());
  if (has_jumbo_frames) words.emplace_back("-j");
  words.insert(words.end(), {"-s", fmt::format("{}:{}", layout.sending_port, path_of(kCapture))});
  return words;
}

std::uint64_t queue_frames_of(const std::string& device) {
  constexpr std::string_view kKey = ",queue_size=";
  if (!device.starts_with("net_virtio_user")) return 1024;
  const auto at = device.find(kKey);
  return at == std::string::npos ? 256 : std::strtoull(&device[at + kKey.size()], nullptr, 10);
}

}  // namespace

Result<PktgenModel> check_pktgen(const std::string& program) {
  UniqueFd terminal;
  const UniqueFd screen = config::memory_file("pktgen");
  const auto child = launch({program, "--help"}, terminal, screen.get(), {});
  if (!child) return std::unexpected(child.error());
  int status = 0;
  for (int steps = 0; ::waitpid(*child, &status, WNOHANG) == 0; ++steps) {
    if (steps > kAnswerPatienceS * 100) {
      end_child(*child);
      return fail(ErrorCode::kUnavailable, program + " --help does not exit; is that Pktgen-DPDK?");
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  const std::string help = text_of(screen);
  if (help.contains("Lua script"))
    return help.contains("<port-list>") ? PktgenModel::kSharedTimer : PktgenModel::kPortPerThread;
  if (status != 0 && !help.contains("Command file"))
    return fail(ErrorCode::kUnavailable, program + " does not start" + complaints_in(help));
  return fail(ErrorCode::kUnavailable,
              program +
                  " is not a Pktgen-DPDK with Lua: its --help offers no Lua scripts. Pktgen "
                  "has Lua only if it was built with its option enable_lua");
}

Result<std::unique_ptr<PktgenProcess>> PktgenProcess::create(
    PktgenOptions& options, const std::vector<Template>& messages) {
  config::CoreSet all_cores = options.cores;
  all_cores.insert(options.main_core);
  for (const std::uint32_t core : all_cores) {
    if (!is_usable_core(static_cast<int>(core)))
      return fail(ErrorCode::kInvalidArgument, fmt::format("Pktgen cannot run on core {}", core));
  }
  auto pktgen = std::make_unique<PktgenProcess>(options.router);
  // Pktgen paces by the time stamp counter, but does not tell its frequency.
  const double begin_s = pktgen->now_s();
  const std::uint64_t begin_tsc = cpu::cycles();
  if (auto ok = pktgen->start(options, messages); !ok) return std::unexpected(ok.error());
  const auto start_again = [&] {
    pktgen.reset();
    return create(options, messages);
  };
  if (auto ok = pktgen->greet(); !ok) {
    // Pktgen 24.10 exits if a NIC refuses promiscuous mode, as a virtual function may.
    if (!options.is_promiscuous || !text_of(pktgen->screen_).contains("promiscuous failed"))
      return std::unexpected(ok.error());
    options.is_promiscuous = false;
    return start_again();
  }
  // A virtual function sends only from its own address, but Pktgen has already read the capture.
  if (!options.source_mac && !is_virtual_device(options.in)) {
    options.source_mac = pktgen->sender_mac();
    if (options.source_mac) return start_again();
  }
  pktgen->tsc_hz_ = static_cast<double>(cpu::cycles() - begin_tsc) / (pktgen->now_s() - begin_s);
  // This thread, too, must disturb neither the sender nor a worker of the router.
  cpu_set_t cores;
  CPU_ZERO(&cores);
  CPU_SET(options.main_core, &cores);
  ::sched_setaffinity(0, sizeof cores, &cores);
  return pktgen;
}

PktgenProcess::~PktgenProcess() {
  if (child_ != 0) end_child(child_);
}

Status PktgenProcess::start(const PktgenOptions& options, const std::vector<Template>& messages) {
  std::size_t largest = 0;
  std::set<Family> families;
  for (const Template& message : messages) {
    largest = std::max(largest, message.frame.size());
    families.insert(message.at.family);
  }
  if (largest > kLargestJumboFrame) {
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("Pktgen sends frames of at most {} bytes", kLargestJumboFrame));
  }
  layout_ = lay_out(options);
  main_core_ = options.main_core;
  const bool is_per_thread = options.model == PktgenModel::kPortPerThread;
  setup_ = {.queue_frames = queue_frames_of(options.in),
            .has_both_families = families.size() > 1,
            .timers = is_per_thread ? layout_.senders : 1,
            .skips_missed_bursts = is_per_thread,
            .has_lossy_counters = is_per_thread && layout_.receivers > 1};
  // -f would take a script only from a file whose name has ".lua".
  const UniqueFd commands =
      config::memory_file("pktgen", fmt::format("lua dofile([[{}]])\nquit\n", path_of(kScript)));
  const UniqueFd script = config::memory_file("pktgen", script_for(layout_));
  const UniqueFd capture =
      config::memory_file("pktgen", capture_of(messages, layout_.senders, options.source_mac));
  UniqueFd its_answers;
  std::tie(unread_orders_, orders_) = make_pipe();
  std::tie(answers_, its_answers) = make_pipe();
  screen_ = config::memory_file("pktgen");
  if (!commands || !script || !capture || !orders_ || !answers_) return cannot_prepare();
  const auto child = launch(
      command_for(options, layout_, largest > kLargestPlainFrame), terminal_, screen_.get(),
      {commands.get(), script.get(), capture.get(), unread_orders_.get(), its_answers.get()});
  if (!child) return std::unexpected(child.error());
  child_ = *child;
  return {};
}

// The program may be a script that starts Pktgen, so Pktgen names its process itself.
Status PktgenProcess::greet() {
  const auto answer = exchange("greet", kStartPatienceS);
  if (!answer) return std::unexpected(answer.error());
  pid_t pid = 0;
  std::istringstream words(*answer);
  std::getline(words >> pid >> setup_.counts_only_totals >> std::ws, version_);
  own_ = CoreWatch(pid, 0);
  std::error_code none;
  for (const auto& task :
       std::filesystem::directory_iterator(fmt::format("/proc/{}/task", pid), none)) {
    std::string name;
    std::ifstream(task.path() / "comm") >> name;
    const auto thread =
        static_cast<pid_t>(std::strtol(task.path().filename().c_str(), nullptr, 10));
    if (thread != pid && !name.contains("worker")) timers_.push_back(thread);
  }
  return {};
}

Result<std::string> PktgenProcess::exchange(std::string_view order, double patience_s) {
  const auto failed = [&](std::string_view what) {
    return fail(ErrorCode::kUnavailable,
                fmt::format("Pktgen {}{}", what, complaints_in(text_of(screen_))));
  };
  const std::string line = fmt::format("{}\n", order);
  if (::write(orders_.get(), line.data(), line.size()) < 0)
    return failed("does not accept commands");
  std::string answer;
  while (!answer.ends_with('\n')) {
    pollfd readable{answers_.get(), POLLIN, 0};
    const int ready = ::poll(&readable, 1, static_cast<int>(patience_s * 1e3));
    if (ready == 0) return failed(fmt::format("has not answered for {:g} s", patience_s));
    if (ready < 0) continue;
    std::array<char, 512> part{};
    const auto bytes = ::read(answers_.get(), part.data(), part.size());
    if (bytes <= 0) return failed(version_.empty() ? "did not start" : "has exited");
    answer.append(part.data(), static_cast<std::size_t>(bytes));
  }
  answer.pop_back();
  if (answer.starts_with("error ")) return failed("has failed: " + answer.substr(6));
  return answer;
}

// The thread that reads the counters never sleeps. It needs its core only between trials.
void PktgenProcess::set_timers_nice(int nice) const {
  for (const pid_t thread : timers_)
    ::setpriority(PRIO_PROCESS, static_cast<id_t>(thread), nice);
}

Result<PktgenCounts> PktgenProcess::ask(Order order, std::uint64_t number) {
  constexpr std::array<std::string_view, 5> kWords = {"clear", "pace", "start", "stop", "look"};
  if (order == Order::kClear) set_timers_nice(19);
  if (order == Order::kPace) {
    // Pktgen counts the ticks of DPDK's timer.
    const double ticks =
        static_cast<double>(number) * tsc_hz_ / 1e9 / static_cast<double>(cpu::kCyclesPerTick);
    number = static_cast<std::uint64_t>(std::clamp<double>(ticks, 1, UINT32_MAX));
  }
  const auto answer =
      exchange(fmt::format("{} {}", kWords[std::to_underlying(order)], number), kAnswerPatienceS);
  if (!answer) return std::unexpected(answer.error());
  PktgenCounts counts;
  if (!(std::istringstream(*answer) >> counts.is_sending >> counts.sent >>
        counts.sent_last_second >> counts.missed >> counts.arp_at_sender >> counts.ipv4 >>
        counts.ipv6 >> counts.large >> counts.small >> counts.arp >> counts.received >>
        counts.is_current)) {
    return fail(ErrorCode::kCorrupt,
                "cannot parse the counters of this Pktgen release: " + *answer);
  }
  if (order == Order::kLook && !counts.is_sending) set_timers_nice(0);
  return counts;
}

WorkerTimes PktgenProcess::own_times() const {
  WorkerTimes times = own_.worker_times();
  for (std::size_t i = 0; i < std::min(times.size(), layout_.threads.size()); ++i) {
    if (layout_.threads[i] != main_core_) continue;
    for (const pid_t thread : timers_) {
      std::uint64_t ran_ns = 0;
      std::ifstream(fmt::format("/proc/{}/schedstat", thread)) >> ran_ns;
      times[i].own_ns += ran_ns;
    }
  }
  return times;
}

std::optional<MacAddress> PktgenProcess::sender_mac() {
  const std::string digits = exchange("mac", kAnswerPatienceS).value_or("");
  MacAddress mac{};
  if (digits.size() != 2 * mac.size()) return std::nullopt;
  for (std::size_t i = 0; i < mac.size(); ++i)
    std::from_chars(&digits[2 * i], &digits[2 * i + 2], mac[i], 16);
  return mac;
}

std::array<double, 2> PktgenProcess::links_mbps() {
  std::array<double, 2> mbps{};
  std::istringstream(exchange("link", kAnswerPatienceS).value_or("")) >> mbps[0] >> mbps[1];
  return mbps;
}

double PktgenProcess::link_bits_per_s() {
  constexpr double kUnknown = UINT32_MAX;
  const double mbps = std::ranges::min(links_mbps());
  return mbps > 0 && mbps < kUnknown ? mbps * 1e6 : 0;
}

Status PktgenProcess::wait_for_links(const PktgenOptions& options) {
  const std::array devices = {options.in, options.out};
  for (std::size_t i = 0; i < devices.size(); ++i) {
    if (is_virtual_device(devices[i])) continue;
    if (auto ok = wait_for_link(devices[i], [&] { return links_mbps()[i] >= 0; }); !ok) return ok;
  }
  return {};
}

double PktgenProcess::now_s() const {
  return static_cast<double>(monotonic_ns()) / 1e9;
}

void PktgenProcess::pass_time(double seconds) {
  std::this_thread::sleep_for(std::chrono::duration<double>(seconds));
}

}  // namespace sluice::loadtest
